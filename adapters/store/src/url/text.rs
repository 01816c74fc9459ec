use percent_encoding::percent_decode_str;

use super::error::UrlError;

/// Percent-decodes `text`. A `%` that starts no escape stands for itself, and so does `+`.
pub(super) fn decode(text: &str) -> Result<String, UrlError> {
    percent_decode_str(text).decode_utf8().map(String::from).map_err(|_| UrlError::Encoding)
}

/// Whether a credential was appended to `text` with the wrong separator, as in `app;password=x`.
pub(super) fn mentions_secret(text: &str) -> bool {
    const NAMES: [&str; 8] =
        ["password=", "passwd=", "pass=", "pwd=", "key=", "secret=", "sig=", "signature="];
    let text = text.to_ascii_lowercase();
    NAMES.iter().any(|name| text.contains(name))
}
