use core::fmt::Write as _;

use tenure_core::Nonce;

use super::Text;

/// The name of a queue entry without its sequence number.
pub(super) type Prefix = Text<56>;

/// The naming scheme of queue entries: the nonce, a marker, and the server's sequence number.
///
/// Tenure respects entries of every layout, and the server numbers all children of a node in one
/// sequence. Tenure clients with different layouts therefore exclude each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Layout {
    /// `_c_<UUID>-lock-<number>`, as Apache Curator's `InterProcessMutex` names them. go-zk's
    /// `Lock` does the same, but writes no hyphens in the UUID.
    #[default]
    Curator,
    /// `<32 hexadecimal digits>__lock__<number>`, as kazoo's `Lock` names them.
    Kazoo,
    /// `_c_<UUID>-latch-<number>`, as Curator's `LeaderLatch` names them.
    Latch,
    /// `_c_<UUID>-__WRIT__<number>` and `_c_<UUID>-__READ__<number>`, as Curator's
    /// `InterProcessReadWriteLock` names them. Releases without a shared mode do not see these
    /// entries.
    CuratorReadWrite,
}

impl Layout {
    /// Returns the prefix of an exclusive entry.
    pub(super) fn prefix(self, nonce: Nonce) -> Prefix {
        let mark = match self {
            Self::Curator => "-lock-",
            Self::Kazoo => "__lock__",
            Self::Latch => "-latch-",
            Self::CuratorReadWrite => "-__WRIT__",
        };
        self.name(nonce, mark)
    }

    /// Returns the prefix of a reader's entry. It ends like an exclusive one in the layouts whose
    /// other clients have no shared mode, so that they wait for it.
    pub(super) fn reader_prefix(self, nonce: Nonce) -> Prefix {
        let mark = match self {
            Self::Curator => "-read-lock-",
            Self::Kazoo => "__rlock____lock__",
            Self::Latch => "-read-latch-",
            Self::CuratorReadWrite => "-__READ__",
        };
        self.name(nonce, mark)
    }

    fn name(self, nonce: Nonce, mark: &str) -> Prefix {
        if self == Self::Kazoo {
            return Text::of(format_args!("{nonce}{mark}"));
        }

        // Curator writes the nonce as a UUID.
        let mut name = Text::of(format_args!("_c_"));
        for (at, byte) in nonce.to_bytes().into_iter().enumerate() {
            let hyphen = if matches!(at, 4 | 6 | 8 | 10) { "-" } else { "" };
            let written = write!(name, "{hyphen}{byte:02x}");
            debug_assert!(written.is_ok(), "a UUID has 36 characters");
        }
        let written = name.write_str(mark);
        debug_assert!(written.is_ok(), "the marker fits");
        name
    }
}

/// Returns whether `child` is a reader's queue entry: Tenure's, kazoo's or Curator's.
#[must_use]
pub fn is_reader(child: &str) -> bool {
    let marks = ["-read-lock-", "__rlock____lock__", "-read-latch-", "__rlock__", "__READ__"];
    number_after(&marks, child).is_some()
}

/// The marker before the sequence number in a `LeaderLatch` entry.
const LATCH: &str = "latch-";

/// Returns whether `child` is named like a `LeaderLatch` entry.
pub(super) fn is_latch(child: &str) -> bool {
    child.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with(LATCH)
}

/// The width of a sequence number, including the sign of a negative one.
const NUMBER_WIDTH: usize = 10;

/// Returns the sequence number of `child`, or `None` if it is not a queue entry.
///
/// The server's counter is a signed 32-bit integer, which wraps to negative numbers.
pub(super) fn number(child: &str) -> Option<i32> {
    mutex_number(child).or_else(|| number_after(&["__rlock__", "__READ__", "__WRIT__"], child))
}

/// Like [`number`], but ignores the entries of kazoo's and Curator's read-write locks. The paths of
/// locks depend on this function, so it must not change.
pub(super) fn mutex_number(child: &str) -> Option<i32> {
    number_after(&["lock-", "__lock__", LATCH], child)
}

/// Parses the sequence number at the end of `child`, if one of `marks` precedes it.
fn number_after(marks: &[&str], child: &str) -> Option<i32> {
    let head = child.trim_end_matches(|c: char| c.is_ascii_digit());
    let marked = |head: &str| marks.iter().any(|mark| head.ends_with(mark));
    let start = match head.strip_suffix('-') {
        Some(unsigned) if marked(unsigned) => unsigned.len(),
        Some(_) | None if marked(head) => head.len(),
        Some(_) | None => return None,
    };
    let number = child.get(start..)?;
    if number.len() < NUMBER_WIDTH { None } else { number.parse().ok() }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    const NONCE: Nonce = Nonce::from_bytes([
        0x00, 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88, 0x99, 0xaa, 0xbb, 0xcc, 0xdd, 0xee,
        0xff,
    ]);

    #[test]
    fn entry_names_match_curator_and_kazoo() {
        assert_eq!(
            Layout::Curator.prefix(NONCE).as_str(),
            "_c_00112233-4455-6677-8899-aabbccddeeff-lock-"
        );
        assert_eq!(
            Layout::Kazoo.prefix(NONCE).as_str(),
            "00112233445566778899aabbccddeeff__lock__"
        );
        assert_eq!(
            Layout::Latch.prefix(NONCE).as_str(),
            "_c_00112233-4455-6677-8899-aabbccddeeff-latch-"
        );
    }

    #[test]
    fn clients_without_a_shared_mode_see_readers_in_their_layouts() {
        for layout in [Layout::Curator, Layout::Kazoo, Layout::Latch, Layout::CuratorReadWrite] {
            let [writer, reader] = [layout.prefix(NONCE), layout.reader_prefix(NONCE)]
                .map(|it| format!("{it}0000000007"));
            assert!(is_reader(&reader) && !is_reader(&writer), "{layout:?}");
            assert_eq!([number(&writer), number(&reader)], [Some(7); 2], "{layout:?}");
            assert_eq!(mutex_number(&reader), mutex_number(&writer), "{layout:?}");
            assert!(reader.len() <= 64, "{layout:?}");
        }
    }

    #[test]
    fn sequence_number_is_parsed_from_entry_names() {
        for (child, expected) in [
            ("_c_00112233-4455-6677-8899-aabbccddeeff-lock-0000000007", Some(7)),
            ("_c_00112233445566778899aabbccddeeff-lock-0000000007", Some(7)),
            ("00112233445566778899aabbccddeeff__lock__2147483647", Some(i32::MAX)),
            ("_c_00112233-4455-6677-8899-aabbccddeeff-latch-0000000007", Some(7)),
            ("x-lock--2147483648", Some(i32::MIN)),
            ("x-lock--000000001", Some(-1)),
            ("lock-0000000012", Some(12)),
            ("a-lock-b__lock__0000000001", Some(1)),
            ("00112233445566778899aabbccddeeff__rlock__0000000001", Some(1)),
            ("_c_a-__READ__0000000002", Some(2)),
            ("_c_a-__WRIT__0000000003", Some(3)),
            // Other children: a nested lock, or an application's node.
            ("nightly", None),
            ("lock-", None),
            ("lock-7", None),
            ("lock-000000000x", None),
            ("lock-99999999999", None),
            ("", None),
        ] {
            assert_eq!(number(child), expected, "{child}");
        }
    }

    #[test]
    fn every_number_is_read_as_the_server_writes_it() {
        for counted in [0, 1, 999_999_999, i32::MAX, -1, -999_999_999, i32::MIN] {
            for layout in [Layout::Curator, Layout::Kazoo, Layout::Latch] {
                let name = format!("{}{counted:010}", layout.prefix(NONCE));
                assert_eq!(number(&name), Some(counted), "{name}");
            }
        }
    }
}
