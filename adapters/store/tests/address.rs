//! Tests that every spelling of an address gives its *clean form*, the normalised URL.

#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{env, fs, path::Path};

use tenure_store::StoreAddress;

/// Returns the input and the expected result of each line of `addresses.tsv`. The result is the
/// clean form, or `!` and a part of the error. In the file, `=` stands for an unchanged input.
fn cases() -> impl Iterator<Item = (String, &'static str)> {
    let lines = include_str!("addresses.tsv").lines();
    // On Windows, such a path gets the current drive.
    let lines = lines.filter(|line| !(cfg!(windows) && line.starts_with('/')));
    lines.filter(|line| !line.starts_with('#') && line.contains('\t')).map(|line| {
        let (input, expected) = line.split_once('\t').unwrap();
        let unescape = |part: &str| {
            let escapes = [
                (r"\r", "\r"),
                (r"\n", "\n"),
                (r"\t", "\t"),
                (r"\s", " "),
                (r"\u{feff}", "\u{feff}"),
            ];
            escapes.iter().fold(part.to_owned(), |text, (escape, c)| text.replace(escape, c))
        };
        let text = input.split(r"\\").map(unescape).collect::<Vec<_>>().join(r"\");
        (text, if expected == "=" { input } else { expected })
    })
}

#[test]
fn each_spelling_gives_its_clean_form_or_says_what_to_write() {
    // A clean form must parse to itself, and an error must not quote the password `secret`.
    let wrong = cases().filter_map(|(input, expected)| {
        let (right, got) = match (StoreAddress::parse(&input), expected.strip_prefix('!')) {
            (Ok(address), _) => {
                let stable =
                    StoreAddress::parse(address.expose()).is_ok_and(|again| again == address);
                (address.expose() == expected && stable, address.expose().to_owned())
            }
            (Err(error), words) => {
                let text = error.to_string();
                (words.is_some_and(|words| text.contains(words)) && !text.contains("secret"), text)
            }
        };
        (!right).then(|| format!("{input:?}: expected {expected}, got {got}"))
    });
    assert_eq!(wrong.collect::<Vec<_>>(), [""; 0]);
    assert!(cases().count() > 100);
}

#[test]
fn quotes_and_line_ends_change_no_spelling() {
    for (input, expected) in cases().filter(|(input, _)| !input.contains(['"', '\''])) {
        let clean = StoreAddress::parse(&input).ok();
        for wrapped in [format!("\u{feff} \"{input}\"\r\n"), format!("\t'{input}' ")] {
            assert_eq!(StoreAddress::parse(&wrapped).ok(), clean, "{expected}");
        }
    }
}

#[test]
fn a_stores_own_scheme_decides_ambiguous_forms() {
    let ado = "Server=h;Port=1;Database=app;User Id=u";
    for (scheme, text, clean) in [
        ("postgres", ado, "postgres://u@h:1/app"),
        ("mysql", ado, "mysql://u@h:1/app"),
        ("sqlserver", ado, "sqlserver://u@h:1/app"),
        ("etcd", "https://a:1,https://b:2", "etcds://a:1,b:2"),
        ("azure-blob", "http://h:1/me/locks?sig=s", "azure-blob+http://h:1/me/locks?sig=s"),
        ("redis", "h:1", "h:1"),
    ] {
        assert_eq!(StoreAddress::resolve(scheme, text).unwrap().expose(), clean);
    }
}

#[test]
fn a_password_file_takes_the_place_of_the_password() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("login");
    let resolve = |content: &str, text: &str| {
        fs::write(&file, content).unwrap();
        let text = text.replace("FILE", file.to_str().unwrap());
        let url = StoreAddress::resolve("postgres", &text);
        url.map_or_else(|error| error.to_string(), |url| url.expose().to_owned())
    };

    // Each case has the file's contents, the address, and the resolved URL.
    for (content, text, expected) in [
        ("a@b \r\n", "mysql://u@h/d?password_file=FILE", "mysql://u:a%40b%20@h/d"),
        ("\u{feff}p", "redis://h?password-file=FILE&queue=fair", "redis://:p@h?queue=fair"),
        (" a\r\n \t\r\n\n ", "mysql://u@h/d?password_file=FILE", "mysql://u:%20a@h/d"),
        ("p", "unix:///r.sock?password_file=FILE", "unix://:p@/r.sock"),
        ("p", "Host=h;Username=u;Password File=FILE", "postgres://u:p@h"),
        ("?sv=1&sig=s\n", "azure-blob://me/c?password_file=FILE", "azure-blob://me/c?sv=1&sig=s"),
    ] {
        assert_eq!(resolve(content, text), expected);
    }

    // Here the last field is a part of the error.
    for (content, text, cause) in [
        ("\n", "redis://h?password_file=FILE", "is empty"),
        ("secret\nsecret", "redis://h?password_file=FILE", "several lines"),
        (&"secret".repeat(3000), "redis://h?password_file=FILE", "more than"),
        ("secret", "redis://:secret@h?password_file=FILE", "both"),
        ("", "redis://h?password_file=FILE.gone", "login.gone"),
        ("", "redis://h?password_file=secret", "the file"),
    ] {
        let error = resolve(content, text);
        assert!(error.contains(cause) && !error.contains("secret"), "{error}");
    }
}

#[test]
fn a_path_names_the_same_folder_as_to_the_system() {
    let folder = |text| StoreAddress::parse(text).unwrap().folder().unwrap();
    assert_eq!(folder("./locks"), env::current_dir().unwrap().join("locks"));
    assert_eq!(folder("~/locks"), env::home_dir().unwrap().join("locks"));
    let unix = ["/a/link/../b", "/..", "/../a/..", "/a%2Fb\\c \n", "/ä"];
    let windows = [r"C:\a b\#%41", r"C:\", r"\\host\share\a", r"\\?\C:\a", r"d:\ä"];
    for path in if cfg!(windows) { windows } else { unix } {
        let url = StoreAddress::of_folder(Path::new(path)).unwrap();
        assert_eq!(StoreAddress::parse(url.expose()).unwrap().folder().unwrap(), Path::new(path));
    }
}

#[cfg(windows)]
#[test]
fn windows_paths_are_addresses() {
    let parse = |text| StoreAddress::parse(text).unwrap();
    let paths = [r"C:\locks", "C:/locks", r"C:\a\..\locks", r"file:C:\locks"];
    let urls = ["file:///C:/locks", r"file://C:\locks", "file:///C%3A/../locks"];
    for text in paths.into_iter().chain(urls) {
        assert_eq!(parse(text).to_string(), "file:///C:/locks", "{text}");
        assert_eq!(parse(text).folder().unwrap().as_os_str(), r"C:\locks");
    }
    assert_eq!(parse(r".\locks"), parse("./locks"));
    assert_eq!(parse(r"~\locks"), parse("~/locks"));
    for text in ["sqlite:///C:/a.db", r"sqlite:C:\a.db"] {
        assert_eq!(parse(text).sqlite_file().unwrap().as_os_str(), r"C:\a.db");
    }
}

#[cfg(unix)]
#[test]
fn windows_paths_are_no_addresses_on_unix() {
    for text in [r"C:\locks", r".\locks", "file://C:/locks"] {
        StoreAddress::parse(text).unwrap_err();
    }
    let address = StoreAddress::parse("file:///C:/locks").unwrap();
    assert_eq!(address.expose(), "file:///C%3A/locks");
}

#[test]
fn an_address_has_a_size_limit() {
    let url = |length| format!("redis://:{}@h", "p".repeat(length - "redis://:@h".len()));
    StoreAddress::parse(&url(StoreAddress::MAX_LEN)).unwrap();
    let error = StoreAddress::parse(&url(StoreAddress::MAX_LEN + 1)).unwrap_err().to_string();
    assert!(error.contains("the limit is 65536") && error.len() < 100, "{error}");
}
