//! What is in the release folder, and in its archives.

use std::{env, fs, path::PathBuf, process::Command};

use tenure_servers::output;

use crate::release::{self, Unpacked, VERSION};

fn names() -> Vec<String> {
    let entries = fs::read_dir(release::folder()).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.filter(|name| name != "SHA256SUMS").collect();
    names.sort();
    names
}

fn is_zip(name: &str) -> bool {
    name.ends_with(".whl") || name.ends_with(".nupkg")
}

#[test]
#[ignore = "needs the release files"]
fn every_file_is_there_and_has_its_checksum() {
    let names = names();
    for expected in [
        format!("tenure-{VERSION}-x86_64-unknown-linux-musl.tar.gz"),
        format!("tenure-{VERSION}-aarch64-unknown-linux-musl.tar.gz"),
        format!("tenure-c-{VERSION}-x86_64-unknown-linux-gnu.tar.gz"),
        format!("tenure-c-{VERSION}-wasm32-unknown-unknown.tar.gz"),
        format!("tenure-c-kit-{VERSION}.tar.gz"),
        format!("tenure-{VERSION}-cp39-abi3-manylinux_2_28_x86_64.whl"),
        format!("tenure-{VERSION}.tar.gz"),
        format!("tenure-{VERSION}.tgz"),
        format!("tenure-{VERSION}.crate"),
        format!("tenure-cli-{VERSION}.crate"),
        format!("Tenure.{VERSION}.nupkg"),
        format!("Tenure.Hosting.{VERSION}.nupkg"),
    ] {
        assert!(names.contains(&expected), "{expected} is not among {names:#?}");
    }
    let mut check = Command::new("sha256sum");
    check.args(["--check", "--strict", "SHA256SUMS"]).env("LC_ALL", "C");
    let checked = output(check.current_dir(release::folder())).unwrap();
    let checked: Vec<_> = checked.lines().map(|line| line.trim_end_matches(": OK")).collect();
    assert_eq!(checked, names);
}

#[test]
#[ignore = "needs the release files"]
fn each_archive_has_one_top_folder_and_no_owner() {
    for name in names().iter().filter(|name| !is_zip(name)) {
        let list = output(Command::new("tar").arg("-tvf").arg(release::folder().join(name)));
        let list = list.unwrap();
        let top = name.trim_end_matches(".tar.gz").trim_end_matches(".crate");
        let top = if name.ends_with(".tgz") { "package" } else { top };
        for entry in list.lines() {
            let columns: Vec<_> = entry.split_whitespace().collect();
            assert_eq!(columns[1], "0/0", "{name}: {entry}");
            assert!(columns[5].starts_with(&format!("{top}/")), "{name}: {entry}");
        }
    }
}

#[test]
#[ignore = "needs the release files"]
fn no_file_names_a_folder_of_this_machine() {
    let unpacked = tempfile::tempdir().unwrap();
    for name in names() {
        let file = release::folder().join(&name);
        let folder = unpacked.path().join(&name);
        fs::create_dir(&folder).unwrap();
        let mut unpack;
        if is_zip(&name) {
            unpack = Command::new("python3");
            unpack.args(["-m", "zipfile", "-e"]).arg(file).arg(".");
        } else {
            unpack = Command::new("tar");
            unpack.arg("-xf").arg(file);
        }
        output(unpack.current_dir(folder)).unwrap();
    }

    let home = env::home_dir().unwrap();
    let tools = release::folder().with_file_name("tools").canonicalize().unwrap();
    let folders = [".cargo", ".rustup", ".cache"].map(|name| home.join(name));
    let folders = folders.into_iter().chain([release::source(""), tools]);
    let folders = folders.chain(env::var_os("CARGO_HOME").map(PathBuf::from));

    let mut grep = Command::new("grep");
    for folder in folders {
        grep.arg("-e").arg(folder);
    }
    let found = grep.arg("-rlF").arg(unpacked.path()).output().unwrap();
    // `grep` exits with 1 if nothing matches.
    assert_eq!(found.status.code(), Some(1), "{}", String::from_utf8_lossy(&found.stdout));
}

#[test]
#[ignore = "needs the release files"]
fn the_command_comes_with_its_manual_completions_and_licences() {
    let [native, foreign] = ["x86_64", "aarch64"].map(Unpacked::command);
    for (path, text) in [
        ("share/man/man1/tenure.1", "tenure\\-run(1)"),
        ("share/man/man1/tenure-run.1", "\\-\\-ttl"),
        ("share/man/man1/tenure-elect.1", "\\-\\-grace"),
        ("share/bash-completion/completions/tenure", "complete -F _tenure"),
        ("share/zsh/site-functions/_tenure", "#compdef tenure"),
        ("share/fish/vendor_completions.d/tenure.fish", "complete -c tenure"),
        ("share/doc/tenure/LICENSE-MIT", "Permission is hereby granted"),
        ("share/doc/tenure/LICENSE-APACHE", "Apache License"),
    ] {
        let file = fs::read_to_string(native.path(path)).unwrap();
        assert!(file.contains(text), "{path} lacks {text}");
        // Another build of the command prints the pages of a foreign target.
        assert_eq!(file, fs::read_to_string(foreign.path(path)).unwrap(), "{path}");
    }
    let others = fs::read_to_string(native.path("share/doc/tenure/THIRD-PARTY-LICENSES")).unwrap();
    for text in ["\ntokio 1.", "\n======== musl\n", "Tokio Contributors"] {
        assert!(others.contains(text), "the third-party licences lack {text:?}");
    }
}

#[test]
#[ignore = "needs the release files"]
fn the_wheel_comes_with_its_licences() {
    let wheel = format!("tenure-{VERSION}-cp39-abi3-manylinux_2_28_x86_64.whl");
    let mut list = Command::new("python3");
    let list = output(list.args(["-m", "zipfile", "-l"]).arg(release::folder().join(wheel)));
    let list = list.unwrap();
    for name in ["APACHE", "MIT", "THIRD-PARTY"] {
        assert!(list.contains(&format!(".dist-info/licenses/LICENSE-{name} ")), "{list}");
    }
}

/// The archive's library is the one whose glibc version is tested.
#[test]
#[ignore = "needs the release files"]
fn the_nuget_package_has_the_library_of_the_c_archive_and_its_licences() {
    let archive = Unpacked::c_libraries();
    let mut unzip = Command::new("python3");
    let package = release::folder().join(format!("Tenure.{VERSION}.nupkg"));
    output(unzip.args(["-m", "zipfile", "-e"]).arg(package).arg(archive.path("nuget"))).unwrap();
    let read = |path| fs::read(archive.path(path)).expect(path);
    for (packed, original) in [
        ("nuget/runtimes/linux-x64/native/libtenure_client.so", "lib/libtenure_client.so"),
        ("nuget/LICENSE-THIRD-PARTY-linux-x64", "share/doc/tenure-c/THIRD-PARTY-LICENSES"),
    ] {
        assert!(read(packed) == read(original), "{packed} differs from {original}");
    }
}
