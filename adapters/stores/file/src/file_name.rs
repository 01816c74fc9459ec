//! Maps a lock's name to the names of its files.

use sha2::{Digest, Sha256};
use tenure_store::LockName;

use crate::windows_name;

/// The names of one lock's files.
///
/// A short lower-case name is used as it is. Any other becomes a readable part, a `~`, and the
/// SHA-256 of the whole name. No short name contains `~`, so the two kinds never collide. File
/// names have no upper case, so they stay distinct on a case-insensitive file system. On Windows,
/// the name of a device is hashed as well.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileName {
    stem: String,
}

impl FileName {
    pub(crate) fn of(name: &LockName) -> Self {
        Self::for_platform(cfg!(windows), name)
    }

    fn for_platform(windows: bool, name: &LockName) -> Self {
        let bytes = name.as_bytes();
        if bytes.len() <= LONGEST_READABLE
            && bytes.first().is_some_and(u8::is_ascii_alphanumeric)
            && bytes.iter().all(|byte| is_plain(*byte))
            && !(windows && windows_name::is_device(bytes))
        {
            return Self { stem: bytes.iter().copied().map(char::from).collect() };
        }

        let mut stem: String = bytes
            .iter()
            .take(LONGEST_READABLE)
            .map(|byte| if byte.is_ascii_alphanumeric() { *byte } else { b'_' })
            .map(|byte| char::from(byte.to_ascii_lowercase()))
            .collect();
        stem.push('~');
        for byte in Sha256::digest(bytes) {
            stem.push_str(&format!("{byte:02x}"));
        }
        Self { stem }
    }

    /// Returns the lock whose lock file is `file_name`, or `None` if no lock has such a file.
    pub(crate) fn of_lock_file(file_name: &str) -> Option<Self> {
        let stem = file_name.strip_suffix(".lock")?;
        let (readable, hash) = stem.split_once('~').unzip();
        let is_hash =
            |hash: &str| hash.len() == 64 && hash.bytes().all(|it| it.is_ascii_hexdigit());
        let readable = readable.unwrap_or(stem);
        let is_valid = (1..=LONGEST_READABLE).contains(&readable.len())
            && readable.bytes().all(is_plain)
            && hash.is_none_or(is_hash)
            && !(cfg!(windows) && windows_name::is_device(stem.as_bytes()));
        is_valid.then(|| Self { stem: stem.to_owned() })
    }

    /// Returns the name of the file that is locked.
    pub(crate) fn lock(&self) -> String {
        format!("{}.lock", self.stem)
    }

    /// Returns the name of the token counter.
    pub(crate) fn counter(&self) -> String {
        format!("{}.token", self.stem)
    }

    /// Returns the name under which a [`FileFence`](crate::FileFence) guards this resource.
    pub(crate) fn resource(self) -> String {
        self.stem
    }

    /// Returns the name of the leader's value. No resource's name has a `~` in that position.
    pub(crate) fn leader(&self) -> String {
        format!("{}~leader", self.stem)
    }

    /// Returns the name of the last attempt of the lock's scheduled job.
    pub(crate) fn attempt(&self) -> String {
        format!("{}~attempt", self.stem)
    }

    /// Returns the name of the file that a reader locks while it draws a token.
    pub(crate) fn readers_guard(&self) -> String {
        format!("{}~readers", self.stem)
    }

    /// Returns the name of one reader's entry. Entries are numbered from 0, without gaps.
    pub(crate) fn reader(&self, number: usize) -> String {
        format!("{}~reader-{number}", self.stem)
    }

    /// Returns the lock's name if it is short and plain, and otherwise its readable part and hash.
    pub(crate) fn stem(&self) -> &str {
        &self.stem
    }

    /// Returns the name of the temporary file that holds the counter's next value.
    pub(crate) fn next_counter(&self) -> String {
        temporary(&self.counter())
    }
}

/// Returns the name of the file in which the next value of a counter is prepared.
pub(crate) fn temporary(counter: &str) -> String {
    format!("{counter}.new")
}

/// The greatest length of the readable part. With the hash and the longest suffix, a file name
/// stays far below the limit of 255 bytes.
const LONGEST_READABLE: usize = 64;

const fn is_plain(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'.' | b'_' | b'-')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn file_name(name: &[u8]) -> FileName {
        FileName::of(&LockName::new(name).unwrap())
    }

    #[test]
    fn short_names_stay_readable() {
        assert_eq!(file_name(b"nightly-2.x_y").lock(), "nightly-2.x_y.lock");
        assert_eq!(file_name(b"nightly").counter(), "nightly.token");
        assert!(file_name(b"Nightly Build").lock().starts_with("nightly_build~"));
    }

    #[test]
    fn names_stay_distinct_on_case_insensitive_file_systems() {
        for [lower, upper] in [["a", "A"], ["nightly", "Nightly"], ["x y", "X Y"]] {
            let [lower, upper] = [lower, upper].map(|name| file_name(name.as_bytes()).lock());
            assert!(!lower.eq_ignore_ascii_case(&upper), "{lower} {upper}");
        }
    }

    #[test]
    fn long_names_have_file_names_that_fit() {
        for len in [LONGEST_READABLE, LONGEST_READABLE + 1, 255, 100_000] {
            let file = file_name(&vec![b'a'; len]).next_counter();
            assert!(file.len() <= 255, "{len}: {file}");
        }
    }

    #[test]
    fn names_cannot_escape_the_folder_or_be_hidden() {
        for name in
            [&b".."[..], b".", b"/etc/passwd", b"../x", b"a/../b", b".hidden", b"-rf", b"\0"]
        {
            let stem = file_name(name).stem;
            assert!(stem.contains('~') && !stem.starts_with('.') && !stem.contains('/'), "{stem}");
        }
    }

    #[test]
    fn the_name_of_a_device_is_hashed_only_on_windows() {
        for name in ["con", "nul.txt", "com1", "lpt9.a.b", "aux."] {
            let lock = LockName::new(name).unwrap();
            assert_eq!(FileName::for_platform(false, &lock).stem, name);
            assert!(FileName::for_platform(true, &lock).stem.contains('~'), "{name}");
        }
        assert_eq!(
            FileName::for_platform(true, &LockName::new("console").unwrap()).stem,
            "console"
        );
    }

    fn files_on_windows(name: &str) -> Vec<String> {
        let name = FileName::for_platform(true, &LockName::new(name).unwrap());
        let mut files = vec![name.lock(), name.counter(), name.next_counter(), name.leader()];
        files.extend([name.readers_guard(), name.reader(1)]);
        for fenced in [name.leader(), name.resource()] {
            files.extend([".fence", ".fence.guard"].map(|end| format!("{fenced}{end}")));
        }
        files
    }

    /// Devices, streams, short aliases, and endings that Windows drops.
    const AWKWARD_ON_WINDOWS: &str =
        r"(con|CON|nul|com1|lpt¹|a|A|a{64})(\.| |:a|~1|\.txt|\*|\\){0,2}";

    /// Generates names that are likely to collide: few letters, both cases, and the suffixes that
    /// the mapping itself adds.
    fn similar_name() -> impl Strategy<Value = Vec<u8>> {
        let piece = prop_oneof![
            Just(b"a".to_vec()),
            Just(b"A".to_vec()),
            Just(b"_".to_vec()),
            Just(b"/".to_vec()),
            Just(b".".to_vec()),
            Just(b"~".to_vec()),
            Just(b".lock".to_vec()),
            Just(b".token".to_vec()),
            Just(b".new".to_vec()),
            Just(b".fence".to_vec()),
            Just(b".guard".to_vec()),
            Just(vec![b'a'; LONGEST_READABLE]),
            any::<u8>().prop_map(|byte| vec![byte]),
        ];
        prop::collection::vec(piece, 1..5).prop_map(|pieces| pieces.concat())
    }

    proptest! {
        #[test]
        fn on_windows_every_file_is_ordinary_and_belongs_to_one_lock(
            a in AWKWARD_ON_WINDOWS,
            b in AWKWARD_ON_WINDOWS,
        ) {
            let of_b = files_on_windows(&b);
            for file in files_on_windows(&a) {
                prop_assert_eq!(windows_name::flaw(&file), None, "{}", file);
                prop_assert!(file.len() <= 255);
                prop_assert!(a == b || !of_b.iter().any(|other| other.eq_ignore_ascii_case(&file)));
            }
        }

        #[test]
        fn different_names_have_different_files(a in similar_name(), b in similar_name()) {
            prop_assume!(a != b);
            let files = |name: &[u8]| {
                let name = file_name(name);
                let [lock, counter, next] = [name.lock(), name.counter(), name.next_counter()];
                let fence = [".fence", ".fence.new", ".fence.guard"];
                let [fence, new_fence, guard] = fence.map(|end| format!("{}{end}", name.stem));
                [lock, counter, next, fence, new_fence, guard].map(|file| file.to_lowercase())
            };
            let of_b = files(&b);
            prop_assert!(files(&a).iter().all(|file| !of_b.contains(file)));
        }

        /// A lock must not be able to take the hashed name of another.
        #[test]
        fn hashed_stem_used_as_a_name_is_another_lock(name in similar_name()) {
            let stem = file_name(&name).stem;
            if stem.as_bytes() != name {
                prop_assert_ne!(file_name(stem.as_bytes()).stem, stem);
            }
        }

        #[test]
        fn every_name_is_a_safe_file_name(name in prop::collection::vec(any::<u8>(), 1..2_000)) {
            let file = file_name(&name).next_counter();
            prop_assert!(file.len() <= 255);
            prop_assert!(file.bytes().all(|byte| is_plain(byte) || byte == b'~'), "{}", file);
            prop_assert!(!file.starts_with('.') );
        }
    }
}
