//! Runs the command on a copy of the checkout's manifests and Go files.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tempfile::TempDir;
use toml::Table;

use super::*;
use crate::shell::source_files;

const URL: &str = "https://example.com/owner/tenure";
const MODULE: &str = "example.com/owner/tenure/bindings-go";

struct Checkout {
    folder: TempDir,
    files: Vec<String>,
}

impl Checkout {
    fn copy() -> Self {
        let endings = [".toml", "/package.json", ".props", ".go", "go.mod", "-go/README.md"];
        let mut files = source_files().unwrap();
        files.retain(|file| endings.iter().any(|end| file.ends_with(end)));
        files.retain(|file| root().join(file).exists());

        let folder = tempfile::tempdir().unwrap();
        for file in &files {
            let copy = folder.path().join(file);
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            fs::copy(root().join(file), copy).unwrap();
        }
        Self { folder, files }
    }

    fn write(&self, url: &str) -> Result<Vec<PathBuf>> {
        write(self.folder.path(), url)
    }

    fn read(&self, file: impl AsRef<Path>) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap()
    }

    fn toml(&self, file: impl AsRef<Path>) -> Table {
        toml::from_str(&self.read(file)).unwrap()
    }

    fn contents(&self) -> BTreeMap<&String, String> {
        self.files.iter().map(|file| (file, self.read(file))).collect()
    }
}

#[test]
fn every_manifest_gets_the_url() {
    let checkout = Checkout::copy();
    checkout.write(URL).unwrap();

    let workspace = checkout.toml("Cargo.toml");
    assert_eq!(workspace["workspace"]["package"]["repository"].as_str(), Some(URL));
    for member in members(root()).unwrap() {
        let manifest = checkout.toml(member.join("Cargo.toml"));
        assert_eq!(manifest["package"]["repository"]["workspace"].as_bool(), Some(true));
    }

    let npm: Value = serde_json::from_str(&checkout.read("bindings-wasm/package.json")).unwrap();
    let git_url = format!("git+{URL}.git");
    assert_eq!(
        npm["repository"],
        json!({ "type": "git", "url": git_url, "directory": "bindings-wasm" })
    );

    let python = checkout.toml("bindings-python/pyproject.toml");
    assert_eq!(python["project"]["urls"]["Repository"].as_str(), Some(URL));
    assert!(python["project"].get("dynamic").is_some(), "a key has moved to another table");

    let nuget = checkout.read("bindings-dotnet/src/Directory.Build.props");
    assert!(nuget.contains(&format!("<RepositoryUrl>{URL}</RepositoryUrl>")), "{nuget}");
}

#[test]
fn the_go_module_is_renamed_with_all_its_imports() {
    let checkout = Checkout::copy();
    let old = go_toolchain::module_path(root()).unwrap();
    checkout.write(URL).unwrap();

    assert_eq!(go_toolchain::module_path(checkout.folder.path()).unwrap(), MODULE);
    for file in checkout.files.iter().filter(|file| file.ends_with(".go")) {
        let text = checkout.read(file);
        let has_old = text.contains(&format!("\"{old}\"")) || text.contains(&format!("\"{old}/"));
        assert!(!has_old, "{file} still names the module {old}");
    }

    let example = checkout.read("bindings-go/_databases/examples_test.go");
    assert!(example.contains(&format!("example \"{MODULE}/examples/postgres\"\n")), "{example}");
    let readme = checkout.read("bindings-go/README.md");
    assert!(readme.contains(&format!("\t\"{MODULE}\"\n")));
    assert!(!readme.contains(&format!(" {old}@")) && !readme.contains(&format!(" {old}=")));
}

#[test]
fn the_same_url_again_changes_nothing() {
    let checkout = Checkout::copy();
    checkout.write(URL).unwrap();
    for spelling in [URL, &format!("{URL}/"), &format!("{URL}.git"), &URL.replace("com", "COM")] {
        assert_eq!(checkout.write(spelling).unwrap(), Vec::<PathBuf>::new(), "{spelling}");
    }
}

#[test]
fn a_second_url_leaves_no_trace_of_the_first() {
    let moved = Checkout::copy();
    moved.write("https://git.example.invalid/~first/tenure").unwrap();
    moved.write(URL).unwrap();

    let direct = Checkout::copy();
    direct.write(URL).unwrap();
    assert!(moved.contents() == direct.contents());
}

#[test]
fn a_bad_url_is_refused_with_its_reason_and_changes_nothing() {
    let checkout = Checkout::copy();
    let before = checkout.contents();
    for (url, reason) in [
        ("", "`https://`"),
        ("example.com/owner/tenure", "`https://`"),
        ("http://example.com/owner/tenure", "`https://`"),
        ("git@example.com:owner/tenure.git", "`https://`"),
        ("https://user:secret@example.com/owner/tenure", "a login"),
        ("https://example.com/owner/tenure?token=secret", "a query"),
        ("https://example.com/owner/tenure#readme", "a fragment"),
        ("https://example.com", "no path"),
        ("https://example.com/", "no path"),
        ("https://example.com/.git", "an empty part"),
        ("https:///owner/tenure", "not a domain name"),
        ("https://example/owner/tenure", "not a domain name"),
        ("https://example.com:8443/owner/tenure", "a port"),
        ("https://example.com/owner//tenure", "an empty part"),
        ("https://example.com/owner/../tenure", "a dot"),
        ("https://example.com/owner/my locks", "' '"),
        ("https://example.com/owner/\"tenure\"", "'\"'"),
        ("https://example.com/owner/a&b", "'&'"),
        ("https://example.com/owner/tenure\n", "'\\n'"),
    ] {
        let error = format!("{:#}", checkout.write(url).unwrap_err());
        assert!(error.contains(reason) && !error.contains("secret"), "{url}: {error}");
    }
    assert!(checkout.contents() == before);
}

#[test]
fn a_manifest_that_cannot_be_edited_leaves_the_others_unchanged() {
    let checkout = Checkout::copy();
    let nuget = "bindings-dotnet/src/Directory.Build.props";
    fs::write(checkout.folder.path().join(nuget), "<Project />\n").unwrap();
    let before = checkout.contents();

    let error = format!("{:#}", checkout.write(URL).unwrap_err());
    assert!(error.starts_with("nothing was changed") && error.contains(nuget), "{error}");
    assert!(checkout.contents() == before);
}
