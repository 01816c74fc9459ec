//! Converts the error responses of Azure Storage and Cosmos DB.

use std::fmt::Display;

use serde_json::Value;
use tenure_core::Failure;
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{http::Response, server_text};

/// Only an error body of at most this many bytes is searched for a code and a message.
const MAX_ERROR_BODY: usize = 64 << 10;

/// Creates the error for an unexpected `response` from `server`. The message has the dialect's
/// `explanation`, followed by the service's status, code and text.
#[must_use]
pub fn service_error(
    server: &dyn Display,
    response: &Response,
    failure: Failure,
    explanation: &dyn Display,
) -> StoreError {
    let (code, message) = code_and_message(response);
    let kind = kind(response, code.as_deref().unwrap_or_default(), &message);
    let mut text = if kind == ErrorKind::Authentication {
        format!(
            "{server}: the service rejected the credentials: check the account name and the key, \
             or that the signature or token is complete and has not expired"
        )
    } else {
        format!("{server}: {explanation}")
    };
    text += &format!(" (HTTP {}", response.status);
    if let Some(code) = &code {
        text += &format!(" {code}");
    }
    let substatus = response.header("x-ms-substatus").and_then(|value| value.parse::<u32>().ok());
    if let Some(substatus) = substatus {
        text += &format!(", substatus {substatus}");
    }
    if !message.is_empty() {
        text += &format!(": {message}");
    }
    text.push(')');

    let code = code.unwrap_or_else(|| response.status.to_string());
    StoreError::new(failure, text).with_kind(kind).with_code(code)
}

/// Creates the error for an [`Identity`](crate::Identity) that gave no token.
#[must_use]
pub fn identity_error(server: &dyn Display, error: &dyn Display) -> StoreError {
    StoreError::not_sent(format!(
        "{server}: cannot get a Microsoft Entra token: {error}; check the identity's configuration"
    ))
    .with_kind(ErrorKind::Authentication)
}

/// Extracts the error code and message. Blob Storage answers in XML, Table Storage in OData JSON,
/// and Cosmos DB in plain JSON. A response to `HEAD` has only a header and the status line.
fn code_and_message(response: &Response) -> (Option<String>, String) {
    let body: &[u8] = if response.body.len() <= MAX_ERROR_BODY { &response.body } else { &[] };
    let body = String::from_utf8_lossy(body);
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    let field = |pointer| json.pointer(pointer).and_then(Value::as_str);
    let element = |name| {
        let (_, rest) = body.split_once(&format!("<{name}>"))?;
        rest.split_once('<').map(|(text, _)| text)
    };

    let code = (response.header("x-ms-error-code"))
        .or_else(|| field("/odata.error/code"))
        .or_else(|| field("/code"))
        .or_else(|| element("Code"))
        .filter(|code| (1..=64).contains(&code.len()))
        .filter(|code| code.bytes().all(|byte| byte.is_ascii_alphanumeric()));
    let message = field("/odata.error/message/value")
        .or_else(|| field("/message"))
        .or_else(|| element("Message"))
        .unwrap_or(&response.reason);
    // The other lines have request ids, times and the text that was signed.
    let first_line = message.trim().lines().next().unwrap_or_default();
    (code.map(str::to_owned), server_text(first_line, []))
}

/// Classifies an error response by its HTTP status, Cosmos DB's substatus and the error code.
fn kind(response: &Response, code: &str, message: &str) -> ErrorKind {
    match (response.status, response.header("x-ms-substatus"), code) {
        // Cosmos DB is changing its write region, or no replica has caught up yet.
        (403, Some("3" | "1008"), _) | (404, Some("1002"), _) => ErrorKind::Unreachable,
        (401, ..) | (403, _, "AuthenticationFailed" | "InvalidAuthenticationInfo") => {
            ErrorKind::Authentication
        }
        // Azurite has one code for a wrong signature and for a missing permission.
        (403, ..) if message.contains("failed to authenticate") => ErrorKind::Authentication,
        (403, ..) => ErrorKind::Permission,
        (404, _, "BlobNotFound") => ErrorKind::Other,
        (404, ..) => ErrorKind::NotInitialised,
        (400, _, "InvalidUri" | "InvalidResourceName" | "OutOfRangeInput") => {
            ErrorKind::InvalidAddress
        }
        (429, ..) | (503, _, "ServerBusy") => ErrorKind::Overloaded,
        (408 | 410 | 500.., ..) => ErrorKind::Unreachable,
        _ => ErrorKind::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_gives_a_kind_a_code_and_the_first_line() {
        use ErrorKind::*;
        let xml =
            "<Error><Code>ServerBusy</Code><Message>Over the limit.\nTime:1</Message></Error>";
        let odata = r#"{"odata.error":{"code":"TableNotFound","message":{"value":"No table."}}}"#;
        let cosmos = r#"{"code":"Forbidden","message":"Moved.\u001b[2J\r\nActivityId: 1"}"#;
        let denied = "x-ms-error-code: AuthorizationPermissionMismatch\n";

        // Each case is a response's status, headers and body, and then the error's expected kind,
        // code and end of message.
        for (status, headers, body, kind, code, end) in [
            (503, "", xml, Overloaded, "ServerBusy", "(HTTP 503 ServerBusy: Over the limit.)"),
            (404, "", odata, NotInitialised, "TableNotFound", "TableNotFound: No table.)"),
            (403, "x-ms-substatus: 3\n", cosmos, Unreachable, "Forbidden", "3: Moved.\\u{1b}[2J)"),
            (403, denied, "", Permission, "AuthorizationPermissionMismatch", "Mismatch)"),
            (401, "", "", Authentication, "401", "has not expired (HTTP 401)"),
            (429, "", r#"{"code":"a b"}"#, Overloaded, "429", "why (HTTP 429)"),
            (502, "", "<html>proxy</html>", Unreachable, "502", "why (HTTP 502)"),
        ] {
            let response = Response::new(status, headers, body);
            let error = service_error(&"host", &response, Failure::Unknown, &"why");
            assert_eq!((error.kind(), error.code()), (kind, Some(code)), "{error}");
            assert!(error.to_string().ends_with(end), "{error}");
        }
    }
}
