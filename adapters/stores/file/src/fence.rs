//! Fenced writes to a file that is replaced by rename.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write},
    path::{Path, PathBuf},
    process,
    sync::atomic::{AtomicU64, Ordering},
};

use tenure_core::{Fence, ReadNote, ReadToken, SharedFence, Token};
use tenure_store::{ConnectError, FenceError, StoreError};

use crate::{
    counter::{decode, encode, read_short},
    failure::{Failure, Operation, attempt},
    folder::Folder,
    guard::Guard,
    medium::Medium,
    open_mode::OpenMode,
    platform, windows_name,
};

/// A fence for a file that is replaced by rename. Once a newer holder has installed its token, no
/// older holder can replace the file.
///
/// For `orders.json`, the highest token is kept in `orders.json.fence`. A writer locks
/// `orders.json.fence.guard` while it checks the token and renames, but not while the caller writes
/// the content. The operating system releases that lock if the process is killed. A process that is
/// *stopped* while it holds the lock blocks the other writers, and so does a damaged fence.
///
/// A crash leaves the old version, possibly with a raised fence and a file
/// `orders.json.TOKEN-….new`, which the next holder removes.
///
/// Readers that hold a shared lock leave a note in `orders.json.fence.read`.
///
/// Every writer of the file must use the fence. All methods block.
#[derive(Clone, Debug)]
pub struct FileFence {
    folder: PathBuf,
    file: String,
}

impl FileFence {
    /// Returns the fence of the file at `path`, which need not exist. A write replaces a symbolic
    /// link at `path` instead of following it.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if `path` has no file name in UTF-8, or on Windows names a device,
    /// a stream or an 8.3 alias, or ends with a dot or a space.
    /// [`ConnectError::Unreachable`] if its folder cannot be opened, and
    /// [`ConnectError::Unsafe`] if the folder is on a network file system.
    pub fn beside(path: impl AsRef<Path>) -> Result<Self, ConnectError> {
        let path = path.as_ref();
        let Some(file) = path.file_name().and_then(|name| name.to_str()) else {
            let text = format!("{} is not the path of a file with a UTF-8 name", path.display());
            return Err(ConnectError::Invalid(text));
        };
        if cfg!(windows)
            && let Some(flaw) = windows_name::flaw(file)
        {
            let text = format!("the name of {} {flaw}: use another name", path.display());
            return Err(ConnectError::Invalid(text));
        }

        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        let parent = parent.unwrap_or_else(|| Path::new("."));
        let unreachable = |failure: Failure| ConnectError::Unreachable(failure.into());
        let folder =
            attempt(Operation::Open, parent, || parent.canonicalize()).map_err(unreachable)?;

        let medium = Folder::open(&folder).and_then(|folder| folder.medium());
        if let Medium::Network(kind) = medium.map_err(unreachable)? {
            return Err(ConnectError::Unsafe(format!(
                "{} is on {kind}, where locks may be kept to one machine or forgotten: fence a file on a \
                 local disk",
                path.display()
            )));
        }
        Ok(Self { folder, file: file.to_owned() })
    }

    /// Returns the fence of `file` in the store's own folder, which has already been checked.
    pub(crate) const fn in_folder(folder: PathBuf, file: String) -> Self {
        Self { folder, file }
    }

    /// Durably raises the fence to `token`, so that writes with a lower token are refused. A read
    /// after this call sees every write that was accepted. Any caller that may do this can lock out
    /// all others.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the fence has seen a higher token: the caller has lost the lock.
    /// After [`FenceError::Store`], the token may or may not be installed.
    pub fn install(&self, token: Token) -> Result<(), FenceError> {
        let folder = Folder::open(&self.folder)?;
        self.lock(&folder)?.raise(token)
    }

    /// Calls `write` to fill a new version of the file, then checks `token` and replaces the file
    /// in one atomic, durable step.
    ///
    /// The file keeps its mode, group and owner as far as this process may set them. If the group
    /// cannot be kept, the new group gets the permissions of other users. A new file has mode 0600.
    /// On Windows, the file keeps its access control list, and a new file inherits the folder's.
    /// The owner is not kept there, and a write fails while another program has the file open
    /// without `FILE_SHARE_DELETE`, as Python's `open` does.
    ///
    /// # Errors
    ///
    /// After [`FenceError::Stale`] the file is unchanged. After [`FenceError::Store`] it is
    /// unchanged too, unless the error's outcome is unknown: then the new version may be in place,
    /// and may not survive a crash.
    pub fn write(
        &self,
        token: Token,
        write: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> Result<(), FenceError> {
        let folder = Folder::open(&self.folder)?;
        let version = Version::begin(&folder, &self.file, token)?;
        version.fill(write)?;
        let locked = self.lock(&folder)?;
        locked.raise(token)?;
        // The failure may come after the rename, so the new version may be in place.
        version.publish().map_err(|failure| {
            StoreError::from(failure).with_failure(tenure_core::Failure::Unknown).into()
        })
    }

    /// Durably installs a reader's token, so that earlier writers are refused. Call it once, before
    /// the first [`read`](Self::read).
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the fence has seen a later writer: the caller has lost the lock.
    /// After [`FenceError::Store`], the token may or may not be installed.
    pub fn install_read(&self, token: ReadToken) -> Result<(), FenceError> {
        let folder = Folder::open(&self.folder)?;
        self.lock(&folder)?.install_read(token)
    }

    /// Checks a reader's token and opens the file in one atomic step. Returns `None` if the file does
    /// not exist. Later writes replace the file, so they do not change what was opened.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the fence has seen a later writer, and [`FenceError::Store`] if the
    /// fence or the file cannot be read.
    pub fn read(&self, token: ReadToken) -> Result<Option<File>, FenceError> {
        let folder = Folder::open(&self.folder)?;
        let locked = self.lock(&folder)?;
        locked.shared_fence()?.admit_read(token)?;
        Ok(folder.open_existing(&self.file, OpenMode::Read)?)
    }

    /// Checks a reader's token, for a resource that has no file.
    pub(crate) fn admit_read(&self, token: ReadToken) -> Result<(), FenceError> {
        let folder = Folder::open(&self.folder)?;
        Ok(self.lock(&folder)?.shared_fence()?.admit_read(token)?)
    }

    /// Durably sets the fence to `new` if its token is `expected`, and returns whether it was.
    pub(crate) fn reset(&self, expected: Token, new: Token) -> Result<bool, Failure> {
        let folder = Folder::open(&self.folder)?;
        let locked = self.lock(&folder)?;
        if locked.highest()? != Some(expected) {
            return Ok(false);
        }
        locked.replace("fence", &encode(new)).map(|()| true)
    }

    /// Waits for the fence's guard.
    fn lock<'a>(&'a self, folder: &'a Folder) -> Result<LockedFence<'a>, Failure> {
        let _guard = Guard::lock(folder, &format!("{}.fence.guard", self.file))?;
        Ok(LockedFence { folder, file: &self.file, _guard })
    }
}

/// Access to a fence's files while its guard is held.
struct LockedFence<'a> {
    folder: &'a Folder,
    file: &'a str,
    _guard: Guard,
}

impl LockedFence<'_> {
    fn raise(&self, token: Token) -> Result<(), FenceError> {
        let highest = self.highest()?;
        highest.map_or_else(Fence::new, Fence::restored).install(token)?;
        if highest != Some(token) {
            self.replace("fence", &encode(token))?;
            remove_abandoned(self.folder, self.file, token);
        }
        Ok(())
    }

    /// Writes the note before the fence. After a crash in between, the note does not apply, which
    /// only makes the fence stricter.
    fn install_read(&self, token: ReadToken) -> Result<(), FenceError> {
        let before = self.shared_fence()?;
        let mut fence = before;
        fence.install_read(token)?;
        if fence == before {
            return Ok(());
        }
        let Some(ReadNote { at, written }) = fence.note() else { return Ok(()) };

        self.replace("fence.read", &(encode(at) + &written.map(encode).unwrap_or_default()))?;
        Ok(self.replace("fence", &encode(at))?)
    }

    /// Reads the fence with its note. A damaged note is ignored, which only makes it stricter.
    fn shared_fence(&self) -> Result<SharedFence, Failure> {
        const LIMIT: u64 = 64;
        let name = format!("{}.fence.read", self.file);
        let mut bytes = Vec::new();
        if let Some(file) = self.folder.open_existing(&name, OpenMode::Read)? {
            let path = self.folder.path_of(&name);
            attempt(Operation::Read, &path, || file.take(LIMIT).read_to_end(&mut bytes))?;
        }
        let lines = bytes.split_inclusive(|&byte| byte == b'\n');
        let note = match lines.map(decode).collect::<Option<Vec<_>>>().as_deref() {
            Some(&[at]) => Some(ReadNote { at, written: None }),
            Some(&[at, written]) => Some(ReadNote { at, written: Some(written) }),
            Some(_) | None => None,
        };
        Ok(SharedFence::restored(self.highest()?, note))
    }

    fn highest(&self) -> Result<Option<Token>, Failure> {
        let name = format!("{}.fence", self.file);
        let path = self.folder.path_of(&name);
        let Some(file) = self.folder.open_existing(&name, OpenMode::Read)? else {
            return Ok(None);
        };
        let bytes = read_short(file, &path)?;
        decode(&bytes).map(Some).ok_or_else(|| {
            let path = path.display();
            Failure::needs_repair(format!(
                "the fence {path} holds no token but \"{}\"; find the highest token that was ever \
                 installed there and run: echo TOKEN > {path}",
                bytes.escape_ascii()
            ))
        })
    }

    /// Durably replaces the fence's file with this extension.
    fn replace(&self, extension: &str, text: &str) -> Result<(), Failure> {
        let new = format!("{}.fence.new", self.file);
        let old = format!("{}.{extension}", self.file);
        let path = self.folder.path_of(&new);
        let mut file = self.folder.open_file(&new, OpenMode::Truncate)?;
        keep_access(self.folder, &format!("{}.fence", self.file), &file, &path)?;
        attempt(Operation::Write, &path, || file.write_all(text.as_bytes()))?;
        attempt(Operation::Sync, &path, || file.sync_all())?;
        self.folder.replace(&file, &new, &old)
    }
}

/// A new version of the file that is not published yet. Dropping it removes its temporary file.
struct Version<'a> {
    folder: &'a Folder,
    name: String,
    path: PathBuf,
    /// The name of the file that it will replace.
    target: &'a str,
    file: File,
}

impl<'a> Version<'a> {
    fn begin(folder: &'a Folder, target: &'a str, token: Token) -> Result<Self, Failure> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        // The name includes the token, so that the next holder can tell that it was abandoned.
        let name = format!("{target}.{token}-{}-{number}.new", process::id());
        let path = folder.path_of(&name);
        let file = folder.open_file(&name, OpenMode::Truncate)?;
        Ok(Self { folder, name, path, target, file })
    }

    fn fill(&self, write: impl FnOnce(&mut File) -> io::Result<()>) -> Result<(), StoreError> {
        keep_access(self.folder, self.target, &self.file, &self.path)?;
        let mut file = attempt(Operation::Open, &self.path, || self.file.try_clone())?;
        write(&mut file).map_err(StoreError::refused_for_now)?;
        Ok(attempt(Operation::Sync, &self.path, || file.sync_all())?)
    }

    fn publish(self) -> Result<(), Failure> {
        self.folder.replace(&self.file, &self.name, self.target)
    }
}

impl Drop for Version<'_> {
    fn drop(&mut self) {
        // After `publish`, no file has this name, so this does nothing.
        let _ = fs::remove_file(&self.path);
    }
}

/// Gives `file`, which is at `path`, the permissions of the file that it will replace.
fn keep_access(folder: &Folder, replaced: &str, file: &File, path: &Path) -> Result<(), Failure> {
    attempt(Operation::Write, path, || platform::keep_access(&folder.path_of(replaced), file, path))
}

/// Removes the unpublished versions of tokens below `token`, which can no longer be published.
fn remove_abandoned(folder: &Folder, target: &str, token: Token) {
    let Ok(entries) = fs::read_dir(folder.path_of("")) else { return };
    for entry in entries.flatten() {
        let name = entry.file_name();
        let writer_token: Option<u64> = name.to_str().and_then(|name| {
            let rest = name.strip_prefix(target)?.strip_prefix('.')?.strip_suffix(".new")?;
            rest.split_once('-')?.0.parse().ok()
        });
        if writer_token.is_some_and(|writer_token| writer_token < token.get()) {
            // A file that cannot be removed does no harm.
            let _ = fs::remove_file(entry.path());
        }
    }
}
