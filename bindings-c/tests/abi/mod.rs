//! Checks of a header, for both C libraries and the C kit.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// The variable that names the folder of the release to record.
const RECORD: &str = "TENURE_RECORD";

/// Fails if the crate's header `file` is not what cbindgen writes, and updates it.
pub(crate) fn assert_up_to_date(file: &str) {
    assert_has_text(file, &generated());
}

/// Fails unless `file` has the text `header`, and updates it.
pub(crate) fn assert_has_text(file: &str, header: &str) {
    let path = crate_folder().join(file);
    if header != fs::read_to_string(&path).unwrap_or_default() {
        fs::write(&path, header).unwrap();
        panic!("{file} was out of date and has been regenerated: review the changes");
    }
}

/// Fails unless the header declares every name, number, field and argument that a release's `header`
/// in `tests/released` does.
pub(crate) fn assert_compatible_with_releases(header: &str) {
    assert_keeps_released(header, declarations(&generated()), is_kept);
}

/// Fails unless `is_kept` finds each declaration of a release's `header` in `declared`.
pub(crate) fn assert_keeps_released(
    header: &str,
    declared: Vec<String>,
    is_kept: fn(&str, &[String]) -> bool,
) {
    let texts = released_files(header).into_iter().map(|file| fs::read_to_string(file).unwrap());
    let released: Vec<_> = texts.flat_map(|text| declarations(&text)).collect();
    let is_recording = env::var_os(RECORD).is_some();
    assert!(is_recording || !released.is_empty(), "no release has {header}");

    let gone: Vec<_> = released.iter().filter(|old| !is_kept(old, &declared)).collect();
    assert!(gone.is_empty(), "changed or removed, which breaks existing programs: {gone:#?}");

    // When a release is being recorded, keep only the declarations that are new in it.
    let added = declared.into_iter().filter(|new| !released.contains(new));
    record(header, &added.map(|line| line + "\n").collect::<String>());
}

/// Returns the file `c/NAME` of each release that has one.
pub(crate) fn released_files(name: &str) -> Vec<PathBuf> {
    let mut folders = crate_folder().ancestors().map(|folder| folder.join("tests/released"));
    let releases = fs::read_dir(folders.find(|folder| folder.exists()).unwrap()).unwrap();
    let files = releases.map(|release| release.unwrap().path().join("c").join(name));
    files.filter(|file| file.exists()).collect()
}

/// With `TENURE_RECORD=FOLDER`, writes `text` to `FOLDER/c/NAME` unless it is empty.
pub(crate) fn record(name: &str, text: &str) {
    if let Some(release) = env::var_os(RECORD)
        && !text.is_empty()
    {
        let folder = Path::new(&release).join("c");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join(name), text).unwrap();
    }
}

/// Returns whether the declaration `old` still exists. An enum may gain values at its end, and a struct
/// may name some of its reserved words.
pub(crate) fn is_kept(old: &str, declared: &[String]) -> bool {
    // A C program cannot refer to a parameter by its name, so this rename breaks none.
    let old = &*old.replace("uint64_t patience,", "uint64_t timeout,");

    if old.starts_with("typedef enum")
        && let Some((values, name)) = old.split_once('}')
    {
        return declared.iter().any(|new| new.starts_with(values) && new.ends_with(name));
    }
    declared.iter().any(|new| new == old || takes_reserved_words(old, new))
}

/// Returns whether the struct `new` differs from `old` only by `uint32_t` fields that replace the
/// first words of `reserved`. Its size and the other offsets are then the same.
fn takes_reserved_words(old: &str, new: &str) -> bool {
    let (Some(old), Some(new)) = (Reserving::parse(old), Reserving::parse(new)) else {
        return false;
    };
    let Some(added) = new.fields.strip_prefix(old.fields) else { return false };

    let added: Vec<_> = added.split_terminator("; ").collect();
    let is_word = |field: &&str| {
        let name = field.strip_prefix("uint32_t ");
        name.is_some_and(|name| name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_'))
    };
    added.iter().all(is_word) && added.len() + new.words == old.words && new.end == old.end
}

/// The declaration of a struct, split at its field `reserved`.
struct Reserving<'a> {
    fields: &'a str,
    words: usize,
    end: &'a str,
}

impl<'a> Reserving<'a> {
    fn parse(declaration: &'a str) -> Option<Self> {
        let (fields, rest) = declaration.split_once("uint32_t reserved[")?;
        let (words, end) = rest.split_once(']')?;
        Some(Self { fields, words: words.parse().ok()?, end })
    }
}

/// Returns the declarations without comments and layout: cbindgen wraps a function's arguments
/// differently when its comment changes.
pub(crate) fn declarations(header: &str) -> Vec<String> {
    let mut all = Vec::new();
    let mut words = Vec::new();
    for line in header.lines().map(|line| line.split("//").next().unwrap_or_default().trim_end()) {
        if matches!(line, "extern \"C\" {" | "}") || is_version(line) {
            continue;
        }
        words.extend(line.split_whitespace());
        let is_open = words.contains(&"{") && !words.contains(&"}");
        if line.starts_with('#') || (line.ends_with(';') && !is_open) {
            all.push(std::mem::take(&mut words).join(" "));
        }
    }
    all
}

fn is_version(line: &str) -> bool {
    line.starts_with("#define ") && line.contains("_VERSION_")
}

fn generated() -> String {
    let config = cbindgen::Config::from_file(crate_folder().join("cbindgen.toml")).unwrap();
    let builder =
        cbindgen::Builder::new().with_config(config).with_src(crate_folder().join("src/lib.rs"));
    let mut header = Vec::new();
    builder.generate().unwrap().write(&mut header);
    String::from_utf8(header).unwrap()
}

fn crate_folder() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
