//! Opens a store's folder only to ask about its locks. The folder may be missing, and root may ask
//! about the folder of any user.

use std::{
    ffi::OsStr,
    fs::File,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::ffi::OsStrExt as _,
    },
    path::Path,
};

use rustix::{
    fs::{AtFlags, CWD, FileType, Mode, OFlags, openat, readlinkat, statat},
    io::Errno,
    process::geteuid,
};

use crate::{
    failure::{Doing, Failure, attempt},
    folder::Folder,
};

/// The most symbolic links in one path, as on Linux.
const MAX_LINKS: u32 = 40;

const FLAGS: OFlags =
    OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// Opens the folder at the absolute `path`, or returns `None` if there is none.
pub(crate) fn open(path: &Path) -> Result<Option<Folder>, Failure> {
    let is_root = geteuid().is_root();
    let opened = attempt(Doing::Open, path, || {
        let opened = match (path.parent(), path.file_name()) {
            (Some(above), Some(name)) if is_root => {
                walk(CWD, above, &mut 0).and_then(|above| openat(above, name, FLAGS, Mode::empty()))
            }
            _ if is_root => walk(CWD, path, &mut 0),
            _ => openat(CWD, path, FLAGS, Mode::empty()),
        };
        match opened {
            Err(Errno::NOENT) => Ok(None),
            opened => opened.map(Some),
        }
    });
    let fd = match opened {
        Ok(Some(fd)) => fd,
        Ok(None) => return Ok(None),
        // Root reaches a folder of its own by any path on which it could also lock there.
        Err(refusal) if is_root => return Folder::open_fit(path).map(Some).map_err(|_| refusal),
        Err(failure) => return Err(failure),
    };
    let folder = Folder::from_open(path, File::from(fd));
    let unfit = if is_root { folder.writable_by_others()? } else { folder.unfit()? };
    unfit.map_or(Ok(Some(folder)), |why| Err(Failure::unsafe_folder(why)))
}

/// Opens the folder at `path`, following only the symbolic links that belong to root.
fn walk(start: BorrowedFd<'_>, path: &Path, links: &mut u32) -> Result<OwnedFd, Errno> {
    let mut folder = None::<OwnedFd>;
    for name in path {
        let above = folder.as_ref().map_or(start, AsFd::as_fd);
        let stat = statat(above, name, AtFlags::SYMLINK_NOFOLLOW)?;
        folder = Some(if FileType::from_raw_mode(stat.st_mode) == FileType::Symlink {
            *links += 1;
            // The owner of the folder could replace root's link between two calls.
            if stat.st_uid != 0
                || statat(above, ".", AtFlags::empty())?.st_uid != 0
                || *links > MAX_LINKS
            {
                return Err(Errno::LOOP);
            }
            let target = readlinkat(above, name, Vec::new())?;
            walk(above, Path::new(OsStr::from_bytes(target.as_bytes())), links)?
        } else {
            openat(above, name, FLAGS, Mode::empty())?
        });
    }
    folder.ok_or(Errno::NOENT)
}
