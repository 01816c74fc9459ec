//! Wakes Python's dispatcher thread from any thread, without the GIL.

use std::{
    io::Write as _,
    mem,
    net::TcpStream,
    sync::{Arc, Mutex},
    task::{Wake, Waker},
};

use pyo3::prelude::*;
use tenure_support::locked;

/// The keys of the operations that should be polled again.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Mailbox(Arc<Shared>);

struct Shared {
    keys: Mutex<Vec<u64>>,
    /// One end of a `socket.socketpair`, which may be a Unix socket. It gets a byte when `keys`
    /// stops being empty.
    socket: TcpStream,
}

#[pymethods]
impl Mailbox {
    /// Takes over a non-blocking socket that Python has detached.
    #[new]
    fn new(socket: RawSocket) -> Self {
        Self(Arc::new(Shared { keys: Mutex::default(), socket: adopt(socket) }))
    }

    fn take(&self) -> Vec<u64> {
        mem::take(&mut locked(&self.0.keys))
    }
}

impl Mailbox {
    /// Returns a waker that posts `key`.
    pub(crate) fn waker(&self, key: u64) -> Waker {
        Waker::from(Arc::new(Post { mailbox: Arc::clone(&self.0), key }))
    }
}

// A waker that adds its key to the mailbox.
struct Post {
    mailbox: Arc<Shared>,
    key: u64,
}

impl Wake for Post {
    fn wake(self: Arc<Self>) {
        let mut keys = locked(&self.mailbox.keys);
        keys.push(self.key);
        let first = keys.len() == 1;
        drop(keys);
        if first {
            // Ignore an error. Either the socket is full, which also wakes the reader, or nothing
            // reads it any more.
            drop((&self.mailbox.socket).write(&[0]));
        }
    }
}

#[cfg(unix)]
type RawSocket = std::os::fd::RawFd;
#[cfg(windows)]
type RawSocket = std::os::windows::io::RawSocket;

#[cfg(unix)]
fn adopt(socket: RawSocket) -> TcpStream {
    // SAFETY: the only caller passes the result of `socket.detach()`, which gives up ownership.
    unsafe { std::os::fd::FromRawFd::from_raw_fd(socket) }
}

#[cfg(windows)]
fn adopt(socket: RawSocket) -> TcpStream {
    // SAFETY: the only caller passes the result of `socket.detach()`, which gives up ownership.
    unsafe { std::os::windows::io::FromRawSocket::from_raw_socket(socket) }
}
