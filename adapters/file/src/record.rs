use std::fmt::{self, Write};

use tenure_core::Token;
use tenure_store::{HolderInfo, LockName};

/// What the lock file says about the last grant: for people, and to notice a counter that went back.
/// Whether the lock is held it cannot say; only the operating system can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    /// The last grant's token.
    pub(crate) token: Token,
    /// Who has it; `None` once it was released.
    pub(crate) holder: Option<Holder>,
}

/// The process that asked for the lock. Others may have inherited it since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) pid: u32,
    pub(crate) host: String,
    /// What it recorded for operators.
    pub(crate) info: Option<HolderInfo>,
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pid {} on {}", self.pid, self.host)
    }
}

impl Record {
    /// More than any record has.
    pub(crate) const MAX_LEN: usize = 4_096;

    const FIRST: &str = "tenure-lock 1\n";
    /// What comes after it is left over from a longer record.
    const LAST: &str = "end\n";

    /// The most characters of the name in the record itself.
    const MAX_NAME: usize = 512;

    /// A longer name follows the record in full, where it does not count towards `MAX_LEN`.
    pub(crate) fn encode(&self, lock: &LockName) -> String {
        let full_name = lock.to_string();
        let name: String = full_name.chars().take(Self::MAX_NAME).collect();
        let mut text = format!("{}name {name}\ntoken {}\n", Self::FIRST, self.token);
        if let Some(holder) = &self.holder {
            let host: String =
                holder.host.chars().filter(char::is_ascii_graphic).take(256).collect();
            let _ = write!(text, "pid {}\nhost {host}\n", holder.pid);
            if let Some(info) = &holder.info {
                let _ = writeln!(text, "info {}", info.encode());
            }
        }
        text.push_str(Self::LAST);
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

    /// `None` if these bytes are no whole record.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.strip_prefix(Self::FIRST.as_bytes())?;
        let end = format!("\n{}", Self::LAST);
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
    let (mut bytes, mut plain) = (text.iter().copied(), Vec::new());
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
        fn what_is_written_is_read(
            name in prop::collection::vec(any::<u8>(), 1..3_000),
            token in 1..=Token::MAX.get(),
            holder in prop::option::of((any::<u32>(), "[!-~]{0,256}")),
        ) {
            let record = record(token, holder.as_ref().map(|(pid, host)| (*pid, host.as_str())));
            let (mut record, name) = (record, LockName::new(name).unwrap());
            let longest = "%".repeat(HolderInfo::MAX_TEXT);
            let info = HolderInfo::new(longest.clone(), 7, Some(longest), std::time::UNIX_EPOCH);
            record.holder.iter_mut().for_each(|holder| holder.info = Some(info.clone()));
            let text = record.encode(&name).into_bytes();
            prop_assert_eq!(Record::names(&text).last(), Some(name));
            prop_assert_eq!(Record::decode(&text[..text.len().min(Record::MAX_LEN)]), Some(record));
        }

        #[test]
        fn a_cut_record_is_no_record(cut in 0_usize..64) {
            let text = record(17, Some((123, "build-7"))).encode(&LockName::new("nightly").unwrap());
            prop_assume!(cut < text.len());
            prop_assert_eq!(Record::decode(&text.as_bytes()[..cut]), None);
        }

        #[test]
        fn any_bytes_decode_or_not(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            let mut text = Record::FIRST.as_bytes().to_vec();
            text.extend(bytes);
            let _ = Record::decode(&text);
        }
    }
}
