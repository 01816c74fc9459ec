//! The names of Leases.

use std::fmt::Write as _;

use sha2::{Digest as _, Sha256};
use tenure_support::record::Key;

/// The end of every name that Tenure derives. A lock name that ends with it is hashed.
const SUFFIX: &str = ".tenure";

/// The longest name of a Lease.
const MAX_LEN: usize = 253;

/// Returns the name of the Lease that keeps the record `key`. A lock whose name Kubernetes accepts
/// has the Lease of that name, which it shares with client-go.
pub(crate) fn lease_name(key: Key<'_>) -> String {
    let (name, role) = match key {
        Key::Lock(name) => (name, "lock"),
        Key::Fence(resource) => (resource, "fence"),
        Key::Leader(name) => (name, "leader"),
        Key::Holder(name) => (name, "holder"),
        Key::Probe => return format!("probe{SUFFIX}"),
    };
    if let Ok(name) = str::from_utf8(name)
        && name.split('.').all(is_label)
        && !name.ends_with(SUFFIX)
    {
        let is_lock = matches!(key, Key::Lock(_));
        let readable = if is_lock { name.to_owned() } else { format!("{name}.{role}{SUFFIX}") };
        if readable.len() <= MAX_LEN {
            return readable;
        }
    }

    let mut hash = String::new();
    for byte in Sha256::digest(name) {
        let _ = write!(hash, "{byte:02x}");
    }
    format!("{hash}.{role}-hash{SUFFIX}")
}

/// Returns whether `text` has the syntax of a DNS label, whatever its length.
pub(crate) fn is_label(text: &str) -> bool {
    !text.is_empty()
        && text.trim_matches('-') == text
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn valid_names_are_kept_and_no_two_records_share_a_lease() {
        assert_eq!(lease_name(Key::Lock(b"kube-scheduler")), "kube-scheduler");
        assert_eq!(lease_name(Key::Leader(b"a.b")), "a.b.leader.tenure");
        let hashed = lease_name(Key::Lock(b"A"));
        let long = "x".repeat(253);
        let hash = &hashed[..64];
        let mut leases = HashSet::from([lease_name(Key::Probe)]);
        for name in ["a", "A", "a-", "a..b", "a.fence.tenure", "probe.tenure", &hashed, hash, &long]
        {
            for key in [Key::Lock, Key::Fence, Key::Leader, Key::Holder] {
                let lease = lease_name(key(name.as_bytes()));
                assert!(lease.len() <= MAX_LEN && lease.split('.').all(is_label), "{lease}");
                assert!(leases.insert(lease), "{name}");
            }
        }
    }
}
