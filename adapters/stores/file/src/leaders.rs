//! Publishes and reads the value of an election's leader.

use std::{
    io::{Read as _, Write as _},
    sync::{Arc, PoisonError},
};

use tenure_core::{Leader, Nonce, Token};
use tenure_store::{
    FenceError, Inspection, LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError,
};

use crate::{
    failure::{Failure, Operation, attempt},
    fence::FileFence,
    file_name::FileName,
    holdings::Key,
    open_mode::OpenMode,
    operations::Inner,
    store::FileStore,
};

/// Keeps the leader's value in a file beside the lock file, fenced by the leader's token.
impl Leaders for FileStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        let inner = Arc::clone(&self.inner);
        let key = Key { lock: lock.clone(), nonce: leader.nonce };
        let value = value.to_vec();
        Box::pin(self.workers.others.run(move || inner.proclaim(&key, leader, &value)))
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        let inner = Arc::clone(&self.inner);
        let lock = lock.clone();
        Box::pin(async move { Ok(self.workers.locks.run(move || inner.look(&lock)).await?) })
    }
}

impl Inner {
    /// Publishes the leader's value, unless a later edition (version) of it has been published.
    fn proclaim(&self, key: &Key, leader: Leader, value: &[u8]) -> Result<(), StoreError> {
        let holding = self.holdings.get(key).ok_or_else(StoreError::deposed)?;
        // This mutex is held until the value is written, so that an earlier write that hangs cannot
        // land after this one. A leader's values must be published in order (S32).
        let mut edition = holding.edition.lock().unwrap_or_else(PoisonError::into_inner);
        if *edition > leader.edition {
            return Err(StoreError::deposed());
        }
        let fence = FileFence::in_folder(self.folder.clone(), FileName::of(&key.lock).leader());
        let written = fence.write(holding.token, |file| {
            file.write_all(header(leader).as_bytes())?;
            file.write_all(value)
        });
        match written {
            Ok(()) => *edition = leader.edition,
            Err(FenceError::Store(error)) => return Err(error),
            Err(stale) => return Err(StoreError::refused(stale)),
        }
        Ok(())
    }

    /// Returns the published value, if it belongs to the lock's current holder.
    fn look(&self, lock: &LockName) -> Result<Option<LeaderRecord>, Failure> {
        let Inspection::Held { token: Some(token), .. } = self.inspect(lock)? else {
            return Ok(None);
        };
        let Some(folder) = self.open_to_read()? else { return Ok(None) };
        let name = FileName::of(lock).leader();
        let Some(mut file) = folder.open_existing(&name, OpenMode::Read)? else { return Ok(None) };
        let path = folder.path_of(&name);
        let mut bytes = Vec::new();
        attempt(Operation::Read, &path, || file.read_to_end(&mut bytes))?;
        Ok(decode(&bytes).filter(|record| record.leader.token == token))
    }
}

fn header(Leader { nonce, token, edition }: Leader) -> String {
    format!("tenure-leader 1 {token} {nonce} {edition}\n")
}

/// Decodes a leader's file. Returns `None` if it is malformed.
fn decode(bytes: &[u8]) -> Option<LeaderRecord> {
    let end = bytes.iter().position(|&byte| byte == b'\n')?;
    let (header, value) = bytes.split_at(end);
    let mut words = std::str::from_utf8(header).ok()?.strip_prefix("tenure-leader 1 ")?.split(' ');
    let token = Token::new(words.next()?.parse().ok()?)?;
    let nonce = Nonce::from_hex(words.next()?.as_bytes())?;
    let edition = words.next()?.parse().ok()?;
    let leader = Leader { nonce, token, edition };
    Some(LeaderRecord { leader, remaining: None, value: value.get(1..)?.to_vec() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn leader_record_round_trips(
            token in 1..=Token::MAX.get(),
            nonce in any::<[u8; 16]>(),
            edition in any::<u32>(),
            value in prop::collection::vec(any::<u8>(), 0..300),
        ) {
            let token = Token::new(token).unwrap();
            let leader = Leader { nonce: Nonce::from_bytes(nonce), token, edition };
            let bytes = [header(leader).as_bytes(), &value].concat();
            prop_assert_eq!(decode(&bytes), Some(LeaderRecord { leader, remaining: None, value }));
        }

        #[test]
        fn decode_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..100)) {
            let _ = decode(&bytes);
            let _ = decode(&[b"tenure-leader 1 ", &bytes[..]].concat());
        }
    }
}
