//! Tests the API check with the real rustdoc, on two small crates: `base`, and `user`, which
//! depends on it. Each has a released version, and a later one in which types were renamed.

use super::*;
use crate::shell::command;

/// The released source of `base`.
const RELEASED: &str = "
    pub enum Seat { Free }
    pub type Asking = Option<Seat>;
    pub mod sql {
        pub struct Trouble;
        pub struct Sight { pub cause: Trouble }
        pub trait Look { fn look(&self) -> Result<Sight, Trouble>; }
        impl Look for Trouble { fn look(&self) -> Result<Sight, Trouble> { Err(Trouble) } }
        impl Trouble { pub fn code(&self) {} }
        pub fn of_trouble(_: Trouble) {}
        pub const TERM: u8 = 1;
    }
    pub mod other { pub struct Error; }";

/// The released source of `user`.
const RELEASED_USER: &str = "
    pub mod all { pub use base::*; }
    pub fn ask(_: base::Asking) {}
    pub use base::sql::Sight;
    pub fn explain(_: base::sql::Trouble) {}";

/// `base` after the renames. The old names remain as hidden aliases.
const RENAMED: &str = "
    pub enum Slot { Free }
    pub type Answer = Option<Slot>;
    #[doc(hidden)] pub use {Answer as Asking, Slot as Seat};
    pub mod sql {
        mod error { pub struct Error; }
        pub use error::Error;
        pub struct Observation { pub cause: Error }
        pub trait Observe { fn look(&self) -> Result<Observation, Error>; }
        impl Observe for Error { fn look(&self) -> Result<Observation, Error> { Err(Error) } }
        impl Error { pub fn code(&self) {} }
        #[doc(hidden)] pub use Error as Trouble;
        #[doc(hidden)] pub use self::{Observation as Sight, Observe as Look};
        #[doc(hidden)] pub fn of_trouble(_: Error) {}
        #[doc(hidden)] pub const TERM: u8 = 1;
    }
    pub mod other { pub struct Error; }";

/// `user` after the renames.
const RENAMED_USER: &str = "
    pub mod all { pub use base::*; }
    pub fn ask(_: base::Answer) {}
    #[doc(hidden)] pub use base::sql::Sight;
    pub fn explain(_: base::sql::Error) {}";

/// Lists the crate `base`, and the crate `user` that depends on it.
fn lines(base: &str, user: &str, purpose: Purpose) -> BTreeSet<String> {
    let folder = tempfile::tempdir().unwrap();
    let mut crates = Crates::new();
    for (name, source) in [("base", base), ("user", user)] {
        let file = folder.path().join(name).with_extension("rs");
        fs::write(&file, source).unwrap();

        let mut rustc = command("rustc");
        rustc.arg("--emit=metadata");
        let mut rustdoc = command(root().join(RUSTDOC));
        rustdoc.args(purpose.rustdoc_flags().split(' '));
        for mut tool in [rustc, rustdoc] {
            tool.args([
                "--edition=2024",
                "--crate-type=lib",
                "--extern=base",
                "-L.",
                "--out-dir=.",
            ]);
            run(tool.arg(&file).current_dir(&folder)).unwrap();
        }

        let json = fs::read(file.with_extension("json")).unwrap();
        crates.insert(name.into(), serde_json::from_slice(&json).unwrap());
    }
    let crates = purpose.prepare(crates);
    crates.keys().flat_map(|name| list(&crates, name).unwrap()).collect()
}

/// Returns the lines of the released listing that these sources no longer provide.
fn missing(base: &str, user: &str) -> Vec<String> {
    let released = lines(RELEASED, RELEASED_USER, Purpose::Record);
    released.difference(&lines(base, user, Purpose::Check)).cloned().collect()
}

#[test]
fn hidden_aliases_keep_the_api_compatible() {
    assert_eq!(missing(RENAMED, RENAMED_USER), [""; 0]);
}

#[test]
fn a_private_alias_breaks_compatibility() {
    let base = RENAMED.replace("pub use Error as", "#[allow(unused)] pub(crate) use Error as");
    assert!(missing(&base, RENAMED_USER).contains(&"sql::Trouble: struct".into()));
}

#[test]
fn a_renamed_type_must_keep_its_methods() {
    let base = RENAMED.replace("pub fn code(&self) {}", "");
    assert_eq!(missing(&base, RENAMED_USER), ["sql::Trouble::code: fn(&Self)"]);
}

#[test]
fn another_type_with_the_new_name_is_a_change() {
    let user = RENAMED_USER.replace("sql::Error", "other::Error");
    assert_eq!(missing(RENAMED, &user), ["explain: fn(Trouble)"]);
}

#[test]
fn a_release_records_no_hidden_name() {
    let recorded = lines(RENAMED, RENAMED_USER, Purpose::Record);
    assert!(recorded.contains("explain: fn(Error)"));

    // "rouble" matches both `Trouble` and `of_trouble`.
    assert!(!recorded.iter().any(|line| line.contains("rouble")), "{recorded:?}");
}

#[test]
fn a_hidden_constant_of_a_trait_is_required_only_without_a_default() {
    let with = |constant: &str| {
        let start = "pub trait Observe {";
        let base = RENAMED.replace(start, &format!("{start} #[doc(hidden)] {constant};"));
        let block = "impl Observe for Error {";
        missing(&base.replace(block, &format!("{block} const LIMIT: u8 = 2;")), RENAMED_USER)
    };
    assert_eq!(with("const LIMIT: u8 = 1"), [""; 0]);
    assert_eq!(with("const LIMIT: u8"), ["sql::Look: requires {look}"]);
}
