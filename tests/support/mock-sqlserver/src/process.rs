use std::{
    env,
    error::Error,
    io,
    net::{Ipv4Addr, TcpListener},
    path::Path,
};

use tokio::runtime;

use crate::{Model, file, serve::serve};

/// Set to `PORT FOLDER`, it makes a program that calls [`served`] such a server.
pub const VARIABLE: &str = "TENURE_MOCK_SQLSERVER";

/// Whether this process was started to be a stand-in for SQL Server, which has ended then. For the
/// beginning of `main`: a test can kill and restart its own program.
#[must_use]
pub fn served() -> bool {
    let Ok(place) = env::var(VARIABLE) else { return false };
    if let Err(error) = serve_at(&place) {
        eprintln!("{error}");
    }
    true
}

fn serve_at(place: &str) -> Result<(), Box<dyn Error>> {
    let (port, folder) = place.split_once(' ').ok_or("PORT FOLDER was expected")?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port.parse()?))?;
    let model = Model::kept_in(&file(Path::new(folder)))?;
    println!("serves");
    Ok(block_on(serve(listener, model))?)
}

pub(crate) fn block_on(serving: impl Future<Output = io::Result<()>>) -> io::Result<()> {
    runtime::Builder::new_current_thread().enable_all().build()?.block_on(serving)
}
