//! Password files that change, vanish, or can be read only once.

use std::{env, fs, process::Command};

use tenure_store::{Rotating, StoreAddress};

#[test]
fn the_last_valid_password_outlasts_a_rotation() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("password");
    let url = format!("redis://h?password_file={}", file.display());
    assert!(StoreAddress::resolve_rotating("redis", &url).is_err());
    fs::write(&file, "first\n").unwrap();
    let password = StoreAddress::resolve_rotating("redis", &url).unwrap().1.unwrap();

    // An empty, missing (`None`) or malformed file leaves the last valid password.
    for (contents, expected) in [
        (Some(""), "first"),
        (Some("second"), "second"),
        (None, "second"),
        (Some("a\nb"), "second"),
    ] {
        contents.map_or_else(|| fs::remove_file(&file), |text| fs::write(&file, text)).unwrap();
        assert_eq!(password.current().expose(), expected);
    }
    assert_eq!(format!("{password:?}"), "Rotating(..)");
}

/// The test runs itself in a child process, because the working directory is shared with other
/// tests.
#[test]
fn a_relative_path_keeps_its_file() {
    const IN_CHILD: &str = "TENURE_TEST_CHANGES_DIRECTORY";
    if env::var_os(IN_CHILD).is_none() {
        let mut child = Command::new(env::current_exe().unwrap());
        let output =
            child.env(IN_CHILD, "1").arg("a_relative_path_keeps_its_file").output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        return assert!(report.contains("ok. 1 passed"), "{report}");
    }

    let [first, other] = ["first", "other"].map(|text| {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("password"), text).unwrap();
        folder
    });
    env::set_current_dir(&first).unwrap();
    let password = Rotating::from_file("password_file", "password").unwrap();
    env::set_current_dir(&other).unwrap();
    fs::write(first.path().join("password"), "second").unwrap();
    assert_eq!(password.current().expose(), "second");
}

#[cfg(target_os = "linux")]
#[test]
fn a_descriptor_is_read_once() {
    use std::{io::Write as _, os::fd::AsRawFd as _};

    // A pipe gives its contents once, but the password can be loaded from it twice.
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(b"piped").unwrap();
    drop(writer);
    let open = |fd: i32| Rotating::from_file("password_file", &format!("/dev/fd/{fd}")).unwrap();
    for _ in 0..2 {
        assert_eq!(open(reader.as_raw_fd()).current().expose(), "piped");
    }

    // What a descriptor's file contains later is not read.
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(b"first").unwrap();
    let password = open(file.as_raw_fd());
    file.write_all(b" and unrelated").unwrap();
    assert_eq!(password.current().expose(), "first");
}
