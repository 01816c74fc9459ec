//! The watchdog's end of the socket to its parent process, `tenure run`. It receives orders, and
//! sends notes about what has happened to the command.

use std::{
    io::{ErrorKind, Read, Write},
    os::{
        fd::{AsFd, BorrowedFd},
        unix::net::UnixStream,
    },
};

use nix::unistd::Pid;

use crate::{
    exit::Failure,
    run::wire::{self, Limits, Note, Order},
};

/// The error for a parent, `tenure run`, that has exited.
pub(super) struct Gone;

/// The watchdog's connection to `tenure run`.
pub(super) struct Parent {
    control: UnixStream,
    received: Vec<u8>,
}

impl Parent {
    pub(super) fn new(control: UnixStream) -> Self {
        Self { control, received: Vec::new() }
    }

    /// Blocks until the first order arrives, and then makes the socket non-blocking.
    pub(super) fn first_limits(&mut self) -> Result<Limits, Failure> {
        let mut bytes = [0; Order::SIZE];
        self.control
            .read_exact(&mut bytes)
            .map_err(|_| Failure::system("tenure ended before the command was started"))?;
        self.control.set_nonblocking(true).map_err(Failure::system)?;
        match Order::decode(bytes) {
            Some(Order::Stop(limits)) => Ok(limits),
            Some(Order::Signal(_)) | None => {
                Err(Failure::usage("the watchdog received an invalid message from its parent"))
            }
        }
    }

    /// Returns the next order, or `None` if none has arrived. An invalid one counts as [`Gone`].
    pub(super) fn next_order(&mut self) -> Option<Result<Order, Gone>> {
        loop {
            if let Some((order, _)) = self.received.split_first_chunk::<{ Order::SIZE }>() {
                let order = Order::decode(*order).ok_or(Gone);
                self.received.drain(..Order::SIZE);
                return Some(order);
            }
            let mut bytes = [0; 16 * Order::SIZE];
            match self.control.read(&mut bytes) {
                Ok(0) => return Some(Err(Gone)),
                Ok(count) => self.received.extend(bytes.iter().take(count)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return None,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(_) => return Some(Err(Gone)),
            }
        }
    }

    /// Sends the command's process ID, which comes before the first note.
    pub(super) fn send_leader(&mut self, leader: Option<Pid>) {
        let _gone = self.control.write_all(&wire::encode_leader(leader));
    }

    pub(super) fn send(&mut self, note: Note) {
        // A failed write means that the parent is gone, which `next_order` detects.
        let _gone = self.control.write_all(&[note as u8]);
    }
}

impl AsFd for Parent {
    /// Returns the socket, which becomes readable when an order arrives or the parent exits.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.control.as_fd()
    }
}
