//! The text format of a lock file.

use std::fmt::{self, Write};

use tenure_core::Token;
use tenure_store::{HolderInfo, LockName};

/// A lock file's record of the last grant. It informs operators, and detects a counter that went
/// back. It does not show whether the lock is held: only the operating system knows that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    /// The last grant's token.
    pub(crate) token: Token,
    /// The holder, or `None` after a release.
    pub(crate) holder: Option<Holder>,
}

/// The process that acquired the lock. Others may have inherited it since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) pid: u32,
    pub(crate) host: String,
    /// The details that it recorded for operators.
    pub(crate) info: Option<HolderInfo>,
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pid {} on {}", self.pid, self.host)
    }
}

impl Record {
    /// An upper bound on a record's length in bytes.
    pub(crate) const MAX_LEN: usize = 4_096;

    const FIRST_LINE: &str = "tenure-lock 1\n";
    /// Any bytes after this line are left over from a longer record.
    const LAST_LINE: &str = "end\n";

    /// The most characters of the name in the record itself.
    const MAX_NAME: usize = 512;

    /// Encodes the record. A name longer than `MAX_NAME` also follows it in full, where it does
    /// not count towards `MAX_LEN`.
    pub(crate) fn encode(&self, lock: &LockName) -> String {
        let full_name = lock.to_string();
        let name: String = full_name.chars().take(Self::MAX_NAME).collect();
        let mut text = format!("{}name {name}\ntoken {}\n", Self::FIRST_LINE, self.token);
        if let Some(holder) = &self.holder {
            let host: String =
                holder.host.chars().filter(char::is_ascii_graphic).take(256).collect();
            let _ = write!(text, "pid {}\nhost {host}\n", holder.pid);
            if let Some(info) = &holder.info {
                let _ = writeln!(text, "info {}", info.encode());
            }
        }
        text.push_str(Self::LAST_LINE);
        if name != full_name {
            let _ = writeln!(text, "name {full_name}");
        }
        text
    }

    /// Returns the names in a record, one of which may be cut short.
    pub(crate) fn names(bytes: &[u8]) -> impl Iterator<Item = LockName> {
        let lines = bytes.split(|&byte| byte == b'\n');
        lines.filter_map(|line| LockName::new(unescape(line.strip_prefix(b"name ")?)?).ok())
    }

    /// Returns `None` unless `bytes` start with a complete record.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.strip_prefix(Self::FIRST_LINE.as_bytes())?;
        let end = format!("\n{}", Self::LAST_LINE);
        let len = bytes.windows(end.len()).position(|window| window == end.as_bytes())?;
        let text = std::str::from_utf8(bytes.get(..len)?).ok()?;
        let value =
            |key: &str| text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
        let token = Token::new(value("token")?.parse().ok()?)?;
        let holder = match (value("pid"), value("host")) {
            (Some(pid), Some(host)) if host.chars().all(|char| char.is_ascii_graphic()) => {
                let info = value("info").and_then(|info| HolderInfo::decode(info.as_bytes()));
                Some(Holder { pid: pid.parse().ok()?, host: host.to_owned(), info })
            }
            (None, None) => None,
            _ => return None,
        };
        Some(Self { token, holder })
    }
}

/// Reverses `escape_ascii`.
fn unescape(text: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = text.iter().copied();
    let mut plain = Vec::new();
    while let Some(byte) = bytes.next() {
        plain.push(if byte == b'\\' {
            match bytes.next()? {
                b'n' => b'\n',
                b'r' => b'\r',
                b't' => b'\t',
                b'x' => {
                    let digits = [bytes.next()?, bytes.next()?];
                    u8::from_str_radix(str::from_utf8(&digits).ok()?, 16).ok()?
                }
                quoted => quoted,
            }
        } else {
            byte
        });
    }
    Some(plain)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn record(token: u64, holder: Option<(u32, &str)>) -> Record {
        let holder = holder.map(|(pid, host)| Holder { pid, host: host.to_owned(), info: None });
        Record { token: Token::new(token).unwrap(), holder }
    }

    #[test]
    fn a_released_record_over_a_longer_one_reads_as_released() {
        let name = LockName::new("nightly").unwrap();
        let held = record(7, Some((123, "build-7"))).encode(&name);
        assert_eq!(
            held, "tenure-lock 1\nname nightly\ntoken 7\npid 123\nhost build-7\nend\n",
            "the format of version 1"
        );
        let released = record(7, None);
        let mut bytes = held.into_bytes();
        let shorter = released.encode(&name);
        bytes[..shorter.len()].copy_from_slice(shorter.as_bytes());
        assert_eq!(Record::decode(&bytes), Some(released));
    }

    proptest! {
        #[test]
        fn record_round_trips(
            name in prop::collection::vec(any::<u8>(), 1..3_000),
            token in 1..=Token::MAX.get(),
            holder in prop::option::of((any::<u32>(), "[!-~]{0,256}")),
        ) {
            let holder = holder.as_ref().map(|(pid, host)| (*pid, host.as_str()));
            let mut record = record(token, holder);
            let name = LockName::new(name).unwrap();
            let longest = "%".repeat(HolderInfo::MAX_TEXT);
            let info = HolderInfo::new(longest.clone(), 7, Some(longest), std::time::UNIX_EPOCH);
            if let Some(holder) = &mut record.holder {
                holder.info = Some(info);
            }
            let text = record.encode(&name).into_bytes();
            prop_assert_eq!(Record::names(&text).last(), Some(name));
            prop_assert_eq!(Record::decode(&text[..text.len().min(Record::MAX_LEN)]), Some(record));
        }

        #[test]
        fn truncated_record_is_rejected(cut in 0_usize..64) {
            let text = record(17, Some((123, "build-7"))).encode(&LockName::new("nightly").unwrap());
            prop_assume!(cut < text.len());
            prop_assert_eq!(Record::decode(&text.as_bytes()[..cut]), None);
        }

        #[test]
        fn decode_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            let mut text = Record::FIRST_LINE.as_bytes().to_vec();
            text.extend(bytes);
            let _ = Record::decode(&text);
        }
    }
}
