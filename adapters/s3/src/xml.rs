//! The few elements that are read from S3's responses.

/// Returns the text of each element `name` in `body`, which must have no child elements.
pub(crate) fn elements(body: &[u8], name: &str) -> Vec<String> {
    let text = |rest: &str| {
        let text = rest.split('<').next().unwrap_or_default();
        quick_xml::escape::unescape(text).map_or_else(|_| text.to_owned(), Into::into)
    };
    String::from_utf8_lossy(body).split(&format!("<{name}>")).skip(1).map(text).collect()
}

/// Returns the text of the first element `name`, or an empty text.
pub(crate) fn element(body: &[u8], name: &str) -> String {
    elements(body, name).into_iter().next().unwrap_or_default()
}
