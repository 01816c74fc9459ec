use percent_encoding::percent_decode_str;

use super::error::UrlError;

/// Percent-decodes `text`. A `%` that starts no escape stands for itself, and so does `+`.
pub(super) fn decode(text: &str) -> Result<String, UrlError> {
    percent_decode_str(text).decode_utf8().map(String::from).map_err(|_| UrlError::Encoding)
}

/// Returns `text` in lower case without separators, so that `SSL Mode` equals `ssl_mode`.
pub(crate) fn fold(text: &str) -> String {
    text.chars().filter(|c| !" _-.".contains(*c)).map(|c| c.to_ascii_lowercase()).collect()
}

/// Whether a credential was appended to `text` with the wrong separator, as in `app;password=x`.
pub(crate) fn mentions_secret(text: &str) -> bool {
    const NAMES: [&str; 8] =
        ["password=", "passwd=", "pass=", "pwd=", "key=", "secret=", "sig=", "signature="];
    let text = text.to_ascii_lowercase();
    NAMES.iter().any(|name| text.contains(name))
}
