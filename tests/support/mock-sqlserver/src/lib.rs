//! A stand-in for SQL Server in tests.
//!
//! There is no SQL Server to be had where the tests run. What speaks the protocol here is Microsoft's own
//! `mssql-mock-tds`, and it was taught the statements of Tenure's dialect, each by its text, and what they
//! come to in a small [model](Model) of a database. So it shows that the client library, the adapter and
//! the reading of answers work together, with connections that break and servers that are killed. **It
//! does not execute SQL**: whether the texts do what the model does is only seen on a real server, where
//! `TENURE_SQLSERVER_URL` names one.
//!
//! Left out are locks on rows, and so all that waits for one, and rollbacks of anything but a lock.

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

/// Who may log in, and how.
pub const LOGIN: &str = "tenure:pass%40word";

/// A server in a thread of this process. It ends with the value.
#[derive(Debug)]
pub struct MockServer {
    port: u16,
    model: Model,
    _end: oneshot::Sender<()>,
}

impl MockServer {
    /// Starts one without any tables.
    ///
    /// # Errors
    ///
    /// There is no free port.
    pub fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let port = listener.local_addr()?.port();
        let (model, (end, ended)) = (Model::default(), oneshot::channel());
        let served = model.clone();
        thread::spawn(move || {
            process::block_on(async {
                tokio::select! {
                    served = serve::serve(listener, served) => served,
                    _ = ended => Ok(()),
                }
            })
        });
        Ok(Self { port, model, _end: end })
    }

    /// Where it listens on 127.0.0.1.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// What it knows.
    #[must_use]
    pub const fn model(&self) -> &Model {
        &self.model
    }

    /// The address of its database, for this scheme.
    #[must_use]
    pub fn url(&self, scheme: &str) -> String {
        url(scheme, self.port)
    }
}

/// The address of a stand-in's database.
#[must_use]
pub fn url(scheme: &str, port: u16) -> String {
    format!("{scheme}://{LOGIN}@127.0.0.1:{port}/locks?encrypt=false")
}

/// The database's file in a folder.
fn file(folder: &Path) -> PathBuf {
    folder.join("database")
}
