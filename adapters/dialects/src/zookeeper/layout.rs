use core::fmt::Write as _;

use tenure_core::Nonce;

use super::Text;

/// The naming scheme of queue entries: the nonce, a marker, and the server's sequence number.
///
/// Tenure respects entries of every layout, and the server numbers all children of a node in one
/// sequence. Tenure clients with different layouts therefore exclude each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Layout {
    /// `_c_<UUID>-lock-<number>`, as Apache Curator's `InterProcessMutex` names them, and go-zk's `Lock`
    /// except that it writes no hyphens.
    #[default]
    Curator,
    /// `<32 hexadecimal digits>__lock__<number>`, as kazoo's `Lock` names them.
    Kazoo,
    /// `_c_<UUID>-latch-<number>`, as Curator's `LeaderLatch` names them.
    Latch,
}

impl Layout {
    /// The name of a node of `nonce`, without its number.
    pub(super) fn prefix(self, nonce: Nonce) -> Text<56> {
        match self {
            Self::Curator | Self::Latch => {
                let mut name = Text::of(format_args!("_c_"));
                for (at, byte) in nonce.to_bytes().into_iter().enumerate() {
                    let hyphen = if matches!(at, 4 | 6 | 8 | 10) { "-" } else { "" };
                    let whole = write!(name, "{hyphen}{byte:02x}");
                    debug_assert!(whole.is_ok(), "a UUID has 36 characters");
                }
                let whole = name.write_str(if self == Self::Latch { "-latch-" } else { "-lock-" });
                debug_assert!(whole.is_ok(), "it has room");
                name
            }
            Self::Kazoo => Text::of(format_args!("{nonce}__lock__")),
        }
    }
}

/// What comes before the number of a `LeaderLatch`.
const LATCH: &str = "latch-";

/// Whether `child` is the name of a `LeaderLatch`'s node, or of one that is named alike.
pub(super) fn is_latch(child: &str) -> bool {
    child.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with(LATCH)
}

/// The digits of a number; a negative one has a sign for the first.
const NUMBER: usize = 10;

/// The number of a place in the queue, if `child` is the name of one.
///
/// It is counted in a signed 32-bit number, and wraps to negative ones.
pub(super) fn number(child: &str) -> Option<i32> {
    let head = child.trim_end_matches(|c: char| c.is_ascii_digit());
    let marked = |head: &str| ["lock-", "__lock__", LATCH].iter().any(|mark| head.ends_with(mark));
    let start = match head.strip_suffix('-') {
        Some(unsigned) if marked(unsigned) => unsigned.len(),
        Some(_) | None if marked(head) => head.len(),
        Some(_) | None => return None,
    };
    let number = child.get(start..)?;
    if number.len() < NUMBER { None } else { number.parse().ok() }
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
    fn nodes_are_named_as_others_name_them() {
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
    fn a_place_is_known_by_its_number() {
        for (child, expected) in [
            ("_c_00112233-4455-6677-8899-aabbccddeeff-lock-0000000007", Some(7)),
            ("_c_00112233445566778899aabbccddeeff-lock-0000000007", Some(7)),
            ("00112233445566778899aabbccddeeff__lock__2147483647", Some(i32::MAX)),
            ("_c_00112233-4455-6677-8899-aabbccddeeff-latch-0000000007", Some(7)),
            ("x-lock--2147483648", Some(i32::MIN)),
            ("x-lock--000000001", Some(-1)),
            ("lock-0000000012", Some(12)),
            ("a-lock-b__lock__0000000001", Some(1)),
            // What else may be there: another lock below this one, a reader, a leaf of somebody's.
            ("nightly", None),
            ("lock-", None),
            ("lock-7", None),
            ("lock-000000000x", None),
            ("lock-99999999999", None),
            ("00112233445566778899aabbccddeeff__rlock__0000000001", None),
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
