//! Windows paths in addresses. Only Windows applies these rules, and every system tests them.

/// Returns whether `text` is a drive, such as `C:`.
pub(super) const fn is_drive(text: &[u8]) -> bool {
    matches!(text, [letter, b':'] if letter.is_ascii_alphabetic())
}

/// Returns whether `text` is a path in a form that only Windows has.
pub(super) fn is_path(text: &str) -> bool {
    has_drive(text) || text.split_once('\\').is_some_and(|it| matches!(it.0, "" | "." | ".." | "~"))
}

/// Returns the path of the URL for an absolute path, before percent-encoding. The backslashes of
/// `\\server\share` and `\\?\C:\` stay, because a URL would merge two slashes.
pub(super) fn to_url_path(path: &str) -> String {
    format!("/{}", if has_drive(path) { path.replace('\\', "/") } else { path.to_owned() })
}

/// Reverses [`to_url_path`]. Any other path stays as it is.
#[cfg(any(windows, test))]
pub(super) fn from_url_path(path: &str) -> String {
    match path.strip_prefix('/') {
        // Alone, `C:` would be the working directory on that drive.
        Some(drive) if is_drive(drive.as_bytes()) => format!("{drive}\\"),
        Some(rest) if has_drive(rest) || rest.starts_with('\\') => rest.replace('/', "\\"),
        Some(_) | None => path.to_owned(),
    }
}

fn has_drive(text: &str) -> bool {
    text.split_once(['/', '\\']).is_some_and(|(first, _)| is_drive(first.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_distinguished_from_other_addresses() {
        for path in [r"C:\locks", "c:/locks", r".\locks", r"..\a", r"~\a", r"\a", r"\\host\share"] {
            assert!(is_path(path), "{path}");
        }
        for other in ["", "C:locks", "h:6379", r"locks\a", r"Server=.\SQLEXPRESS", "redis://h"] {
            assert!(!is_path(other), "{other}");
        }
    }

    #[test]
    fn a_path_survives_its_url() {
        assert_eq!(to_url_path(r"C:\my locks\a"), "/C:/my locks/a");
        assert_eq!(from_url_path("/C:"), r"C:\");
        for path in [r"C:\my locks\a", r"C:\", r"\\host\share\a", r"\\?\C:\a."] {
            assert_eq!(from_url_path(&to_url_path(path)), path);
        }
    }
}
