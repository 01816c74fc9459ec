//! The bytes of fences that users keep with postcard, for example in flash.
//!
//! Version 0.1.5 wrote these samples, with postcard 1. Fix the code, never a sample.
#![cfg(feature = "serde")]

use tenure_core::{Fence, ReadNote, SharedFence, Token};

use crate::common::token;

#[test]
fn a_fence_keeps_its_encoding() {
    let mut after_a_write = Fence::new();
    after_a_write.admit_in_order(token(300), 7).unwrap();

    let samples: [(Fence, &[u8]); 4] = [
        (Fence::new(), b"\x00\x00"),
        (Fence::restored(token(42)), b"\x01\x2a\x00"),
        (Fence::restored(Token::MAX), b"\x01\xff\xff\xff\xff\xff\xff\xff\xff\x7f\x00"),
        (after_a_write, b"\x01\xac\x02\x01\x07"),
    ];
    for (fence, sample) in samples {
        assert_eq!(postcard::from_bytes(sample), Ok(fence));
        assert_eq!(postcard::to_vec(&fence).unwrap(), sample, "{fence:?}");
    }
}

#[test]
fn a_shared_fence_keeps_its_encoding() {
    let fence = |highest, note| SharedFence::restored(Some(token(highest)), note);
    let only_read = ReadNote { at: token(300), written: None };
    let read_after_a_writer = ReadNote { at: token(300), written: Some(token(42)) };

    let samples: [(SharedFence, &[u8]); 4] = [
        (SharedFence::new(), b"\x00\x00"),
        (fence(42, None), b"\x01\x2a\x00"),
        (fence(300, Some(only_read)), b"\x01\xac\x02\x01\xac\x02\x00"),
        (fence(301, Some(read_after_a_writer)), b"\x01\xad\x02\x01\xac\x02\x01\x2a"),
    ];
    for (fence, sample) in samples {
        assert_eq!(postcard::from_bytes(sample), Ok(fence));
        assert_eq!(postcard::to_vec(&fence).unwrap(), sample, "{fence:?}");
    }
}
