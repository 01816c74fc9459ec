//! A mock SQL Server for tests, since no real one is available where they run.
//!
//! Microsoft's `mssql-mock-tds` implements the protocol. The mock recognises each statement of
//! Tenure's dialect by its text, and applies its effect to a small [model](Model) of a database.
//! This shows that the client library, the adapter and the reply parsing work together, also when
//! connections break and servers are killed. **It does not execute SQL**: only a real server, named
//! by `TENURE_SQLSERVER_URL`, shows whether the statements do what the model does.
//!
//! The model has no row locks, so nothing waits for one. A rollback only frees application locks.

mod model;
mod process;
mod serve;
mod wire;

use std::{
    io,
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    thread,
};

pub use model::{Mirroring, Model};
pub use process::{VARIABLE, served};
use tokio::sync::oneshot;

/// The user and password that the mock accepts, as written in a URL.
pub const LOGIN: &str = "tenure:pass%40word";

/// A mock server on a thread of this process. Dropping it stops the server.
#[derive(Debug)]
pub struct MockServer {
    port: u16,
    model: Model,
    _shutdown: oneshot::Sender<()>,
}

impl MockServer {
    /// Starts a server without any tables.
    ///
    /// # Errors
    ///
    /// There is no free port.
    pub fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let port = listener.local_addr()?.port();
        let model = Model::default();
        let (shutdown, dropped) = oneshot::channel();
        let served = model.clone();
        thread::spawn(move || {
            process::block_on(async {
                tokio::select! {
                    served = serve::serve(listener, served) => served,
                    _ = dropped => Ok(()),
                }
            })
        });
        Ok(Self { port, model, _shutdown: shutdown })
    }

    /// Returns its port on 127.0.0.1.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Returns its database model.
    #[must_use]
    pub const fn model(&self) -> &Model {
        &self.model
    }

    /// Returns the URL of its database, with this scheme.
    #[must_use]
    pub fn url(&self, scheme: &str) -> String {
        url(scheme, self.port)
    }
}

/// Returns the URL of the database of the mock server on `port`.
#[must_use]
pub fn url(scheme: &str, port: u16) -> String {
    format!("{scheme}://{LOGIN}@127.0.0.1:{port}/locks?encrypt=false")
}

/// Returns the path of the database file in `folder`.
fn file(folder: &Path) -> PathBuf {
    folder.join("database")
}
