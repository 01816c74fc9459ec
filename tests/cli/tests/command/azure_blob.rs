//! The command on the emulator of Azure Blob Storage.

use tenure_servers::{azurite, url};

use crate::checks::{Fence, is_prepared, serves};

#[test]
fn azures_blobs() {
    let server = azurite::start_blobs().unwrap();
    let url = url("azure-blob+http", &[server.port()]);
    is_prepared(&url);
    serves(&url, Fence::Its);
}
