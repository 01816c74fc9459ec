//! Tells which kind of drive a folder is on.

use std::{
    io,
    path::{Component, Path, Prefix},
};

use windows_sys::Win32::{
    Storage::FileSystem::GetDriveTypeW,
    System::WindowsProgramming::{DRIVE_RAMDISK, DRIVE_REMOTE},
};

use super::directory::Directory;
use crate::medium::Medium;

const NETWORK: Medium = Medium::Network("a network drive");

pub(crate) fn medium(folder: &Directory) -> io::Result<Medium> {
    medium_at(&folder.path)
}

pub(crate) fn medium_at(folder: &Path) -> io::Result<Medium> {
    // This resolves links and mapped drives.
    Ok(of_canonical(&folder.canonicalize()?))
}

fn of_canonical(path: &Path) -> Medium {
    let Some(Component::Prefix(prefix)) = path.components().next() else { return Medium::Local };
    match prefix.kind() {
        Prefix::UNC(..) | Prefix::VerbatimUNC(..) => NETWORK,
        Prefix::Disk(letter) | Prefix::VerbatimDisk(letter) => {
            let root = [letter, b':', b'\\', 0].map(u16::from);
            // SAFETY: the text ends with a NUL.
            match unsafe { GetDriveTypeW(root.as_ptr()) } {
                DRIVE_REMOTE => NETWORK,
                DRIVE_RAMDISK => Medium::Memory,
                _ => Medium::Local,
            }
        }
        Prefix::Verbatim(_) | Prefix::DeviceNS(_) => Medium::Local,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_told_from_a_disk() {
        assert_eq!(of_canonical(Path::new(r"\\?\UNC\server\share\locks")), NETWORK);
        assert_eq!(medium_at(&std::env::temp_dir()).unwrap(), Medium::Local);
    }
}
