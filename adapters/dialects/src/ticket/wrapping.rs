//! Removes what surrounds a ticket that was copied from a `.env` file, a shell or a document.

/// Removes white space, quotes, `NAME=` and a comment. It keeps anything else, such as a second
/// ticket, so that the text is refused.
pub(super) fn strip(text: &mut [u8]) -> &mut [u8] {
    let text = trim(text);
    if text.contains(&b'\n') {
        return text;
    }

    let end = text.iter().position(|&byte| byte == b'#').unwrap_or(text.len());
    let equals = text.iter().take(end).position(|&byte| byte == b'=');
    let is_bare = text.starts_with(super::PREFIX.as_bytes());
    let start = match equals {
        Some(at) if !is_bare => at.saturating_add(1),
        _ => 0,
    };
    trim(text.get_mut(start..end).unwrap_or_default())
}

/// Trims white space, quotes and separators. A ticket is ASCII, so other bytes are trimmed too:
/// they belong to a byte order mark, a typographic quote or a space.
fn trim(text: &mut [u8]) -> &mut [u8] {
    let is_content = |byte: &u8| byte.is_ascii_graphic() && !b"\"'`<>;,".contains(byte);
    let ends = text.iter().position(is_content).zip(text.iter().rposition(is_content));
    ends.and_then(|(first, last)| text.get_mut(first..=last)).unwrap_or_default()
}
