use core::{cell::RefCell, fmt, pin::pin, time::Duration};

use embedded_io_async::{Read, Write};
use tenure_dialects::redis::client::internal::{BUFFER, Bare, Handshake, Need, Setup};

use crate::{
    Connect, Options,
    dispatcher::Dispatcher,
    link::{Link, LinkState},
    options::CONNECT_TIMEOUT,
    slot::Slot,
};

/// Sends the requests of `N` locks over one connection.
///
/// It connects when it has a request. It connects again after an I/O error, a timeout, or an error
/// that a new connection or login can cure, such as `READONLY` or `NOAUTH` (for `NOPERM`, once in
/// 30 s).
///
/// With no lease and no release pending, it backs off to at most 30 s between connects that keep
/// failing. Requests fail meanwhile with the last connect's error.
pub struct Runner<'a, const N: usize> {
    link: Link<'a, N>,
}

impl<'a, const N: usize> Runner<'a, N> {
    pub(crate) const fn new(slots: [&'a Slot<'a>; N], state: &'a RefCell<LinkState>) -> Self {
        Self { link: Link { slots, state } }
    }

    /// Returns a handle to this runner's connection, for use while it runs.
    #[must_use]
    pub const fn link(&self) -> Link<'a, N> {
        self.link
    }

    /// Drives the locks, and never returns. Run it in its own task. On each connection it logs in,
    /// selects the database, and refuses a server that is unsafe for locks.
    pub async fn run_with(&mut self, mut server: impl Connect, options: Options<'_>) -> ! {
        self.drive(&mut server, Handshake::new(options.redis), options.connect_timeout).await
    }

    /// Like [`run_with`](Self::run_with), but takes less flash, and sends no `AUTH`, `SELECT` or
    /// self-check. Check the server with `tenure doctor` instead.
    ///
    /// [`Connect::connect`] may send commands of its own. The runner skips their replies, including
    /// most errors: after the `SELECT` of a database that does not exist, it locks in database 0.
    pub async fn run(&mut self, mut server: impl Connect) -> ! {
        self.drive(&mut server, Bare, CONNECT_TIMEOUT).await
    }

    async fn drive(&self, server: &mut impl Connect, setup: impl Setup, timeout: Duration) -> ! {
        let mut dispatcher = Dispatcher::new(&self.link.slots, self.link.state, setup, timeout);
        loop {
            dispatcher.need().await;
            dispatcher.connect();
            let mut socket = dispatcher.during(pin!(server.connect())).await;
            if let Some(Some(socket)) = &mut socket {
                dispatcher.session().connected();
                if let Some(error) = transfer(&mut dispatcher, socket).await {
                    dispatcher.socket_failed(&error);
                }
            }
            dispatcher.session().closed();
            dispatcher.session().close();
        }
    }
}

/// Moves bytes until the socket ends, or the session gives it up. Returns the socket's error, if
/// any.
async fn transfer<S: Read + Write>(
    dispatcher: &mut Dispatcher<'_, impl Setup>,
    socket: &mut S,
) -> Option<S::Error> {
    let mut buffer = [0; BUFFER];
    loop {
        match dispatcher.need().await {
            Need::Write => {
                let Some((bytes, is_last)) = dispatcher.write(&mut buffer) else { continue };
                if let Err(error) = dispatcher.during(pin!(socket.write_all(bytes))).await? {
                    return Some(error);
                }
                if is_last && let Err(error) = dispatcher.during(pin!(socket.flush())).await? {
                    return Some(error);
                }
            }
            Need::Read => {
                let mut bytes = [0; 128];
                let length = match dispatcher.during(pin!(socket.read(&mut bytes))).await? {
                    Ok(length) => length,
                    Err(error) => return Some(error),
                };
                // A read of zero bytes is the end of the stream.
                if length == 0 {
                    return None;
                }
                dispatcher.received(bytes.get(..length)?, &mut buffer);
            }
            Need::Close | Need::Connect | Need::Nothing => return None,
        }
    }
}

impl<const N: usize> fmt::Debug for Runner<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runner").finish_non_exhaustive()
    }
}
