//! `Fence` and `FenceMap`, which reject a write whose token is lower than the highest seen (T2,
//! S17–S20).

use tenure_core::{Fence, StaleToken, Token, WriteRefused};

fn token(value: u64) -> Token {
    Token::new(value).unwrap()
}

/// Returns the error for the token `offered` at a fence that has seen `highest`.
fn stale(offered: u64, highest: u64) -> StaleToken {
    let mut fence = Fence::restored(token(highest));
    fence.admit(token(offered)).unwrap_err()
}

#[test]
fn a_lower_token_is_refused_after_a_higher_one() {
    let mut fence = Fence::new();
    fence.admit(token(33)).unwrap();
    fence.admit(token(33)).unwrap();
    fence.admit(token(34)).unwrap();
    let refused = fence.admit(token(33)).unwrap_err();
    assert_eq!((refused.offered, refused.highest), (token(33), token(34)));
    assert_eq!(fence.highest(), Some(token(34)));
}

#[test]
fn install_rejects_the_older_holder_before_the_first_write() {
    let mut fence = Fence::new();
    fence.admit(token(33)).unwrap();
    fence.admit(token(33)).expect("before the install, the older holder is still admitted");
    fence.install(token(34)).unwrap();
    assert_eq!(fence.admit(token(33)), Err(stale(33, 34)));
    fence.install(token(34)).expect("an install can be repeated after a lost reply");
    assert_eq!(fence.install(token(33)), Err(stale(33, 34)));
}

#[test]
fn writes_of_one_holder_must_be_in_order() {
    // The second argument numbers the writes of one holder. It must rise.
    let mut fence = Fence::new();
    fence.admit_in_order(token(1), 10).unwrap();
    for write in [10, 9, 0] {
        let refused = fence.admit_in_order(token(1), write).unwrap_err();
        assert!(matches!(refused, WriteRefused::OutOfOrder(order) if order.last == 10));
    }
    fence.admit_in_order(token(1), 11).unwrap();

    // A newer token starts its own numbers, and makes the old token stale.
    fence.admit_in_order(token(2), 0).expect("a new holder's numbers start again");
    assert!(matches!(fence.admit_in_order(token(1), 99), Err(WriteRefused::Stale(_))));

    fence.install(token(2)).unwrap();
    assert!(
        fence.admit_in_order(token(2), 0).is_err(),
        "installing the same token keeps the last write number"
    );
}

#[test]
fn a_fence_is_restored_from_what_was_stored() {
    for fence in [Fence::new(), Fence::restored(token(9))] {
        assert_eq!(Fence::from_highest(fence.highest()), fence);
    }
    let mut fence = Fence::restored(token(9));
    assert_eq!(fence.admit(token(8)), Err(stale(8, 9)));
    fence.admit(token(9)).unwrap();
}

#[test]
fn tokens_range_from_1_to_i64_max() {
    assert_eq!(Token::new(0), None);
    assert_eq!(Token::new(u64::MAX), None);
    assert_eq!(Token::new(i64::MAX as u64), Some(Token::MAX));
    assert_eq!(Token::new(i64::MAX as u64 + 1), None);
    let error = Token::try_from(0).unwrap_err();
    assert_eq!(error.value, 0);
    assert!(error.to_string().contains("between 1 and 9223372036854775807"));
}

#[cfg(feature = "heapless")]
mod map {
    use super::*;
    use tenure_core::{FenceMap, FenceMapError};

    #[test]
    fn full_map_rejects_a_new_key_and_evicts_nothing() {
        // The map has room for two keys, so key 3 does not fit.
        let mut fences = FenceMap::<u8, 2>::new();
        fences.admit(1, token(5)).unwrap();
        fences.install(2, token(6)).unwrap();
        assert_eq!(fences.admit(3, token(9)), Err(FenceMapError::Full));
        assert_eq!(fences.restore(3, token(9)), Err(FenceMapError::Full));
        assert_eq!(fences.admit(1, token(4)), Err(FenceMapError::Stale(stale(4, 5))));
        fences.admit(1, token(7)).unwrap();
        assert_eq!(fences.len(), 2);

        // Removing a key makes room.
        fences.remove(&2).unwrap();
        fences.admit(3, token(9)).unwrap();
        assert_eq!(fences.highest(&1), Some(token(7)), "removing a key affects no other");
    }

    #[test]
    fn restore_never_lowers_a_fence() {
        let mut fences = FenceMap::<u8, 2>::new();
        fences.restore(1, token(9)).unwrap();
        fences.restore(1, token(3)).unwrap();
        assert_eq!(fences.highest(&1), Some(token(9)));
    }
}
