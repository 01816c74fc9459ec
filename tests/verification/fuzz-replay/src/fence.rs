//! Fuzzes `Fence` and `FenceMap`.

use std::collections::BTreeMap;

use tenure_core::{Fence, FenceMap, FenceMapError, Token, WriteRefused};

use crate::source::Source;

/// The number of fences that the map can hold.
const CAPACITY: usize = 4;
/// The number of distinct keys. It exceeds the capacity, so that the map can fill up.
const KEYS: u8 = 8;

// The operations that the input chooses from. Each remaining number means `FenceMap::admit`.
const INSTALL: u8 = 0;
const ADMIT: u8 = 1;
const ADMIT_IN_ORDER: u8 = 2;
const MAP_REMOVE: u8 = 3;
const MAP_RESTORE: u8 = 4;
const MAP_INSTALL: u8 = 5;
const OPERATIONS: u8 = 8;

/// Compares `Fence` and `FenceMap` with a reference model.
pub(crate) fn target(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    let mut fence = Fence::new();
    let mut reference = ReferenceFence::default();
    let mut map = FenceMap::<u8, CAPACITY>::new();
    let mut reference_map: BTreeMap<u8, ReferenceFence> = BTreeMap::new();

    while !source.is_empty() {
        let token = token(&mut source);
        let key = source.below(KEYS);
        match source.below(OPERATIONS) {
            INSTALL => assert_eq!(fence.install(token).is_ok(), reference.raise(token)),
            ADMIT => assert_eq!(fence.admit(token).is_ok(), reference.raise(token)),
            ADMIT_IN_ORDER => {
                let write = u64::from(source.any::<u8>());
                let admitted = fence.admit_in_order(token, write);
                assert_eq!(admitted.is_ok(), reference.write(token, write), "{admitted:?}");
                if let Err(WriteRefused::OutOfOrder(order)) = admitted {
                    assert_eq!((order.offered, Some(order.last)), (write, reference.write));
                }
            }
            MAP_REMOVE => {
                assert_eq!(map.remove(&key).is_some(), reference_map.remove(&key).is_some())
            }
            kind => {
                // Apply the token to the reference map, unless it has no room for the key.
                let full = reference_map.len() == CAPACITY && !reference_map.contains_key(&key);
                let raised =
                    if full { false } else { reference_map.entry(key).or_default().raise(token) };

                // Apply it to the real map. Only `restore` succeeds with a stale token.
                let is_restore = kind == MAP_RESTORE;
                let result = match kind {
                    MAP_RESTORE => map.restore(key, token),
                    MAP_INSTALL => map.install(key, token),
                    _ => map.admit(key, token),
                };
                match result {
                    Ok(()) => assert!(raised || (is_restore && !full)),
                    Err(FenceMapError::Full) => assert!(full),
                    Err(FenceMapError::Stale(stale)) => {
                        // The reference refused the token too, and not for lack of room.
                        assert!(!raised && !full && !is_restore && stale.offered == token);
                        assert_eq!(Some(stale.highest), reference_map[&key].highest);
                    }
                    Err(other) => panic!("unknown error: {other:?}"),
                }
            }
        }

        // After each operation, the real fences must match the references.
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

/// A simple model of a fence.
#[derive(Debug, Default)]
struct ReferenceFence {
    highest: Option<Token>,
    /// The number of the last write that was admitted with the highest token.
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
