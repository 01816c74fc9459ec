//! Fuzzes the decoder and encoder of RESP, the protocol of Redis.

use tenure_dialects::redis::{
    Answer, ErrorReply, Moved,
    resp::{Value, decode, encode, encoded_len},
    woken,
};

use crate::source::Source;

/// Decodes and encodes arbitrary bytes. The first byte chooses where to truncate the rest.
pub(crate) fn target(bytes: &[u8]) {
    let Some((&cut, stream)) = bytes.split_first() else { return };
    check_prefixes(stream, usize::from(cut));
    decode_all(stream);
    check_encoding(stream);
    let _ = Moved::read(stream);
    assert!(!ErrorReply::read(stream).to_string().is_empty());
}

/// Checks that trailing bytes do not affect a complete value, and that a truncated value is
/// reported as incomplete.
fn check_prefixes(stream: &[u8], cut: usize) {
    let whole = decode(stream);
    // Derive several positions from the one byte, and also cut off only the last byte.
    let cuts = [cut % (stream.len() + 1), cut / 16, cut % 16, stream.len().saturating_sub(1)];
    for cut in cuts {
        let prefix = decode(&stream[..cut.min(stream.len())]);
        match whole {
            Ok(Some((value, used))) if cut < used => {
                assert_eq!(prefix, Ok(None), "a prefix of {value:?}");
            }
            Ok(Some(_)) => assert_eq!(prefix, whole),
            Ok(None) => assert_eq!(prefix, Ok(None)),
            Err(_) => assert!(!matches!(prefix, Ok(Some(_))), "more bytes made {prefix:?} invalid"),
        }
    }
}

/// Decodes each value in the stream, and checks that nothing which reads it panics.
fn decode_all(mut stream: &[u8]) {
    while let Ok(Some((value, used))) = decode(stream) {
        assert!(used > 0 && used <= stream.len());
        walk(&value);
        let _ = (woken(&value), Answer::from(value));
        stream = &stream[used..];
    }
}

/// Visits every nested value, and checks that each container has as many items as it reports.
fn walk(value: &Value<'_>) {
    if let Value::Array(items) | Value::Map(items) | Value::Push(items) = value {
        let mut count = 0;
        for item in items.iter() {
            walk(&item);
            count += 1;
        }
        assert_eq!(count, items.len());
    }
}

/// Checks that an encoded command decodes to its arguments, and has exactly the predicted length.
fn check_encoding(stream: &[u8]) {
    let mut source = Source::new(stream);
    let mut words = Vec::new();
    while !source.is_empty() && words.len() < 12 {
        words.push(source.text());
    }

    // Encode into a buffer with one spare byte, which must stay untouched.
    let args = || words.iter().copied();
    let mut buffer = vec![0xff; encoded_len(args()) + 1];
    let written = encode(args(), &mut buffer).expect("the buffer is large enough");
    let written = written.to_vec();
    assert_eq!(written.len() + 1, buffer.len(), "the length was wrong");
    assert_eq!(buffer.last(), Some(&0xff), "written past the end");

    let (value, used) = decode(&written).expect("RESP").expect("a complete value");
    assert_eq!(used, written.len());
    let Value::Array(items) = value else { panic!("{value:?}") };
    assert!(items.iter().eq(args().map(Value::Text)));

    // A buffer that is one byte too short must be refused.
    let short = &mut buffer[..written.len() - 1];
    assert_eq!(encode(args(), short).map_err(|error| error.needed), Err(written.len()));
}
