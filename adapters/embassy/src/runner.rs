use core::{fmt, pin::pin, time::Duration};

use embedded_io_async::{Read, Write};
use tenure_dialects::redis::client::internal::{BUFFER, Bare, Handshake, Need, Setup};

use crate::{Connect, Options, dispatcher::Dispatcher, options::CONNECT_TIMEOUT, slot::Slot};

/// Sends the requests of `N` locks over one connection.
///
/// It connects when it has a request. It connects again after an I/O error, a timeout, or an error
/// that a new connection or login can cure, such as `READONLY` or `NOAUTH`.
pub struct Runner<'a, const N: usize> {
    slots: [&'a Slot<'a>; N],
}

impl<'a, const N: usize> Runner<'a, N> {
    pub(crate) const fn new(slots: [&'a Slot<'a>; N]) -> Self {
        Self { slots }
    }

    /// Drives the locks, and never returns. Run it in its own task. On each connection it logs in,
    /// selects the database, and refuses a server that is unsafe for locks.
    pub async fn run_with(&mut self, mut server: impl Connect, options: Options<'_>) -> ! {
        self.drive(&mut server, Handshake::new(options.redis), options.connect_timeout).await
    }

    /// Like [`run_with`](Self::run_with), but takes less flash, and sends no `AUTH`, `SELECT` or
    /// self-check. Check the server with `tenure doctor` instead.
    ///
    /// [`Connect::connect`] may send commands of its own. The runner skips their replies, including most
    /// errors: after the `SELECT` of a database that does not exist, it locks in database 0.
    pub async fn run(&mut self, mut server: impl Connect) -> ! {
        self.drive(&mut server, Bare, CONNECT_TIMEOUT).await
    }

    async fn drive(&self, server: &mut impl Connect, setup: impl Setup, timeout: Duration) -> ! {
        let mut dispatcher = Dispatcher::new(&self.slots, setup, timeout);
        loop {
            dispatcher.need().await;
            dispatcher.connect();
            let mut socket = dispatcher.during(pin!(server.connect())).await;
            if let Some(Some(socket)) = &mut socket {
                dispatcher.session().connected();
                transfer(&mut dispatcher, socket).await;
            }
            dispatcher.session().closed();
            dispatcher.session().close();
        }
    }
}

/// Moves bytes until the socket fails, or the session gives it up.
async fn transfer(
    dispatcher: &mut Dispatcher<'_, impl Setup>,
    socket: &mut (impl Read + Write),
) -> Option<()> {
    let mut buffer = [0; BUFFER];
    loop {
        match dispatcher.need().await {
            Need::Write => {
                let Some((bytes, is_last)) = dispatcher.write(&mut buffer) else { continue };
                dispatcher.during(pin!(socket.write_all(bytes))).await?.ok()?;
                if is_last {
                    dispatcher.during(pin!(socket.flush())).await?.ok()?;
                }
            }
            Need::Read => {
                let mut bytes = [0; 128];
                let length = dispatcher.during(pin!(socket.read(&mut bytes))).await?.ok()?;
                dispatcher.received(bytes.get(..length).filter(|it| !it.is_empty())?, &mut buffer);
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
