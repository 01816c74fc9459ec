use tenure_dialects::azure_blob::DialectError;
use tenure_store::ConnectError;

use crate::container::{Container, read};

/// Creates the URL's container unless it exists. Requires the account key or an account SAS.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if the URL is malformed; [`ConnectError::Unreachable`] if the service
/// does not respond or refuses the request.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let container = Container::parse(url, None)?;
    let answer = container.send_to_container("PUT", "restype=container").await;
    let answer = answer.map_err(ConnectError::Unreachable)?;
    match answer.status {
        // 201 means that the container was created, and 409 that it already exists.
        201 | 409 => Ok(()),
        _ => Err(ConnectError::Unreachable(
            container.error(DialectError::of(read(&answer)), [&answer]),
        )),
    }
}
