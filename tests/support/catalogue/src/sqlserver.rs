//! SQL Server is tested on a stand-in, which is the test's own program in another process. That
//! program's `main` must call `tenure_mock_sqlserver::served` first.

use anyhow::Result;
use tenure_mock_sqlserver as stand_in;
use tenure_servers::{Server, this_program};

pub(crate) fn start() -> Result<Vec<Server>> {
    Ok(vec![this_program::start(stand_in::VARIABLE)?])
}

pub(crate) fn url(scheme: &str, ports: &[u16]) -> String {
    stand_in::url(scheme, ports[0])
}
