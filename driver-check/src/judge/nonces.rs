//! The rules for nonces. An acquire's first nonce is the entropy that the program supplied.

use std::collections::{HashMap, HashSet};

use crate::{
    event::ProcessId,
    failure::{Mistake, Outcome},
};

/// The process and the lock that first used each nonce.
#[derive(Default)]
pub(super) struct Nonces(HashMap<String, (ProcessId, String)>);

impl Nonces {
    /// Judges the nonce of an acquire.
    pub(super) fn add(&mut self, process: ProcessId, name: &str, nonce: &str) -> Outcome {
        let (first, lock) = self.0.entry(nonce.into()).or_insert_with(|| (process, name.into()));
        if *first != process || lock != name {
            return Mistake::FixedEntropy.found(format!(
                "repeated nonce: process {first} (lock {lock}) and process {process} (lock {name}) \
                 both sent {nonce}"
            ));
        }

        match self.0.iter().find(|(other, (user, _))| *user != process && are_weak(nonce, other)) {
            Some((other, (user, _))) => Mistake::WeakEntropy.found(format!(
                "similar nonces: process {user} sent {other}, and process {process} sent {nonce}"
            )),
            None => Ok(()),
        }
    }

    /// Returns whether `process` has tried to acquire no other lock than `name`.
    pub(super) fn is_only_lock_of(&self, process: ProcessId, name: &str) -> bool {
        self.0.values().all(|(user, lock)| *user != process || lock == name)
    }
}

/// Returns whether two nonces in hexadecimal agree in half of their bytes, or each has at most
/// eight different ones. For random nonces, the probability is below 10^-15.
fn are_weak(first: &str, second: &str) -> bool {
    let [first, second] = [first, second].map(|nonce| nonce.as_bytes().chunks(2));
    let equal_bytes = first.clone().zip(second.clone()).filter(|(one, other)| one == other).count();
    let distinct_bytes = [first, second].map(|bytes| bytes.collect::<HashSet<_>>().len());
    equal_bytes >= 8 || distinct_bytes.iter().all(|count| *count <= 8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padded_and_repeated_bytes_are_weak_and_random_ones_are_not() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut weak_pairs = |shape: fn(u128) -> u128| {
            let mut nonce = || format!("{:032x}", shape(random.u128(..)));
            // Count how many of 1,000 pairs are weak. `shape` turns random bits into a nonce.
            (0..1_000).filter(|_| are_weak(&nonce(), &nonce())).count()
        };
        assert_eq!(weak_pairs(|bits| bits), 0);
        // Only two random bytes, a constant half, and one half repeated.
        assert_eq!(weak_pairs(|bits| bits >> 112), 1_000);
        assert_eq!(weak_pairs(|bits| bits << 64 | 0x0123_4567_89ab_cdef), 1_000);
        assert_eq!(weak_pairs(|bits| (bits >> 64) * (1 << 64 | 1)), 1_000);
    }
}
