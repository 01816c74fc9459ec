//! Detects which kind of file system a folder is on.

use std::{io, path::Path};

use rustix::fs::{StatFs, fstatfs, statfs};

use super::directory::Directory;
use crate::medium::Medium;

pub(crate) fn medium(folder: &Directory) -> io::Result<Medium> {
    Ok(of(&fstatfs(&folder.0)?))
}

pub(crate) fn medium_at(folder: &Path) -> io::Result<Medium> {
    Ok(of(&statfs(folder)?))
}

#[cfg(any(target_os = "linux", target_os = "android"))]
fn of(stat: &StatFs) -> Medium {
    // The type's width and sign differ between architectures; the numbers have 32 bits.
    of_magic(stat.f_type as u32)
}

#[cfg(target_vendor = "apple")]
fn of(stat: &StatFs) -> Medium {
    const MNT_LOCAL: u32 = 0x1000;
    if stat.f_flags & MNT_LOCAL == 0 {
        Medium::Network("a network file system")
    } else {
        Medium::Local
    }
}

/// On other systems, the kind cannot be detected.
#[cfg(not(any(target_os = "linux", target_os = "android", target_vendor = "apple")))]
fn of(_: &StatFs) -> Medium {
    Medium::Local
}

/// Classifies a magic number from Linux's `statfs(2)` and `include/uapi/linux/magic.h`. Those of
/// file systems outside the kernel are also in coreutils' `src/stat.c`.
#[cfg(any(target_os = "linux", target_os = "android"))]
const fn of_magic(magic: u32) -> Medium {
    match magic {
        // tmpfs and ramfs.
        0x0102_1994 | 0x8584_58f6 => Medium::Memory,
        0x0000_6969 => Medium::Network("NFS"),
        0x0000_517b | 0xff53_4d42 | 0xfe53_4d42 => Medium::Network("SMB"),
        // Some FUSE file systems are local, but the kernel cannot tell which.
        0x6573_5546 => Medium::Network("FUSE"),
        0x0102_1997 => Medium::Network("9P"),
        0x00c3_6400 => Medium::Network("Ceph"),
        0x5346_414f | 0x6b41_4653 => Medium::Network("AFS"),
        0x7375_7245 => Medium::Network("Coda"),
        0x0000_564c => Medium::Network("NCP"),
        0x0bd0_0bd0 => Medium::Network("Lustre"),
        0x4750_4653 => Medium::Network("GPFS"),
        0x0116_1970 => Medium::Network("GFS2"),
        0x7461_636f => Medium::Network("OCFS2"),
        0x1983_0326 => Medium::Network("BeeGFS"),
        0x2003_0528 => Medium::Network("OrangeFS"),
        0x1803_1977 => Medium::Network("WekaFS"),
        0xaad7_aaea => Medium::Network("PanFS"),
        0xbeef_dead => Medium::Network("StorNext"),
        0x6163_6673 => Medium::Network("ACFS"),
        0x0131_11a8 => Medium::Network("IBRIX"),
        // Like FUSE, it may be local or shared.
        0xa501_fcf5 => Medium::Network("VxFS"),
        0x786f_4256 => Medium::Network("a VirtualBox shared folder"),
        0xbacb_acbc => Medium::Network("a VMware shared folder"),
        0x7c7c_6673 => Medium::Network("a Parallels shared folder"),
        _ => Medium::Local,
    }
}

#[cfg(all(test, any(target_os = "linux", target_os = "android")))]
mod tests {
    use super::*;

    #[test]
    fn magic_numbers_are_classified() {
        assert_eq!(of_magic(0xef53), Medium::Local, "ext4");
        assert_eq!(of_magic(0x5846_5342), Medium::Local, "XFS");
        assert_eq!(of_magic(0x9123_683e), Medium::Local, "Btrfs");
        assert_eq!(of_magic(0x794c_7630), Medium::Local, "OverlayFS");
        assert_eq!(of_magic(0x0102_1994), Medium::Memory, "tmpfs");
        assert_eq!(of_magic(0x6969), Medium::Network("NFS"));
        assert_eq!(of_magic(0xff53_4d42), Medium::Network("SMB"));
        assert_eq!(of_magic(0x6573_5546), Medium::Network("FUSE"));
        assert_eq!(of_magic(0x1983_0326), Medium::Network("BeeGFS"));
        assert_eq!(of_magic(0xbacb_acbc), Medium::Network("a VMware shared folder"));
    }

    /// Checks that `f_type` is the field that holds the magic number, using that of procfs.
    #[test]
    fn statfs_reports_the_magic_number() {
        let stat = statfs("/proc").unwrap();
        assert_eq!(stat.f_type as u32, 0x9fa0);
    }
}
