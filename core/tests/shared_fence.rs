//! The fence for readers and writers (S37).

use tenure_core::{Fence, ReadNote, ReadToken, SharedFence, StaleToken, Token};

fn write(value: u64) -> Token {
    Token::new(value).unwrap()
}

fn read(value: u64) -> ReadToken {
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
    for token in [4, 2, 9, 2, 3].map(read) {
        fence.install_read(token).unwrap();
    }
    for token in [2, 3, 4, 9].map(read) {
        fence.admit_read(token).unwrap();
    }
    assert_eq!(fence.highest(), Some(write(9)));
    assert_eq!(fence.note(), Some(ReadNote { at: write(9), written: None }));
}

#[test]
fn reader_makes_the_earlier_writer_stale_even_for_a_plain_fence() {
    let mut fence = SharedFence::new();
    fence.install(write(1)).unwrap();
    fence.install_read(read(2)).unwrap();
    assert_eq!(refusal(fence.admit(write(1))), (1, 2));
    assert_eq!(refusal(plain_write(&mut fence, write(1))), (1, 2));
}

#[test]
fn plain_fence_write_makes_only_earlier_readers_stale() {
    let mut fence = SharedFence::new();
    fence.install_read(read(2)).unwrap();
    plain_write(&mut fence, write(3)).unwrap();
    assert_eq!(refusal(fence.admit_read(read(2))), (2, 3));
    fence.install_read(read(5)).unwrap();
    fence.install_read(read(4)).unwrap();
    assert_eq!(refusal(fence.admit_read(read(2))), (2, 3));
    assert_eq!(refusal(fence.install_read(read(1))), (1, 3));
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
            let deposes = |&other: &u64| other > holder && (writes(other) || writes(holder));
            let deposed = accepted.iter().any(deposes);
            let context = (holder, accepted, writers);

            let mut next = fence;
            let mut plain = fence;
            let result = if writes(holder) {
                let result = next.admit(write(holder));
                assert_eq!((plain_write(&mut plain, write(holder)), plain), (result, next));
                result
            } else {
                assert_eq!(fence.admit_read(read(holder)).is_err(), deposed, "{context:?}");
                next.install_read(read(holder))
            };
            assert_eq!(result.is_err(), deposed, "{context:?}");
            if deposed {
                assert_eq!(next, fence, "{context:?}");
            } else if steps > 0 {
                explore(next, &[accepted, &[holder]].concat(), writers, steps - 1);
            }
        }
    }

    for writers in 0..32 {
        explore(SharedFence::new(), &[], writers, 5);
    }
}
