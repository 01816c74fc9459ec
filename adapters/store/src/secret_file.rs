use crate::{ConnectError, CredentialFile, FileText, Rotating, Secret, url::mentions_secret};

const MAX_LEN: usize = 16 * 1024;

impl Rotating<Secret> {
    /// Reads the password in the file at `path`, which the URL `option` names, and reads it again
    /// when it is rotated. Spaces are part of the password, but its line end and any blank lines
    /// after it are not.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the file cannot be read, or is not one line of text of at most
    /// 16 KiB.
    pub fn from_file(option: &'static str, path: &str) -> Result<Self, ConnectError> {
        let source = CredentialFile::new(path);
        let path = path.to_owned();
        Self::new(move || read(option, &path, &source), |secret| Ok(secret.clone()))
    }
}

fn read(option: &str, path: &str, source: &CredentialFile) -> Result<Secret, ConnectError> {
    // An error quotes `path` only if it looks like one, because the password itself may have been
    // written in its place.
    let is_path = (path.starts_with('/')
        || path.starts_with("./")
        || path.starts_with("~/")
        || std::path::Path::new(path).is_absolute())
        && path.len() <= 200
        && !mentions_secret(path)
        && !path.contains(char::is_control);
    let file = if is_path { path } else { "the file" };

    let secret = source.read().map_err(|error| error.to_string()).and_then(|it| parse(&it));
    secret.map_err(|cause| {
        ConnectError::Invalid(format!(
            "cannot read a password from {file} for the option `{option}`: {cause}"
        ))
    })
}

/// Returns the password in a file's `contents`, or why there is none.
fn parse(contents: &[u8]) -> Result<Secret, String> {
    if contents.len() > MAX_LEN {
        return Err(format!("it has more than {MAX_LEN} bytes"));
    }

    let FileText { text, is_malformed } = FileText::decode(contents);
    let (line, rest) = text.split_once('\n').unwrap_or((&text, ""));
    let secret = line.trim_end_matches('\r');
    if is_malformed || text.contains('\0') {
        Err("it is not text in UTF-8".into())
    } else if !rest.trim().is_empty() {
        Err("it has several lines".into())
    } else if secret.is_empty() {
        Err("it is empty".into())
    } else {
        Ok(Secret::new(secret))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_the_same_however_it_was_saved() {
        let marked = "\u{feff}p\u{e4}ss \r\n";
        let files: [Vec<u8>; _] = [
            "p\u{e4}ss ".into(),
            marked.into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for (index, contents) in files.iter().enumerate() {
            assert_eq!(parse(contents).unwrap().expose(), "p\u{e4}ss ", "{index}");
        }
    }

    #[test]
    fn other_bytes_do_not_become_another_password() {
        for (encoding, contents) in [
            ("Latin-1", &b"p\xe4ss\n"[..]),
            ("truncated UTF-16", b"\xff\xfep\0a"),
            ("UTF-16 without a mark", b"p\0a\0"),
            ("UTF-32", b"\xff\xfe\0\0p\0\0\0"),
        ] {
            assert_eq!(parse(contents).unwrap_err(), "it is not text in UTF-8", "{encoding}");
        }
    }
}
