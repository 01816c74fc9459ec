//! The command on the emulators of Cosmos DB and Azure Table Storage.

use tenure_servers::{azurite, cosmos, url};

use crate::checks::{Fence, is_prepared, serves};

#[test]
fn azures_records() {
    let (cosmos, tables) = (cosmos::start().unwrap(), azurite::start_tables().unwrap());
    for (scheme, port) in [("cosmos+http", cosmos.port()), ("azure-table+http", tables.port())] {
        let url = url(scheme, &[port]);
        is_prepared(&url);
        serves(&url, Fence::Its);
    }
}
