//! The few elements that are read from S3's responses.

use quick_xml::{Reader, escape::unescape, events::Event};

/// Returns the text of each element `name` in `body`, which must have no child elements. Reading
/// ends where `body` is not XML, as in the error page of a proxy.
pub(crate) fn elements(body: &[u8], name: &str) -> Vec<String> {
    let body = String::from_utf8_lossy(body);
    let mut reader = Reader::from_str(&body);
    // Some servers do not escape the URL in a message.
    reader.config_mut().allow_dangling_amp = true;

    let mut texts = Vec::new();
    while let Ok(event) = reader.read_event()
        && event != Event::Eof
    {
        if let Event::Start(start) = event
            && start.name().0 == name
            && let Ok(text) = reader.read_text(start.name())
        {
            texts.push(unescape(&text).as_deref().unwrap_or(&text).to_owned());
        }
    }
    texts
}

/// Returns the text of the first element `name`, or an empty text.
pub(crate) fn element(body: &[u8], name: &str) -> String {
    elements(body, name).into_iter().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_yields_each_key_as_it_was_stored() {
        let body = br#"<?xml version="1.0" encoding="UTF-8"?>
            <ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
            <KeyCount>2</KeyCount><Prefix/><!-- <Key>comment</Key> -->
            <Contents><Key> a&amp;b&#x2F;&lt;c </Key></Contents>
            <Contents><Key xml:space="preserve">d</Key></Contents></ListBucketResult>"#;
        assert_eq!(elements(body, "Key"), [" a&b/<c ", "d"]);
        assert_eq!(element(body, "NextContinuationToken"), "");
    }

    #[test]
    fn a_damaged_body_yields_what_is_whole() {
        let unescaped = b"<Error><Message>?a&b \xff</Message><Code>Denied</Code></Error>";
        assert_eq!(element(unescaped, "Message"), "?a&b \u{fffd}");
        assert_eq!(element(unescaped, "Code"), "Denied");

        assert_eq!(elements(b"<a><Key>whole</Key><Key>cut o", "Key"), ["whole"]);
        assert_eq!(element(b"<html><hr><p>Bad Gateway</html>", "Code"), "");
    }
}
