use core::fmt::Write as _;

use sha2::{Digest as _, Sha256};

use super::{Text, layout::mutex_number};

/// A node's path relative to the chroot. It has room for a lock's path, `/` and a child's name.
pub type NodePath = Text<{ 512 + 1 + 64 }>;

/// The path of a lock's container node, relative to the chroot.
///
/// Plain names are unchanged: the lock `jobs/nightly` is at `/jobs/nightly`, as with Curator or
/// kazoo. The full mapping is:
///
/// 1. The name is split at each `/`.
/// 2. `%` and what ZooKeeper rejects are percent-encoded in upper case: control, private-use and
///    special characters, those above `U+FFFF`, and invalid UTF-8.
/// 3. Reserved parts are escaped. An empty part becomes `%`, `.` and `..` become `%2E` and
///    `%2E%2E`, and a first part `zookeeper` becomes `%7Aookeeper`. A part that looks like a queue
///    entry has its last digit escaped.
/// 4. A path of more than 16 parts or 512 bytes becomes `/%sha256-` and the name's SHA-256 in
///    hexadecimal.
///
/// Different names get different paths, unless SHA-256 collides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockPath(Text<MAX_PATH_LEN>);

const MAX_PATH_LEN: usize = 512;
const MAX_DEPTH: usize = 16;

impl LockPath {
    /// Returns the path of the lock `name`.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        Self(escaped_path(name).unwrap_or_else(|| hashed(name)))
    }

    /// Returns the lock at `path`, or `None` if no lock has that path.
    #[must_use]
    pub fn parse(path: &str) -> Option<Self> {
        let mut parsed = Self(Text::EMPTY);
        parsed.0.write_str(path).ok()?;
        let mut name = [0; MAX_PATH_LEN];
        let mut len = 0_usize;
        for (slot, byte) in name.iter_mut().zip(parsed.name()) {
            *slot = byte;
            len = len.saturating_add(1);
        }

        // The path is a lock's only if encoding its name gives the same path.
        (parsed.is_hashed() || Self::of(name.get(..len)?) == parsed).then_some(parsed)
    }

    /// Returns the bytes of the lock's name. A hashed name cannot be recovered, so the node's name
    /// is returned instead.
    pub fn name(&self) -> impl Iterator<Item = u8> {
        let mut rest = self.0.as_bytes().get(1..).unwrap_or_default();
        let is_hashed = self.is_hashed();
        core::iter::from_fn(move || {
            // A lone `%` stands for an empty part.
            if let [b'%'] | [b'%', b'/', ..] = rest {
                rest = rest.get(1..)?;
            }
            let (&byte, after) = rest.split_first()?;
            rest = after;
            if byte != b'%' || is_hashed {
                return Some(byte);
            }
            let (digits, after) = rest.split_at_checked(2)?;
            rest = after;
            u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
        })
    }

    fn is_hashed(&self) -> bool {
        let is_hash =
            |hash: &str| hash.len() == 64 && hash.bytes().all(|it| it.is_ascii_hexdigit());
        self.0.strip_prefix("/%sha256-").is_some_and(is_hash)
    }

    /// Returns the path relative to the chroot. It starts with `/`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the path of the fence for a resource of this name. It cannot be mistaken for a lock
    /// or a queue entry.
    #[must_use]
    pub fn fence(&self) -> NodePath {
        Text::of(format_args!("{}/fence%", self.0))
    }

    /// Returns the path of the note that readers keep beside the [`fence`](Self::fence).
    #[must_use]
    pub fn read_note(&self) -> NodePath {
        Text::of(format_args!("{}/read%", self.0))
    }

    /// Returns the path of the [`leader`](super::leader)'s value. It is beside the lock's node, so
    /// it cannot be mistaken for a queue entry, and no lock has this path.
    #[must_use]
    pub fn leader(&self) -> NodePath {
        Text::of(format_args!("{}%leader", self.0))
    }
}

/// Returns the escaped path of `name`, or `None` if it is too long or too deep.
fn escaped_path(name: &[u8]) -> Option<Text<MAX_PATH_LEN>> {
    let mut path = Text::EMPTY;
    for (depth, part) in name.split(|&byte| byte == b'/').enumerate() {
        if depth == MAX_DEPTH {
            return None;
        }
        path.write_char('/').ok()?;
        match part {
            b"" => path.write_char('%').ok()?,
            b"." | b".." => part.iter().try_for_each(|&byte| escape(&mut path, byte)).ok()?,
            [b'z', rest @ ..] if depth == 0 && rest == b"ookeeper" => {
                escape(&mut path, b'z').ok()?;
                write_part(&mut path, rest).ok()?;
            }
            [rest @ .., last] if is_numbered(part) => {
                write_part(&mut path, rest).ok()?;
                escape(&mut path, *last).ok()?;
            }
            _ => write_part(&mut path, part).ok()?,
        }
    }
    Some(path)
}

/// Returns whether `part` could be mistaken for a queue entry.
fn is_numbered(part: &[u8]) -> bool {
    let tail = part.utf8_chunks().last().filter(|chunk| chunk.invalid().is_empty());
    tail.is_some_and(|tail| mutex_number(tail.valid()).is_some())
}

/// Appends `part`, and escapes the characters that are not allowed.
fn write_part(path: &mut Text<MAX_PATH_LEN>, part: &[u8]) -> core::fmt::Result {
    for chunk in part.utf8_chunks() {
        for character in chunk.valid().chars() {
            if is_allowed(character) {
                path.write_char(character)?;
            } else {
                let mut bytes = [0; 4];
                character
                    .encode_utf8(&mut bytes)
                    .bytes()
                    .try_for_each(|byte| escape(path, byte))?;
            }
        }
        chunk.invalid().iter().try_for_each(|&byte| escape(path, byte))?;
    }
    Ok(())
}

/// Returns whether `character` needs no escape: ZooKeeper accepts it in a path, and it is not `%`.
/// The server checks UTF-16 code units, so it rejects the surrogates of everything above `U+FFFF`.
///
/// See <https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkDataModel>.
const fn is_allowed(character: char) -> bool {
    !matches!(
        character,
        '%' | '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..
    )
}

fn escape(path: &mut Text<MAX_PATH_LEN>, byte: u8) -> core::fmt::Result {
    write!(path, "%{byte:02X}")
}

fn hashed(name: &[u8]) -> Text<MAX_PATH_LEN> {
    let mut path = Text::of(format_args!("/%sha256-"));
    let written = Sha256::digest(name).iter().try_for_each(|byte| write!(path, "{byte:02x}"));
    debug_assert!(written.is_ok(), "the hash fits");
    path
}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec, vec::Vec};
    use std::collections::HashMap;

    use super::*;

    fn path(name: &[u8]) -> String {
        String::from(LockPath::of(name).as_str())
    }

    #[test]
    fn paths_match_the_published_vectors() {
        let numbered = b"_c_00112233-4455-6677-8899-aabbccddeeff-lock-0000000007";
        for (name, expected) in [
            (&b"nightly"[..], "/nightly"),
            (b"jobs/nightly", "/jobs/nightly"),
            ("größe/日".as_bytes(), "/größe/日"),
            (b"with blank", "/with blank"),
            (b"100%", "/100%25"),
            (b"%25", "/%2525"),
            (b"/", "/%/%"),
            (b"/a", "/%/a"),
            (b"a//b/", "/a/%/b/%"),
            (b"../x/.", "/%2E%2E/x/%2E"),
            (b"...", "/..."),
            (b"zookeeper/config", "/%7Aookeeper/config"),
            (b"a/zookeeper", "/a/zookeeper"),
            (b"line\nbreak\x7f", "/line%0Abreak%7F"),
            (b"\xff\xfe", "/%FF%FE"),
            ("a\u{85}b".as_bytes(), "/a%C2%85b"),
            ("🔒".as_bytes(), "/%F0%9F%94%92"),
            (
                "\u{e000}\u{f8ff}\u{fff0}\u{ffff}".as_bytes(),
                "/%EE%80%80%EF%A3%BF%EF%BF%B0%EF%BF%BF",
            ),
            (numbered, "/_c_00112233-4455-6677-8899-aabbccddeeff-lock-000000000%37"),
            (b"\xff-lock-0000000007", "/%FF-lock-000000000%37"),
            (b"1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16", "/1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16"),
            (
                b"1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/17",
                "/%sha256-ba53684124c02e2489a3737e46d7b57b4266f086d80ad4bc4181149592d29ef8",
            ),
        ] {
            assert_eq!(path(name), expected);
        }
    }

    #[test]
    fn name_is_recovered_from_its_path() {
        for name in
            [&b"jobs/nightly"[..], b"/a//%/", b"../\xff%25", b"zookeeper", b"x-lock-0000000007"]
        {
            assert!(LockPath::parse(&path(name)).unwrap().name().eq(name.iter().copied()));
        }
        let hashed = path(&[b'x'; 600]);
        assert!(LockPath::parse(&hashed).unwrap().name().eq(hashed.bytes().skip(1)));
        for other in
            ["/zookeeper", "/a/fence%", "/a/read%", "/a%leader", "/a/x-lock-0000000007", "/%61"]
        {
            assert_eq!(LockPath::parse(other), None, "{other}");
        }
    }

    #[test]
    fn long_names_are_hashed() {
        let fits = vec![b'x'; 511];
        assert_eq!(path(&fits).len(), 512);
        let longer = vec![b'x'; 512];
        assert_eq!(
            path(&longer),
            "/%sha256-64164443bb63e338ef1cfdb12a57117cd1212270cc935a798f6e8a665cdf4659"
        );
        assert!(path(&[0xff; 4096]).starts_with("/%sha256-"));
    }

    /// Checks all names of up to five bytes from an alphabet of special cases.
    #[test]
    fn no_two_names_share_a_path() {
        let alphabet = [b'a', b'/', b'.', b'%', b'2', b'E', 0, 0xff, 0xc3, 0xa9];
        let mut names: Vec<Vec<u8>> = vec![vec![]];
        let mut seen = HashMap::new();
        for _ in 0..5 {
            names = names
                .iter()
                .flat_map(|name| alphabet.map(|byte| [name.as_slice(), &[byte]].concat()))
                .collect();
            for name in &names {
                if let Some(other) = seen.insert(path(name), name.clone()) {
                    panic!("{} and {}", name.escape_ascii(), other.escape_ascii());
                }
            }
        }
    }

    /// Applies the server's rules (`PathUtils.validatePath`).
    #[test]
    fn every_path_is_valid() {
        let mut names: Vec<Vec<u8>> = (0..=u8::MAX).map(|byte| vec![byte, b'/', byte]).collect();
        names.extend(
            (0..=0x2_ffff).filter_map(char::from_u32).map(|c| String::from(c).into_bytes()),
        );
        for name in names {
            let path = path(&name);
            let legal = path
                .encode_utf16()
                .all(|unit| !matches!(unit, 0..=0x1f | 0x7f..=0x9f | 0xd800..=0xf8ff | 0xfff0..));
            assert!(legal && path.starts_with('/'), "{path:?}");
            assert!(path[1..].split('/').all(|part| !matches!(part, "" | "." | "..")), "{path:?}");
        }
    }
}
