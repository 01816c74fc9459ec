//! Which file names are safe on Windows. These rules need no system call, so every system tests them.

/// Returns whether Windows takes `name` for a device, such as `NUL` or `com1.txt`.
pub(crate) fn is_device(name: &[u8]) -> bool {
    let base = name.split(|byte| *byte == b'.').next().unwrap_or(name);
    match &*base.trim_ascii_end().to_ascii_lowercase() {
        b"con" | b"prn" | b"aux" | b"nul" | b"conin$" | b"conout$" => true,
        // The superscripts ¹, ² and ³ count as digits.
        [b'c', b'o', b'm', number @ ..] | [b'l', b'p', b't', number @ ..] => {
            matches!(number, [b'0'..=b'9'] | [0xc2, 0xb9 | 0xb2 | 0xb3])
        }
        _ => false,
    }
}

/// Returns why Windows would not treat `name` as the name of an ordinary file, if it would not.
pub(crate) fn flaw(name: &str) -> Option<&'static str> {
    if name.contains(|char| char < ' ' || r#"<>:"/\|?*"#.contains(char)) {
        Some("has a character that Windows reserves")
    } else if name.ends_with(['.', ' ']) {
        Some("ends with a dot or a space, which Windows drops")
    } else if is_device(name.as_bytes()) {
        Some("is that of a device on Windows")
    } else if is_short_alias(name) {
        Some("may be the 8.3 alias of another file")
    } else {
        None
    }
}

/// Returns whether `name` has the form of the short names that Windows generates: `ORDERS~1.JSO`.
fn is_short_alias(name: &str) -> bool {
    let (base, extension) = name.split_once('.').unwrap_or((name, ""));
    let is_numbered =
        base.rsplit_once('~').is_some_and(|(_, number)| number.parse::<u32>().is_ok());
    is_numbered && base.chars().count() <= 8 && extension.chars().count() <= 3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ordinary_names_have_no_flaw() {
        let devices =
            ["CON", "nul.txt", "Aux.tar.gz", "prn .x", "com1", "LPT9.lock", "com²", "conin$"];
        let others = ["a:stream", "a*", "a\\b", "a\n", "a.", "a ", "ORDERS~1.JSO", "a~12"];
        for name in devices.iter().chain(&others) {
            assert!(flaw(name).is_some(), "{name}");
        }
        for name in ["orders.json", "console", "com10", "com", "a.con", ".nul", "a~b", "a~1.json"] {
            assert_eq!(flaw(name), None, "{name}");
        }
    }
}
