//! Fuzzes `Fence` and `FenceMap`.

use std::collections::BTreeMap;

use tenure_core::{Fence, FenceMap, FenceMapError, Token, WriteRefused};

use crate::source::Source;

const CAPACITY: usize = 4;

/// Compares `Fence` and `FenceMap` with a reference model.
pub(crate) fn target(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    let mut fence = Fence::new();
    let mut reference = ReferenceFence::default();
    let mut map = FenceMap::<u8, CAPACITY>::new();
    let mut reference_map: BTreeMap<u8, ReferenceFence> = BTreeMap::new();

    while !source.is_empty() {
        let token = token(&mut source);
        let key = source.below(8);
        match source.below(8) {
            0 => assert_eq!(fence.install(token).is_ok(), reference.raise(token)),
            1 => assert_eq!(fence.admit(token).is_ok(), reference.raise(token)),
            2 => {
                let write = u64::from(source.any::<u8>());
                let admitted = fence.admit_in_order(token, write);
                assert_eq!(admitted.is_ok(), reference.write(token, write), "{admitted:?}");
                if let Err(WriteRefused::OutOfOrder(order)) = admitted {
                    assert_eq!((order.offered, Some(order.last)), (write, reference.write));
                }
            }
            3 => assert_eq!(map.remove(&key).is_some(), reference_map.remove(&key).is_some()),
            kind => {
                let full = reference_map.len() == CAPACITY && !reference_map.contains_key(&key);
                let raised = !full && reference_map.entry(key).or_default().raise(token);

                let is_restore = kind == 4;
                let result = match kind {
                    4 => map.restore(key, token),
                    5 => map.install(key, token),
                    _ => map.admit(key, token),
                };
                match result {
                    Ok(()) => assert!(raised || (is_restore && !full)),
                    Err(FenceMapError::Full) => assert!(full),
                    Err(FenceMapError::Stale(stale)) => {
                        assert!(!raised && !full && !is_restore && stale.offered == token);
                        assert_eq!(Some(stale.highest), reference_map[&key].highest);
                    }
                    Err(other) => panic!("unknown error: {other:?}"),
                }
            }
        }

        assert_eq!(fence.highest(), reference.highest);
        assert_eq!(map.len(), reference_map.len());
        assert!(reference_map.iter().all(|(key, fence)| map.highest(key) == fence.highest));
    }
}

/// Returns a token that is usually between 1 and 8, so that equal tokens are likely.
fn token(source: &mut Source<'_>) -> Token {
    if source.one_in(8) {
        source.token()
    } else {
        Token::new(1 + u64::from(source.below(8))).unwrap_or(Token::MIN)
    }
}

#[derive(Debug, Default)]
struct ReferenceFence {
    highest: Option<Token>,
    write: Option<u64>,
}

impl ReferenceFence {
    /// Raises the fence to `token` if that is higher. Returns whether the token is admitted.
    fn raise(&mut self, token: Token) -> bool {
        if self.highest.is_none_or(|highest| token > highest) {
            *self = Self { highest: Some(token), write: None };
        }
        Some(token) == self.highest
    }

    /// Returns whether the write numbered `write` is admitted, and records it if so.
    fn write(&mut self, token: Token, write: u64) -> bool {
        let admitted = self.raise(token) && self.write.is_none_or(|last| write > last);
        if admitted {
            self.write = Some(write);
        }
        admitted
    }
}
