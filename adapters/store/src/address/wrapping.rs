//! Removes what surrounds an address that was copied from a `.env` file, a shell or a document.

use crate::{ConnectError, url::mentions_secret};

const QUOTES: [(char, char); 6] =
    [('"', '"'), ('\'', '\''), ('`', '`'), ('“', '”'), ('‘', '’'), ('<', '>')];

/// Returns `text` without surrounding spaces, quotes, an assignment or a comment.
pub(super) fn strip(text: &str) -> Result<&str, ConnectError> {
    let mut text = trim(text);
    // Remove up to four layers. Quotes can be nested, as when YAML wraps a `.env` value.
    for _ in 0..4 {
        text = trim(without_assignment(text));
        let Some((open, close)) = QUOTES.into_iter().find(|(open, _)| text.starts_with(*open))
        else {
            break;
        };
        let inner = text.split_at(open.len_utf8()).1.rsplit_once(close);
        let Some((inner, _)) = inner.filter(|(_, after)| is_trailer(after)) else {
            return Err(ConnectError::Invalid(
                "the address starts with a quote that does not end with it: remove the quote"
                    .into(),
            ));
        };
        text = trim(inner);
    }
    Ok(without_comment(text))
}

/// Removes ` # comment` after a URL, unless it may belong to a password, a folder or a chroot.
fn without_comment(text: &str) -> &str {
    match text.split_once(" # ") {
        Some((url, comment))
            if url.contains("://")
                && !url.contains(":///")
                && !url.starts_with("zookeeper")
                && !comment.contains(['@', '&', '?'])
                && !mentions_secret(url) =>
        {
            url.trim_end()
        }
        Some(_) | None => text,
    }
}

fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}'))
}

/// Returns whether `text` may follow the closing quote.
fn is_trailer(text: &str) -> bool {
    let text = trim(text);
    matches!(text, "" | ";" | ",") || text.starts_with('#')
}

/// Removes `NAME=` or `export NAME=`, if the name ends as those of address variables do.
fn without_assignment(text: &str) -> &str {
    const ENDINGS: [&str; 5] = ["_URL", "_URI", "_DSN", "_STORE", "_STRING"];
    let is_variable = |name: &str| {
        name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
            && ENDINGS.iter().any(|ending| name.ends_with(ending))
    };
    match text.strip_prefix("export ").unwrap_or(text).split_once('=') {
        Some((name, value)) if is_variable(name.trim()) => value,
        Some(_) | None => text,
    }
}
