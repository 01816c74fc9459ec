//! The fence of a file that is written by rename, and those in the store's folder.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::{
    env, fs,
    io::{self, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::{Failure, Token};
use tenure_file::FileFence;
use tenure_store::{ConnectError, FenceError, Store as _};

fn token(number: u64) -> Token {
    Token::new(number).unwrap()
}

/// Returns the offered and the highest token of a `Stale` error.
fn stale(verdict: Result<(), FenceError>) -> (u64, u64) {
    let Err(FenceError::Stale(stale)) = verdict else { panic!("{verdict:?}") };
    (stale.offered.get(), stale.highest.get())
}

fn write(fence: &FileFence, number: u64, text: &str) -> Result<(), FenceError> {
    fence.write(token(number), |file| file.write_all(text.as_bytes()))
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

struct FencedFile {
    folder: tempfile::TempDir,
    path: PathBuf,
    fence: FileFence,
}

impl FencedFile {
    fn new() -> Self {
        let folder = temp_folder();
        let path = folder.path().join("orders.json");
        let fence = FileFence::beside(&path).unwrap();
        Self { folder, path, fence }
    }

    fn read(&self) -> String {
        fs::read_to_string(&self.path).unwrap()
    }
}

#[test]
fn older_write_is_refused_after_a_newer_install() {
    let data = FencedFile::new();

    // Token 33 may write repeatedly until 34 is installed.
    write(&data.fence, 33, "of 33").unwrap();
    write(&data.fence, 33, "again of 33").unwrap();
    data.fence.install(token(34)).unwrap();
    data.fence.install(token(34)).unwrap();

    // From then on, 33 is stale, and only 34 may write.
    assert_eq!(stale(write(&data.fence, 33, "too late")), (33, 34));
    assert_eq!(stale(data.fence.install(token(33))), (33, 34));
    assert_eq!(data.read(), "again of 33");
    write(&data.fence, 34, "of 34").unwrap();
    assert_eq!(data.read(), "of 34");

    // Only the fence and its guard are left beside the file.
    let beside = ["orders.json", "orders.json.fence", "orders.json.fence.guard"];
    assert_eq!(names(data.folder.path()), beside);
    assert_eq!(fs::read_to_string(data.folder.path().join(beside[1])).unwrap(), "34\n");
}

/// The token is checked at the end of the write, not at its beginning.
#[test]
fn write_overtaken_by_a_newer_holder_is_refused() {
    let data = FencedFile::new();
    write(&data.fence, 33, "of 33").unwrap();
    let slow = data.fence.write(token(33), |file| {
        data.fence.install(token(34)).map_err(io::Error::other)?;
        file.write_all(b"slow")
    });
    assert_eq!(stale(slow), (33, 34));
    assert_eq!(data.read(), "of 33");
    assert_eq!(names(data.folder.path()).len(), 3, "the unpublished version is removed");
}

#[test]
fn a_write_that_fails_changes_nothing() {
    let data = FencedFile::new();
    write(&data.fence, 33, "of 33").unwrap();
    let failed = data.fence.write(token(34), |file| {
        file.write_all(b"half of")?;
        Err(io::Error::other("the disk is full"))
    });
    let Err(FenceError::Store(error)) = failed else { panic!("{failed:?}") };
    assert!(matches!(error.failure(), Failure::Refused { .. }), "{error}");
    assert!(error.to_string().contains("the disk is full"), "{error}");
    assert_eq!(data.read(), "of 33");
    write(&data.fence, 33, "still welcome").unwrap();
    assert_eq!(names(data.folder.path()).len(), 3);
}

#[cfg(unix)]
#[test]
fn permissions_stay_and_links_are_replaced() {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};

    use rustix::process::{Gid, getgroups};

    let data = FencedFile::new();
    write(&data.fence, 1, "one").unwrap();
    assert_eq!(fs::metadata(&data.path).unwrap().mode() & 0o777, 0o600);

    // Change the owner and mode of the file and its fence. A write must keep them.
    let files = [&data.path, &data.folder.path().join("orders.json.fence")];
    let permissions = || {
        files.map(|file| {
            let file = fs::metadata(file).unwrap();
            (file.uid(), file.gid(), file.mode() & 0o777)
        })
    };
    for file in files {
        // Root may give a file to any user. Other users may give it only to one of their groups.
        if chown(file, Some(65_534), Some(65_534)).is_err() {
            let group = getgroups().unwrap().pop().map(Gid::as_raw);
            chown(file, None, group).unwrap();
        }
        fs::set_permissions(file, fs::Permissions::from_mode(0o640)).unwrap();
    }
    let given = permissions();
    write(&data.fence, 2, "two").unwrap();
    assert_eq!(permissions(), given);

    // A write replaces a symbolic link, and leaves its target alone.
    let target = data.folder.path().join("target");
    fs::write(&target, "untouched").unwrap();
    fs::remove_file(&data.path).unwrap();
    symlink(&target, &data.path).unwrap();
    write(&data.fence, 2, "three").unwrap();
    assert_eq!(
        (data.read().as_str(), fs::read_to_string(&target).unwrap().as_str()),
        ("three", "untouched")
    );
    assert!(fs::symlink_metadata(&data.path).unwrap().is_file());
}

#[test]
fn corrupt_fence_refuses_every_token() {
    for content in ["", "34", "0\n", "seven\n", "9223372036854775808\n"] {
        let data = FencedFile::new();
        let fence = data.folder.path().join("orders.json.fence");
        fs::write(&fence, content).unwrap();
        let fence = fence.canonicalize().unwrap();
        for refused in [write(&data.fence, 35, "35"), data.fence.install(token(35))] {
            let Err(FenceError::Store(error)) = refused else { panic!("{content}: {refused:?}") };
            assert!(
                error.to_string().contains(&format!("echo TOKEN > {}", fence.display())),
                "{error}"
            );
        }
        assert!(!data.path.exists());
        fs::write(&fence, "34\n").unwrap();
        write(&data.fence, 35, "35").unwrap();
    }
}

#[test]
fn invalid_paths_are_refused() {
    for path in ["/", "..", ""] {
        assert!(matches!(FileFence::beside(path), Err(ConnectError::Invalid(_))), "{path}");
    }
    let error = FileFence::beside("/nonexistent/orders.json").unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error:?}");
}

const PATH_VARIABLE: &str = "TENURE_FILE_TEST_FENCE";

/// The body of a child process, which writes until it is refused or killed.
#[test]
fn child_that_writes() {
    let Ok(path) = env::var(PATH_VARIABLE) else { return };
    let number: u64 = env::var("TENURE_FILE_TEST_TOKEN").unwrap().parse().unwrap();
    let fence = FileFence::beside(path).unwrap();
    for count in 0.. {
        match write(&fence, number, &version(number, count)) {
            Ok(()) => {}
            Err(FenceError::Stale(_)) => return,
            Err(error) => panic!("{error}"),
        }
    }
}

/// Returns a file's content, which is long enough to reveal a torn write.
fn version(number: u64, count: u64) -> String {
    format!("{number} {count}\n").repeat(2_000)
}

fn child(data: &FencedFile, number: u64) -> std::process::Child {
    Command::new(env::current_exe().unwrap())
        .args(["--exact", "fences::child_that_writes", "--nocapture"])
        .env(PATH_VARIABLE, &data.path)
        .env("TENURE_FILE_TEST_TOKEN", number.to_string())
        .stdout(Stdio::null())
        .spawn()
        .unwrap()
}

/// Returns the token of the current version, and checks that the version is complete.
fn current_token(data: &FencedFile) -> Option<u64> {
    if cfg!(windows) {
        // Wine cannot replace a file that is open, so leave the writer some time.
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let text = fs::read_to_string(&data.path).ok()?;
    let first = text.lines().next()?;
    assert_eq!(text, format!("{first}\n").repeat(2_000), "a torn version");
    first.split(' ').next()?.parse().ok()
}

#[test]
fn older_process_is_refused_and_no_version_is_torn() {
    let data = FencedFile::new();
    let mut older = child(&data, 1);
    while current_token(&data) != Some(1) {}
    let mut newer = child(&data, 2);
    // The older writer exits when it is refused.
    assert!(older.wait().unwrap().success());
    while current_token(&data) != Some(2) {}
    for _ in 0..100 {
        assert_eq!(current_token(&data), Some(2));
    }
    newer.kill().unwrap();
    newer.wait().unwrap();
}

/// Wherever a writer is killed, the current version is complete, no lock stays held, and the next
/// holder removes the unpublished versions.
#[test]
fn killed_writer_leaves_a_complete_version_and_no_lock() {
    let data = FencedFile::new();
    for number in 1..=10 {
        let mut writer = child(&data, number);
        while current_token(&data) != Some(number) {}
        writer.kill().unwrap();
        writer.wait().unwrap();
        assert_eq!(current_token(&data), Some(number));
    }
    fs::write(data.folder.path().join("orders.json.10-1-1.new"), "begun").unwrap();
    fs::write(data.folder.path().join("orders.json.11-1-1.new"), "of the new holder").unwrap();
    data.fence.install(token(11)).unwrap();
    let left: Vec<_> =
        names(data.folder.path()).into_iter().filter(|name| name.ends_with(".new")).collect();
    assert_eq!(left, ["orders.json.11-1-1.new"]);
}

#[test]
fn a_resource_without_a_file_has_its_fence_in_the_store() {
    let fixture = Fixture::new();
    let fences = fixture.store.fences().unwrap();
    let install =
        |resource: &str, number| block_on(fences.install(resource.as_bytes(), token(number)));
    let admit = |resource: &str, number| block_on(fences.admit(resource.as_bytes(), token(number)));
    admit("Orders", 33).unwrap();
    install("Orders", 34).unwrap();
    assert_eq!(stale(admit("Orders", 33)), (33, 34));
    admit("orders", 1).unwrap();
    let Err(FenceError::Store(error)) = install("", 1) else { panic!("a resource has a name") };
    assert!(error.to_string().contains("name"), "{error}");
    // A lock of the same name is independent of the fence.
    assert!(acquire(&fixture.store, "orders", 1).is_ok());
}
