//! Runs the mock server as a separate process, which keeps its tables in a file.

use std::{
    env,
    error::Error,
    io,
    net::{Ipv4Addr, TcpListener},
    path::Path,
};

use tokio::runtime;

use crate::{Model, file, serve::serve};

/// The environment variable that makes [`served`] run a mock server. Its value is `PORT FOLDER`.
pub const VARIABLE: &str = "TENURE_MOCK_SQLSERVER";

/// Runs a mock server until it ends if [`VARIABLE`] is set, and returns whether it was set. Call it
/// at the start of `main`, so that a test can run its own program as a server to kill and restart.
#[must_use]
pub fn served() -> bool {
    let Ok(spec) = env::var(VARIABLE) else { return false };
    if let Err(error) = serve_at(&spec) {
        eprintln!("{error}");
    }
    true
}

fn serve_at(spec: &str) -> Result<(), Box<dyn Error>> {
    let (port, folder) = spec.split_once(' ').ok_or("PORT FOLDER was expected")?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port.parse()?))?;
    let model = Model::open(&file(Path::new(folder)))?;

    // The parent waits for this line before it connects.
    println!("serves");
    Ok(block_on(serve(listener, model))?)
}

pub(crate) fn block_on(serving: impl Future<Output = io::Result<()>>) -> io::Result<()> {
    runtime::Builder::new_current_thread().enable_all().build()?.block_on(serving)
}
