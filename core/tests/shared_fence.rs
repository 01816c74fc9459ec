//! The fence for a resource with readers and writers.
//!
//! Once it has accepted a holder, it rejects every earlier holder that conflicts with that one, but
//! readers never reject each other (S37). Besides the highest token, it keeps a `ReadNote`, which
//! records that this token is a reader's, and what the last writer's token was.

use tenure_core::{Fence, ReadNote, ReadToken, SharedFence, StaleToken, Token};

/// Returns a writer's token.
fn write_token(value: u64) -> Token {
    Token::new(value).unwrap()
}

/// Returns a reader's token.
fn read_token(value: u64) -> ReadToken {
    ReadToken::new(value).unwrap()
}

/// Returns the offered token and the one that it was compared with.
fn refusal(result: Result<(), StaleToken>) -> (u64, u64) {
    let stale = result.unwrap_err();
    (stale.offered.get(), stale.highest.get())
}

/// Admits a write through a plain `Fence`, which leaves the readers' note unchanged.
fn plain_write(stored: &mut SharedFence, token: Token) -> Result<(), StaleToken> {
    let mut fence = stored.highest().map_or_else(Fence::new, Fence::restored);
    fence.admit(token)?;
    *stored = SharedFence::restored(fence.highest(), stored.note());
    Ok(())
}

#[test]
fn readers_never_reject_each_other() {
    let mut fence = SharedFence::new();
    for token in [4, 2, 9, 2, 3].map(read_token) {
        fence.install_read(token).unwrap();
    }
    for token in [2, 3, 4, 9].map(read_token) {
        fence.admit_read(token).unwrap();
    }
    assert_eq!(fence.highest(), Some(write_token(9)));
    assert_eq!(fence.note(), Some(ReadNote { at: write_token(9), written: None }));
}

#[test]
fn reader_makes_the_earlier_writer_stale_even_for_a_plain_fence() {
    let mut fence = SharedFence::new();
    fence.install(write_token(1)).unwrap();
    fence.install_read(read_token(2)).unwrap();
    assert_eq!(refusal(fence.admit(write_token(1))), (1, 2));
    assert_eq!(refusal(plain_write(&mut fence, write_token(1))), (1, 2));
}

#[test]
fn plain_fence_write_makes_only_earlier_readers_stale() {
    let mut fence = SharedFence::new();
    fence.install_read(read_token(2)).unwrap();
    plain_write(&mut fence, write_token(3)).unwrap();
    assert_eq!(refusal(fence.admit_read(read_token(2))), (2, 3));

    // Later readers do not hide the write at 3 from the readers before it.
    fence.install_read(read_token(5)).unwrap();
    fence.install_read(read_token(4)).unwrap();
    assert_eq!(refusal(fence.admit_read(read_token(2))), (2, 3));
    assert_eq!(refusal(fence.install_read(read_token(1))), (1, 3));
}

#[test]
fn a_read_token_has_the_range_and_the_text_of_a_token() {
    assert_eq!([0, 1 << 63].map(ReadToken::new), [None, None]);
    let last = ReadToken::from_grant(Token::MAX);
    assert_eq!((last.to_grant(), last.get()), (Token::MAX, Token::MAX.get()));
    assert_eq!(last.to_string(), Token::MAX.to_string());
}

/// Five successive holders, in every combination of modes, reach the resource in every order.
#[test]
fn a_holder_is_rejected_exactly_if_a_later_conflicting_one_was_accepted() {
    // Lets each holder go next, `steps` more times. Bit `n - 1` of `writers` says whether holder
    // `n` is a writer.
    fn explore(fence: SharedFence, accepted: &[u64], writers: u8, steps: usize) {
        let writes = |holder: u64| (writers >> (holder - 1)) & 1 == 1;
        for holder in 1..=5 {
            // A holder's number is its token. It is stale if a later holder was accepted, and at
            // least one of the two is a writer.
            let makes_stale = |&other: &u64| other > holder && (writes(other) || writes(holder));
            let is_stale = accepted.iter().any(makes_stale);
            let context = (holder, accepted, writers);

            // For a writer, a plain `Fence` must give the same result.
            let mut next = fence;
            let mut plain = fence;
            let result = if writes(holder) {
                let result = next.admit(write_token(holder));
                assert_eq!((plain_write(&mut plain, write_token(holder)), plain), (result, next));
                result
            } else {
                assert_eq!(fence.admit_read(read_token(holder)).is_err(), is_stale, "{context:?}");
                next.install_read(read_token(holder))
            };
            assert_eq!(result.is_err(), is_stale, "{context:?}");
            if is_stale {
                assert_eq!(next, fence, "{context:?}");
            } else if steps > 0 {
                explore(next, &[accepted, &[holder]].concat(), writers, steps - 1);
            }
        }
    }

    // Five bits cover every assignment of reader or writer to the five holders.
    for writers in 0..32 {
        explore(SharedFence::new(), &[], writers, 5);
    }
}
