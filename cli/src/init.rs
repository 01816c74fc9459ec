use std::{ffi::OsString, time::Duration};

use tokio::time::timeout;

use crate::{doctor::scope_line, exit::Failure, manual::print, run::say, store::Address};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Creates what a database needs to be a store, and shows the scope that the URL resolves to.
pub(crate) async fn main(url: Option<OsString>) -> Result<u8, Failure> {
    let address = Address::of_url(url)?;
    let outcome = address.init().await;
    let exists = match &address {
        // Opening a folder would create it.
        Address::File(folder) => folder.is_dir(),
        Address::Server { kind, .. } => outcome.is_ok() || !kind.needs_init(),
    };
    if exists {
        // The outcome stands even if this fails: an administrator's login may be unfit for locking.
        match timeout(CONNECT_TIMEOUT, address.open()).await {
            Ok(Ok(opened)) => drop(print(scope_line(&*opened.store()).as_bytes())),
            Ok(Err(_)) | Err(_) if outcome.is_err() => {}
            Ok(Err(failure)) => unknown_scope(&failure.text),
            Err(_) => unknown_scope("the connection timed out"),
        }
    }
    outcome.map(|()| 0)
}

fn unknown_scope(cause: &str) {
    say(&format!("warning: the store is initialised, but its scope cannot be shown: {cause}"));
}
