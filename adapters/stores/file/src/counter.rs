//! The durable counters from which fencing tokens are drawn.
//!
//! Each lock has a counter file with its last token. Pruning removes the files of free locks, and
//! first saves their highest token as the *floor*. Every new token in the folder is above the
//! floor, so a pruned lock's tokens never start again at 1.

use std::{
    fs::File,
    io::{Read, Write},
    path::Path,
};

use tenure_core::Token;
use tenure_store::LockName;

use crate::{
    failure::{Failure, Operation, attempt},
    file_name::{FileName, temporary},
    folder::Folder,
    guard::Guard,
    lock_file::{LastGrant, LockFile},
    open_mode::OpenMode,
};

/// The file that holds the floor. No lock's file has this suffix, so it cannot collide with one.
const FLOOR: &str = "tokens.floor";

/// On Windows, this file is locked while the floor is replaced. NTFS can report a file as missing
/// during that rename, and a missing floor would let the tokens of a pruned lock start again.
const FLOOR_RENAME: &str = "tokens.floor.rename";

/// Returns the next fencing token, after it has been synced to disk: a token is handed out only
/// once it is durable (S15). The caller must hold the lock.
///
/// The token is above the floor, and above `seen`, the highest token that this process knows of.
/// `last` is the lock file's record, against which the counter is checked for damage.
pub(crate) fn next(
    folder: &Folder,
    name: &FileName,
    last: &LastGrant,
    seen: Option<Token>,
) -> Result<Token, Failure> {
    let path = folder.path_of(&name.counter());
    let floor = floor(folder)?;
    let value = match (current(folder, name)?, last) {
        (None, LastGrant::Never) => 0,
        // A pruner was interrupted after it had removed the counter.
        (None, LastGrant::Known(record)) if floor.is_some_and(|floor| record.token <= floor) => 0,
        (None, LastGrant::Unreadable) => {
            return Err(Failure::needs_repair(format!(
                "{} has content that Tenure did not write, and no token counter; it may be another \
                 program's file: give the lock another name, or use another folder",
                folder.path_of(&name.lock()).display()
            )));
        }
        (None, LastGrant::Known(_)) => {
            return Err(broken(&path, "is missing", last));
        }
        (Some(current), LastGrant::Known(record)) if current < record.token => {
            return Err(broken(&path, &format!("says {current}"), last));
        }
        (Some(current), _) => current.get(),
    };

    let highest_elsewhere = seen.max(floor).map_or(0, Token::get);
    let Some(token) = Token::new(value.max(highest_elsewhere) + 1) else {
        return Err(Failure::needs_repair(format!(
            "{} has reached the highest token there is; use a lock of another name",
            path.display()
        )));
    };
    write(folder, &name.counter(), token)?;
    Ok(token)
}

/// Raises a missing or lower counter to `token`, unless another holder has the lock.
pub(crate) fn restore(folder: &Folder, lock: &LockName, token: Token) -> Result<(), Failure> {
    let name = FileName::of(lock);
    let is_behind = || -> Result<bool, Failure> {
        Ok(current(folder, &name)?.is_none_or(|current| current < token))
    };
    if !is_behind()? {
        return Ok(());
    }
    let file = LockFile::open(folder, &name)?;
    if !file.try_lock()? {
        return Ok(());
    }
    // A pruner may have removed the file before it was locked. Locking it then excludes nobody.
    let written = file.is_in_force().and_then(|in_force| {
        if in_force && is_behind()? { write(folder, &name.counter(), token) } else { Ok(()) }
    });
    file.unlock().and(written)
}

/// Returns the value of the lock's counter, or `None` if it has none.
pub(crate) fn current(folder: &Folder, name: &FileName) -> Result<Option<Token>, Failure> {
    read(folder, &name.counter(), "this lock")
}

/// Returns the floor, or `None` if the folder was never pruned.
pub(crate) fn floor(folder: &Folder) -> Result<Option<Token>, Failure> {
    let read = || read(folder, FLOOR, "any lock in this folder");
    match read()? {
        None if cfg!(windows) && folder.open_existing(FLOOR_RENAME, OpenMode::Read)?.is_some() => {
            let _guard = Guard::lock(folder, FLOOR_RENAME)?;
            read()
        }
        floor => Ok(floor),
    }
}

/// Sets the floor durably. The caller must exclude other pruners.
pub(crate) fn set_floor(folder: &Folder, floor: Token) -> Result<(), Failure> {
    let _guard = if cfg!(windows) { Some(Guard::lock(folder, FLOOR_RENAME)?) } else { None };
    write(folder, FLOOR, floor)
}

/// Reads a counter. `subject` says in an error message whose tokens the file counts.
fn read(folder: &Folder, file_name: &str, subject: &str) -> Result<Option<Token>, Failure> {
    let Some(file) = folder.open_existing(file_name, OpenMode::Read)? else { return Ok(None) };
    let path = &folder.path_of(file_name);
    let bytes = read_short(file, path)?;
    match decode(&bytes) {
        Some(token) => Ok(Some(token)),
        None => {
            // The content is not shown, because another program's `NAME.token` may be a secret.
            Err(Failure::needs_repair(format!(
                "{0} holds no token; if it is another program's file, give the lock another name or \
                 use another folder; only if it is a damaged counter, find the highest token that \
                 was ever granted for {subject} and run: echo TOKEN > {0}",
                path.display()
            )))
        }
    }
}

fn write(folder: &Folder, file_name: &str, token: Token) -> Result<(), Failure> {
    let new = temporary(file_name);
    let path = folder.path_of(&new);
    let mut file = folder.open_file(&new, OpenMode::Truncate)?;
    attempt(Operation::Write, &path, || file.write_all(encode(token).as_bytes()))?;
    attempt(Operation::Sync, &path, || file.sync_all())?;
    folder.replace(&file, &new, file_name)
}

/// Reads up to `MAX_LEN` bytes of a counter's file.
pub(crate) fn read_short(file: File, path: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    attempt(Operation::Read, path, || file.take(MAX_LEN).read_to_end(&mut bytes))?;
    Ok(bytes)
}

/// Longer than any valid counter, so that an overlong file fails to decode.
const MAX_LEN: u64 = 32;

/// Encodes a token as decimal digits and a newline. The newline shows that it was not truncated.
pub(crate) fn encode(token: Token) -> String {
    format!("{token}\n")
}

pub(crate) fn decode(bytes: &[u8]) -> Option<Token> {
    let digits = bytes.strip_suffix(b"\n")?;
    // On Windows, a repair with `echo TOKEN > FILE` writes a space and CRLF.
    #[cfg(windows)]
    let digits = digits.strip_suffix(b"\r").map_or(digits, <[u8]>::trim_ascii_end);
    // `parse` would accept a sign.
    if !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    Token::new(std::str::from_utf8(digits).ok()?.parse().ok()?)
}

fn broken(path: &Path, found: &str, last: &LastGrant) -> Failure {
    let path = path.display();
    let known = match last {
        LastGrant::Known(record) => format!(" (at least {})", record.token),
        LastGrant::Never | LastGrant::Unreadable => String::new(),
    };
    Failure::needs_repair(format!(
        "the token counter {path} {found}, and a token must never be granted twice; find the highest \
         token that was ever granted for this lock{known} and run: echo TOKEN > {path}"
    ))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn malformed_counters_are_rejected() {
        for bad in [
            &b""[..],
            b"\n",
            b"7",
            b"0\n",
            b"+7\n",
            b"-7\n",
            b" 7\n",
            b"7\n\n",
            b"0x7\n",
            b"\0\0\0\0",
            b"9223372036854775808\n",
            b"99999999999999999999999\n",
        ] {
            assert_eq!(decode(bad), None, "{}", bad.escape_ascii());
        }
        assert_eq!(decode(b"9223372036854775807\n"), Some(Token::MAX));
        for echoed in [&b"7\r\n"[..], b"7 \r\n"] {
            assert_eq!(decode(echoed).map(Token::get), cfg!(windows).then_some(7));
        }
    }

    #[test]
    #[cfg(windows)]
    fn a_floor_that_is_being_replaced_is_not_taken_for_missing() {
        use std::{fs, thread, time::Duration};

        let temp = crate::test_folder::new();
        let folder = Folder::open(temp.path()).unwrap();
        set_floor(&folder, Token::MAX).unwrap();
        assert!(temp.path().join(FLOOR_RENAME).exists());

        let (path, aside) = (temp.path().join(FLOOR), temp.path().join("aside"));
        let pruner = Guard::lock(&folder, FLOOR_RENAME).unwrap();
        fs::rename(&path, &aside).unwrap();
        let found = thread::scope(|scope| {
            let reader = scope.spawn(|| floor(&folder).unwrap());
            thread::sleep(Duration::from_millis(300));
            fs::rename(&aside, &path).unwrap();
            drop(pruner);
            reader.join().unwrap()
        });
        assert_eq!(found, Some(Token::MAX));
    }

    proptest! {
        #[test]
        fn truncated_counter_is_rejected(value in 1..=Token::MAX.get(), cut in 0_usize..20) {
            let text = encode(Token::new(value).unwrap());
            prop_assert_eq!(decode(text.as_bytes()).map(Token::get), Some(value));
            prop_assert!(text.len() < usize::try_from(MAX_LEN).unwrap());
            prop_assume!(cut < text.len());
            prop_assert_eq!(decode(&text.as_bytes()[..cut]), None);
        }
    }
}
