//! Fuzzes the parsers of store addresses and URLs.

use tenure_store::{AtAfterSlash, StoreAddress, StoreUrl};

/// Stands for a password in the seed inputs.
const PASSWORD: &str = "hunter2";

/// Checks that a parsed address is stable and bounded, and is printed without the password.
pub(crate) fn target(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    check_url(&text);
    match StoreAddress::parse(&text) {
        Ok(address) => {
            assert!(address.expose().len() <= StoreAddress::MAX_LEN);
            let again = StoreAddress::parse(address.expose()).expect("a clean address is accepted");
            assert_eq!(again.expose(), address.expose());
            assert_eq!(again.folder(), address.folder());
            check_url(address.expose());
        }
        Err(error) => {
            let message = error.to_string();
            assert!(!message.contains(char::is_control), "{message:?}");
        }
    }
}

/// Checks that the URL parser does not panic, and that its output hides the password.
fn check_url(text: &str) {
    let redacted = StoreUrl::redact(text);
    let _ = StoreUrl::parse_with(text, AtAfterSlash::EndsLogin);
    let Ok(mut url) = StoreUrl::parse(text) else { return };

    // Check only if the password occurs nowhere else in the text, not even percent-encoded.
    if url.password().is_some_and(|password| password.expose().contains(PASSWORD))
        && text.matches(PASSWORD).count() == 1
        && !text.contains('%')
    {
        let shown = format!("{redacted} {url:?}");
        assert!(!shown.contains(PASSWORD), "{shown}");
    }
    let _ = url.options().ignore_rest("none");
}
