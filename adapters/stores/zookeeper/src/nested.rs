//! Tells the node of a nested lock from a queue entry with the same kind of name.
//!
//! The path of a lock never ends like a mutex's entry, but may end like one of kazoo's or Curator's
//! read-write locks. Paths cannot change, so only the kind of the node tells the two apart.

use tenure_dialects::zookeeper::{LockPath, first};
use zookeeper_client::{Client, Error};

/// Removes from the `children` of `parent` those that look like queue entries, but are other locks'
/// nodes. It sends requests only for the entries of read-write locks.
pub(crate) async fn without_nested_locks(
    client: &Client,
    parent: &str,
    children: Vec<String>,
) -> Result<Vec<String>, Error> {
    let check = |child: &str| {
        let is_ambiguous =
            // `first` finds an entry only if the name looks like one.
            first(&[child]).is_some() && LockPath::parse(&format!("/{child}")).is_some();
        is_ambiguous.then(|| client.check_stat(&format!("{parent}/{child}")))
    };
    let checks: Vec<_> = children.iter().map(|child| check(child)).collect();
    let mut kept = Vec::with_capacity(children.len());
    for (child, check) in children.into_iter().zip(checks) {
        if let Some(check) = check {
            match check.await {
                // A node without an ephemeral owner is persistent, so it is a nested lock.
                Ok(Some(stat)) if stat.ephemeral_owner == 0 => continue,
                Ok(_) | Err(Error::NoAuth) => {}
                Err(error) => return Err(error),
            }
        }
        kept.push(child);
    }
    Ok(kept)
}
