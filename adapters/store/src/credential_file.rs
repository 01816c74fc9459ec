use std::{
    collections::BTreeMap,
    env, fmt,
    fs::{self, File, Metadata},
    io::{self, Read as _},
    path::{self, Path, PathBuf},
    sync::{Mutex, OnceLock, PoisonError},
};

/// The most bytes that are read, in case the file is an endless device.
const MAX_LEN: u64 = 16 << 20;

/// What each pipe has delivered, by device and inode. A retry of `connect`, and a forked child, parse
/// the address again, and would find the pipe empty or wait for it forever.
static DRAINED: Mutex<BTreeMap<(u64, u64), Vec<u8>>> = Mutex::new(BTreeMap::new());

/// A file with a password, key or certificate, which can be read repeatedly.
///
/// A relative path stays relative to the working directory at the time of [`new`](Self::new). A pipe
/// or a descriptor (`/dev/stdin`, `/dev/fd/3`) is read only once, and then yields the same contents.
#[derive(Clone)]
pub struct CredentialFile {
    path: PathBuf,
    /// The contents of a file that can be read only once, after that read.
    only_contents: OnceLock<Vec<u8>>,
}

impl CredentialFile {
    /// Names the file, without opening it. A leading `~` is the home folder.
    pub fn new(path: impl AsRef<Path>) -> Self {
        let path = expand_home(path);
        let path = path::absolute(&path).unwrap_or(path);
        Self { path, only_contents: OnceLock::new() }
    }

    /// Returns the file's contents.
    ///
    /// # Errors
    ///
    /// The operating system's error, which does not repeat the path.
    pub fn read(&self) -> io::Result<Vec<u8>> {
        if let Some(contents) = self.only_contents.get() {
            return Ok(contents.clone());
        }

        let metadata = fs::metadata(&self.path)?;
        let pipe = pipe_id(&metadata);
        let drained = || DRAINED.lock().unwrap_or_else(PoisonError::into_inner);
        let mut contents = pipe.and_then(|id| drained().get(&id).cloned()).unwrap_or_default();
        if contents.is_empty() {
            File::open(&self.path)?.take(MAX_LEN).read_to_end(&mut contents)?;
            if let Some(id) = pipe {
                drained().insert(id, contents.clone());
            }
        }

        if !metadata.is_file() || self.is_descriptor() {
            self.only_contents.get_or_init(|| contents.clone());
        }
        Ok(contents)
    }

    pub(crate) fn exists(&self) -> bool {
        self.path.exists()
    }

    /// Returns whether the path names a file descriptor. The program may close that, and its number
    /// then leads to an unrelated file.
    fn is_descriptor(&self) -> bool {
        let path = &self.path;
        let is_system_path = path.starts_with("/dev") || path.starts_with("/proc");
        let is_in_fd_folder = path.parent().is_some_and(|folder| folder.ends_with("fd"));
        path.starts_with("/dev/stdin") || (is_system_path && is_in_fd_folder)
    }
}

/// Replaces a leading `~` by the home folder, which no shell does inside an address.
#[doc(hidden)]
pub fn expand_home(path: impl AsRef<Path>) -> PathBuf {
    let in_home =
        path.as_ref().strip_prefix("~").ok().and_then(|rest| Some(env::home_dir()?.join(rest)));
    in_home.unwrap_or_else(|| path.as_ref().to_owned())
}

#[cfg(unix)]
fn pipe_id(metadata: &Metadata) -> Option<(u64, u64)> {
    use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};

    metadata.file_type().is_fifo().then(|| (metadata.dev(), metadata.ino()))
}

#[cfg(not(unix))]
const fn pipe_id(_: &Metadata) -> Option<(u64, u64)> {
    None
}

/// Hides the path, which may be a secret pasted in its place.
impl fmt::Debug for CredentialFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CredentialFile(..)")
    }
}
