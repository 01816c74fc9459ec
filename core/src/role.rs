use core::fmt;

const TURNSTILE: &str = "~turnstile";
const SLOT: &str = "~slot~";
const QUEUE: &str = "~queue~";
const DONE: &str = "~done";

/// A lock or fence that belongs to a name. `Display` writes the suffix that is added to the name.
///
/// The suffixes are part of the storage format. No suffix contains `/`: etcd and ZooKeeper keep a
/// lock's waiters under `<name>/`, so such a key would be mistaken for a waiter.
///
/// # Examples
///
/// ```
/// use tenure_core::Role;
///
/// assert_eq!(format!("exports{}", Role::Slot(3)), "exports~slot~3");
/// assert_eq!(Role::split(b"exports~slot~3"), (&b"exports"[..], Role::Slot(3)));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Role {
    /// The lock of the name itself, which has no suffix.
    Lock,
    /// The lock that a waiting writer holds to keep new readers out.
    Turnstile,
    /// The slot of a semaphore with this number, counted from 0.
    Slot(u32),
    /// The lock that orders a semaphore's waiters. Each limit has its own, so that a waiter with a
    /// low limit cannot block the higher slots.
    Queue(u32),
    /// The fence that records until when a scheduled job is done.
    Done,
}

impl Role {
    /// Splits a name from a store into the name that it belongs to, and its role.
    #[must_use]
    pub fn split(name: &[u8]) -> (&[u8], Self) {
        let plain = |suffix: &str, role| Some((name.strip_suffix(suffix.as_bytes())?, role));
        // Matches a suffix that is followed by a number, such as `~slot~3`.
        let numbered = |suffix: &str, role: fn(u32) -> Self| {
            let length = name.iter().rposition(|byte| !byte.is_ascii_digit())?.checked_add(1)?;
            let (rest, digits) = name.split_at_checked(length)?;
            // `Display` writes no leading zero.
            if matches!(digits, [b'0', _, ..]) {
                return None;
            }
            let number = str::from_utf8(digits).ok()?.parse().ok()?;
            Some((rest.strip_suffix(suffix.as_bytes())?, role(number)))
        };

        plain(TURNSTILE, Self::Turnstile)
            .or_else(|| plain(DONE, Self::Done))
            .or_else(|| numbered(SLOT, Self::Slot))
            .or_else(|| numbered(QUEUE, Self::Queue))
            .filter(|(owner, _)| !owner.is_empty())
            .unwrap_or((name, Self::Lock))
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lock => Ok(()),
            Self::Turnstile => f.write_str(TURNSTILE),
            Self::Slot(number) => write!(f, "{SLOT}{number}"),
            Self::Queue(limit) => write!(f, "{QUEUE}{limit}"),
            Self::Done => f.write_str(DONE),
        }
    }
}
