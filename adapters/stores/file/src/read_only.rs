//! Opens a store's folder only to ask about its locks. The folder may be missing, and root may ask
//! about the folder of any user.

use std::path::Path;

use crate::{
    failure::{Failure, Operation, attempt},
    folder::{Folder, if_present},
    platform::{self, Directory},
};

/// Opens the folder at the absolute `path`, or returns `None` if there is none.
pub(crate) fn open(path: &Path) -> Result<Option<Folder>, Failure> {
    let is_root = platform::is_root();
    let directory = match attempt(Operation::Open, path, || {
        if_present(Directory::open_to_read(path))
    }) {
        Ok(Some(directory)) => directory,
        Ok(None) => return Ok(None),
        // As root, `open_to_read` refuses other users' symbolic links. If the folder is root's own,
        // accept any path through which root could also take a lock there.
        Err(refusal) if is_root => return Folder::open_fit(path).map(Some).map_err(|_| refusal),
        Err(failure) => return Err(failure),
    };
    let folder = Folder::from_open(path, directory);
    let unfit = if is_root { folder.writable_by_others()? } else { folder.unfit()? };
    unfit.map_or(Ok(Some(folder)), |why| Err(Failure::unsafe_folder(why)))
}
