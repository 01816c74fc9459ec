//! Redis over HTTP, as hosted services such as Upstash offer it.
//!
//! A request is a `POST` of the command as a JSON array of strings, with `Authorization: Bearer
//! TOKEN`. The response is `{"result": …}` or `{"error": "…"}`.

use core::fmt;

use super::{Answer, Command};
use crate::json::{Json, write_text};

/// Returns the request body for `command`.
#[must_use]
pub const fn body<'c, 'a>(command: &'c Command<'a>) -> Body<'c, 'a> {
    Body(command)
}

/// A request body, written by its `Display` implementation. Formatting fails if an argument is not
/// UTF-8, because JSON cannot represent it.
#[derive(Clone, Copy, Debug)]
pub struct Body<'c, 'a>(&'c Command<'a>);

impl fmt::Display for Body<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, arg) in self.0.args().enumerate() {
            f.write_str(if at == 0 { "[" } else { "," })?;
            write_text(f, arg)?;
        }
        f.write_str("]")
    }
}

/// Parses a response body. Call it whatever the HTTP status is.
#[must_use]
pub fn read(body: &[u8]) -> Answer<'_> {
    let member = |name| Json::read(body)?.get(name)?.text();
    match (member("error"), member("result")) {
        (Some(line), _) => Answer::Error(line),
        (None, Some(text)) => Answer::Text(text),
        (None, None) => Answer::Other,
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;
    use core::{fmt::Write as _, time::Duration};

    use tenure_core::{Nonce, RequestKind};

    use super::{super::*, *};

    #[test]
    fn a_command_is_a_list_of_strings() {
        let nonce = Nonce::from_bytes([0xab; 16]);
        let request = RequestKind::Renew { nonce, term: Duration::from_secs(30) };
        let written = |lock: &[u8]| {
            let (_, Step::Send(command)) = start(Layout::Standalone, lock, request) else {
                panic!("nothing to send")
            };
            let mut text = String::new();
            write!(text, "{}", body(&command)).map(|()| text)
        };
        let body = written(b"a\"b").unwrap();
        assert!(body.starts_with("[\"EVALSHA\",\""), "{body}");
        let end = ",\"1\",\"a\\\"b\",\"abababababababababababababababab\",\"30000\"]";
        assert!(body.ends_with(end), "{body}");
        assert!(written(b"\xff").is_err());
    }

    #[test]
    fn an_answer_is_read() {
        assert_eq!(read(br#"{"result":"granted 34"}"#), Answer::Text(b"granted 34"));
        assert_eq!(read(br#"{"error":"NOSCRIPT No"}"#), Answer::Error(b"NOSCRIPT No"));
        for body in [&b"<html>"[..], b"", br#"{"result":null}"#, br#"{"result":["a"]}"#] {
            assert_eq!(read(body), Answer::Other);
        }
    }
}
