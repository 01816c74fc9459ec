//! Folder paths and `file:` URLs.

use std::{
    env,
    path::{self, Path, PathBuf},
};

use percent_encoding::{percent_decode_str, percent_encode};

use super::{
    parts::{RESERVED_IN_PATH, invalid, shown},
    windows_path,
};
use crate::{ConnectError, url::mentions_secret};

/// Returns the `file:` URL, if `text` is one or is a path.
pub(super) fn normalise(text: &str) -> Result<Option<String>, ConnectError> {
    let after_scheme = text.split_once(':').filter(|(name, _)| name.eq_ignore_ascii_case("file"));
    match after_scheme.map(|(_, rest)| rest) {
        Some(rest) if rest.starts_with('/') => of_url(rest).map(Some),
        Some(path) if is_path(path) => of_path(path).map(Some),
        None if is_path(text) => of_path(text).map(Some),
        Some(_) | None => Ok(None),
    }
}

/// Returns the `file:` URL of `folder`, which is made absolute first.
pub(super) fn to_url(folder: &Path) -> Result<String, ConnectError> {
    match path::absolute(folder) {
        Ok(folder) if cfg!(windows) => match folder.to_str() {
            Some(folder) => Ok(encode(windows_path::to_url_path(folder).as_bytes())),
            None => invalid("the path is not valid Unicode"),
        },
        Ok(folder) => Ok(encode(folder.as_os_str().as_encoded_bytes())),
        Err(_) => invalid("the file store needs a folder's path"),
    }
}

/// Returns the path for what follows `file://` in a normalised URL.
pub(super) fn decode(path: &str) -> PathBuf {
    #[cfg(unix)]
    return <std::ffi::OsString as std::os::unix::ffi::OsStringExt>::from_vec(
        percent_decode_str(path).collect(),
    )
    .into();
    #[cfg(windows)]
    return windows_path::from_url_path(&percent_decode_str(path).decode_utf8_lossy()).into();
    #[cfg(not(any(unix, windows)))]
    return percent_decode_str(path).decode_utf8_lossy().into_owned().into();
}

fn is_path(text: &str) -> bool {
    if cfg!(windows) && windows_path::is_path(text) {
        return true;
    }
    // `//host/db` is a URL without its scheme.
    !text.is_empty()
        && !text.starts_with("//")
        && matches!(text.split('/').next(), Some("" | "." | ".." | "~"))
}

fn of_path(path: &str) -> Result<String, ConnectError> {
    if path.contains("://") || mentions_secret(path) {
        return invalid("a folder's path cannot contain a URL or credentials: write one address");
    }
    let name = path.rsplit(path::is_separator).next().unwrap_or(path);
    if name.contains(".sock") || name.starts_with(".s.PGSQL") {
        return invalid(
            "the path looks like a server's socket: write unix:///PATH for Redis, \
             postgres:///DB?host=FOLDER, mysql://localhost/DB?socket=PATH, or file:///PATH if it is \
             a folder",
        );
    }
    let Some(within_home) = path.strip_prefix('~') else { return to_url(Path::new(path)) };
    match env::home_dir().filter(|home| home.is_absolute()) {
        Some(home) => to_url(&home.join(within_home.trim_start_matches(path::is_separator))),
        None => invalid("the path starts with ~, but HOME is not set: write the full path"),
    }
}

/// Reads what follows `file:` by the rules of the WHATWG URL standard.
fn of_url(rest: &str) -> Result<String, ConnectError> {
    let rest = rest.replace(['\t', '\r', '\n'], "").replace('\\', "/");
    let (location, extra) = rest.split_at(rest.find(['?', '#']).unwrap_or(rest.len()));
    let (host, path) = match location.strip_prefix("//") {
        // `file://C:/locks` has no host.
        Some(location) if cfg!(windows) && windows_path::is_path(location) => ("", location),
        Some(location) => location.split_at(location.find('/').unwrap_or(location.len())),
        None => ("", location),
    };
    if !(host.is_empty() || host.eq_ignore_ascii_case("localhost")) {
        return invalid("a file store is on this machine: write file:///FOLDER");
    }
    if !matches!(extra, "" | "?" | "#" | "?#") {
        let option = extra.strip_prefix('?').and_then(|query| query.split_once('='));
        let them = option.map_or_else(|| "them".to_owned(), |(name, _)| shown(name));
        return invalid(format!(
            "a file:// URL takes no options and no fragment: remove {them}, or write ? as %3F and # \
             as %23 if they are part of the folder's name"
        ));
    }

    // Resolve the segments `.` and `..`. On Windows, `..` does not remove the drive.
    let mut segments: Vec<Vec<u8>> = Vec::new();
    let mut ends_with_dots = false;
    for segment in path.trim_start_matches('/').split('/') {
        let segment: Vec<u8> = percent_decode_str(segment).collect();
        ends_with_dots = matches!(&*segment, b"." | b"..");
        if segment == b".." {
            if !matches!(&*segments, [first] if is_drive(first)) {
                segments.pop();
            }
        } else if !ends_with_dots {
            segments.push(segment);
        }
    }
    if ends_with_dots {
        // A final `.` or `..` leaves a trailing slash.
        segments.push(Vec::new());
    }

    // The path starts with exactly one slash.
    let path = segments.join(&b'/');
    let slashes = path.iter().take_while(|byte| **byte == b'/').count();
    Ok(encode(&[b"/", path.split_at(slashes).1].concat()))
}

/// Returns the `file:` URL of `path`. A slash next to a `.` or `..` segment is written as `%2F`, so
/// that the URL rules do not resolve that segment. After a symbolic link, only the system can
/// resolve it correctly.
fn encode(path: &[u8]) -> String {
    let path = percent_encode(path, RESERVED_IN_PATH).to_string();
    let mut url = "file://".to_owned();
    let mut after_dots = false;
    for (index, segment) in path.trim_start_matches('/').split('/').enumerate() {
        let is_dots = matches!(segment, "." | "..");
        url.push_str(if after_dots || (is_dots && index > 0) { "%2F" } else { "/" });
        let with_colon = segment.replace("%3A", ":");
        url.push_str(if index == 0 && is_drive(with_colon.as_bytes()) {
            &with_colon
        } else {
            segment
        });
        after_dots = is_dots && index == 0;
    }
    if after_dots { url + "%2F" } else { url }
}

const fn is_drive(segment: &[u8]) -> bool {
    cfg!(windows) && windows_path::is_drive(segment)
}
