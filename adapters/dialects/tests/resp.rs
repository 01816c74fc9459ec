//! Tests the RESP codec with complete, truncated, corrupted and random input.
#![allow(clippy::arithmetic_side_effects)]

use tenure_dialects::redis::resp::{
    BufferTooSmall, MAX_DEPTH, Value, decode, encode, encode_part, encoded_len,
};

/// One encoded value of each kind.
const SAMPLES: &[&[u8]] = &[
    b"+OK\r\n",
    b"-ERR no\r\n",
    b":-42\r\n",
    b"$5\r\nhe\r\no\r\n",
    b"$-1\r\n",
    b"*-1\r\n",
    b"*0\r\n",
    b"*2\r\n$1\r\na\r\n*1\r\n:7\r\n",
    b"_\r\n",
    b"#t\r\n",
    b",1.5\r\n",
    b"(3492890328409238509324850943850943825024385\r\n",
    b"!5\r\nERR x\r\n",
    b"=7\r\ntxt:abc\r\n",
    b"%1\r\n+k\r\n:1\r\n",
    b"~1\r\n:1\r\n",
    b">2\r\n+message\r\n+x\r\n",
    b"|1\r\n+ttl\r\n:3600\r\n+value\r\n",
];

#[test]
fn values_are_read() {
    let read = |bytes| decode(bytes).unwrap().unwrap().0;
    assert_eq!(read(b"+OK\r\n"), Value::Text(b"OK"));
    assert_eq!(read(b"-ERR no\r\n"), Value::Error(b"ERR no"));
    assert_eq!(read(b"!6\r\nERR\r\nx\r\n"), Value::Error(b"ERR\r\nx"));
    assert_eq!(read(b":-42\r\n"), Value::Integer(-42));
    assert_eq!(read(b":+042\r\n"), Value::Integer(42));
    assert_eq!(read(b":9223372036854775807\r\n"), Value::Integer(i64::MAX));
    assert_eq!(read(b":-9223372036854775808\r\n"), Value::Integer(i64::MIN));
    assert_eq!(read(b"$5\r\nhe\r\no\r\n"), Value::Text(b"he\r\no"));
    assert_eq!(read(b"$-1\r\n"), Value::Null);
    assert_eq!(read(b"*-1\r\n"), Value::Null);
    assert_eq!(read(b"_\r\n"), Value::Null);
    assert_eq!(read(b"#f\r\n"), Value::Boolean(false));
    assert_eq!(read(b",inf\r\n"), Value::Number(b"inf"));
    assert_eq!(read(b"|1\r\n+ttl\r\n:3600\r\n+value\r\n"), Value::Text(b"value"));

    let Value::Array(items) = read(b"*2\r\n$1\r\na\r\n*1\r\n:7\r\n") else { panic!("no array") };
    let mut iter = items.iter();
    assert_eq!(iter.next(), Some(Value::Text(b"a")));
    assert!(
        matches!(iter.next(), Some(Value::Array(inner)) if inner.iter().eq([Value::Integer(7)]))
    );
    assert_eq!(iter.next(), None);
    let Value::Map(items) = read(b"%1\r\n+k\r\n:1\r\n") else { panic!("no map") };
    assert_eq!(items.len(), 2);
    assert!(items.iter().eq([Value::Text(b"k"), Value::Integer(1)]));
}

#[test]
fn decode_waits_for_a_whole_value_and_consumes_only_it() {
    for whole in SAMPLES {
        for end in 0..whole.len() {
            let cut = &whole[..end];
            assert_eq!(decode(cut), Ok(None), "{}", cut.escape_ascii());
        }
        let followed = [whole, &b"+next\r\n"[..]].concat();
        let (_, used) = decode(&followed).unwrap().unwrap();
        assert_eq!(used, whole.len(), "{}", whole.escape_ascii());
    }
}

#[test]
fn invalid_resp_is_rejected() {
    let nested = b"*1\r\n".repeat(MAX_DEPTH - 1);
    assert!(decode(&[&nested[..], b":1\r\n"].concat()).unwrap().is_some());
    let too_deep = b"*1\r\n".repeat(MAX_DEPTH);
    for bytes in [
        &b"HTTP/1.1 400 Bad Request\r\n"[..],
        b"$2\r\nabc\r\n",
        b"$-2\r\n",
        b"*-2\r\n",
        b"~-1\r\n",
        b"$99999999999999999999\r\n",
        b"%9223372036854775807\r\n",
        b":1.5\r\n",
        b":\r\n",
        b":-\r\n",
        b":-+1\r\n",
        b":9223372036854775808\r\n",
        b":-9223372036854775809\r\n",
        b":18446744073709551616\r\n",
        b"+a\rb\r\n",
        b"#x\r\n",
        b"_x\r\n",
        b"$?\r\n",
        &[&too_deep[..], b":1\r\n"].concat(),
    ] {
        assert!(decode(bytes).is_err(), "{}", bytes.escape_ascii());
    }
}

#[test]
fn arbitrary_bytes_cause_no_panic_or_overrun() {
    let mut random = Random(0x9e37_79b9_7f4a_7c15);
    for round in 0..200_000 {
        // Even rounds damage valid samples, and odd rounds draw from the characters of RESP.
        let mut bytes = if round % 2 == 0 {
            let whole = SAMPLES[random.below(SAMPLES.len())];
            let mut damaged = [whole, SAMPLES[random.below(SAMPLES.len())]].concat();
            for _ in 0..=random.below(3) {
                let place = random.below(damaged.len());
                damaged[place] = random.byte();
            }
            damaged
        } else {
            (0..random.below(24)).map(|_| b"*$%>|~+-:_#,(!=0123459\r\n"[random.below(24)]).collect()
        };
        bytes.truncate(random.below(bytes.len() + 1));
        if let Ok(Some((value, used))) = decode(&bytes) {
            assert!(used <= bytes.len());
            walk(&value);
        }
    }
}

/// Visits every nested value, and checks that each aggregate has as many elements as it claims.
fn walk(value: &Value<'_>) {
    if let Value::Array(items) | Value::Map(items) | Value::Push(items) = value {
        assert_eq!(items.iter().inspect(walk).count(), items.len());
    }
}

#[test]
fn a_command_is_an_array_of_strings() {
    let args = [&b"SET"[..], b"", b"0123456789"];
    let wanted = b"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$10\r\n0123456789\r\n";
    let mut buffer = [0; 64];
    assert_eq!(encode(args.into_iter(), &mut buffer).unwrap(), wanted);
    assert_eq!(encoded_len(args.into_iter()), wanted.len());
    for size in 0..wanted.len() {
        let BufferTooSmall { needed, .. } =
            encode(args.into_iter(), &mut buffer[..size]).unwrap_err();
        assert_eq!(needed, wanted.len());
    }
}

#[test]
fn long_command_round_trips() {
    for count in [1, 9, 10, 11, 99, 100, 101] {
        let args: Vec<_> = (0..count).map(|length| vec![b'x'; length]).collect();
        let mut buffer = vec![0; encoded_len(args.iter().map(Vec::as_slice))];
        let size = buffer.len();
        let bytes = encode(args.iter().map(Vec::as_slice), &mut buffer).unwrap();
        let (value, used) = decode(bytes).unwrap().unwrap();
        assert_eq!(used, size);
        let Value::Array(items) = value else { panic!("no array") };
        assert!(items.iter().eq(args.iter().map(|arg| Value::Text(arg))));
    }
}

#[test]
fn a_command_goes_through_a_short_buffer() {
    let args = [&b"SET"[..], b"", b"0123456789"];
    let mut whole = [0; 64];
    let whole = encode(args.into_iter(), &mut whole).unwrap();
    for size in 1..=whole.len() + 1 {
        let mut sent = Vec::new();
        let mut buffer = vec![0; size];
        loop {
            let part = encode_part(args.into_iter(), sent.len(), &mut buffer);
            if part.is_empty() {
                break;
            }
            sent.extend_from_slice(part);
        }
        assert_eq!(sent, whole, "in parts of {size}");
    }
}

/// An xorshift generator, which gives the same bytes on every run.
struct Random(u64);

impl Random {
    fn byte(&mut self) -> u8 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0.to_le_bytes()[3]
    }

    fn below(&mut self, limit: usize) -> usize {
        usize::from(self.byte()) % limit
    }
}
