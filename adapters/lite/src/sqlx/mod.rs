//! PostgreSQL's lease table, on the application's pool of sqlx.

mod connection;
mod fenced;
mod fenced_error;
mod fenced_lock;
mod table_gate;

use alloc::{boxed::Box, string::String, sync::Arc};
use core::{fmt, pin::Pin, time::Duration};

use sqlx::PgPool;
use tenure_core::Reply;
use tenure_dialects::{
    postgres::{
        reservation,
        settings::{self, Settings, SettingsIssue},
    },
    sql::{Answer, Conversation as _, DialectError, NAME_MAX, Step},
};

use self::{
    connection::{Connection, cells},
    table_gate::TableGate,
};
pub use self::{fenced::fenced, fenced_error::FencedError};
use crate::{
    backend::{Backend, BackendError, Request},
    client::Client,
    error::Error,
    host::Host,
    pool_queue::PoolQueue,
    preflight::{self, SelfCheck},
    tokio::Tokio,
};

/// Creates a client on a PostgreSQL pool. It takes a connection for each request, and none while a
/// lock is held or awaited. The pool's `search_path` selects the schema of Tenure's tables.
///
/// # Errors
///
/// [`Error::Invalid`] if the pool is closed.
pub fn sqlx(pool: PgPool) -> Result<Client<Tokio, Sqlx>, Error> {
    if pool.is_closed() {
        return Err(Error::invalid("the pool is closed"));
    }

    let queue = Arc::new(PoolQueue::new(pool.options().get_max_connections() as usize));
    let backend = Sqlx { pool, queue, checked: Arc::new(SelfCheck::new()), table: Arc::default() };
    Ok(Client::new(Tokio, backend, Tokio::spawn))
}

/// The backend of [`sqlx()`].
#[derive(Clone)]
pub struct Sqlx {
    pool: PgPool,
    queue: Arc<PoolQueue>,
    checked: Arc<SelfCheck<()>>,
    table: Arc<TableGate>,
}

impl Backend for Sqlx {
    const HAS_RESERVATIONS: bool = true;

    type Future = Pin<Box<dyn Future<Output = Result<Reply, BackendError>> + Send>>;

    fn execute(&mut self, _: &impl Host, request: Request) -> Self::Future {
        Box::pin(self.clone().run(request))
    }

    fn validate(&self, name: &str) -> Result<(), Error> {
        if name.len() > NAME_MAX { Err(Error::invalid(DialectError::NameTooLong)) } else { Ok(()) }
    }
}

impl Sqlx {
    async fn run(self, request: Request) -> Result<Reply, BackendError> {
        let Request { ref name, kind, timeout, seniority, .. } = request;
        let mut connection = self.queue.borrow(&request, self.checked_connection(timeout)).await?;

        let mut buffer = reservation::Buffer::default();
        let (mut conversation, mut step) =
            reservation::start(name.as_bytes(), kind, seniority, timeout, &mut buffer);
        loop {
            let statement = match step {
                Step::Send(statement) => statement,
                Step::Done(outcome) => {
                    let reply =
                        outcome.map_err(|error| BackendError::new(error.failure(), error))?;
                    request.explain(reservation::refusal(reply));
                    return Ok(reply);
                }
            };
            step = match connection.query(connection::bind(&statement)).await? {
                Some(row) => conversation.next(Answer::Row(&cells(&row))),
                None => conversation.next(Answer::done(0, 0)),
            };
        }
    }

    async fn checked_connection(&self, timeout: Duration) -> Result<Connection, BackendError> {
        let wait = self.table.take_turn(timeout)?;
        let mut connection = Connection::acquire(&self.pool).await?;
        self.checked.get_or_run(self_check(&mut connection)).await?;
        self.table.pass(&mut connection, wait).await?;
        Ok(connection)
    }
}

/// Omits the pool's options.
impl fmt::Debug for Sqlx {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sqlx").finish_non_exhaustive()
    }
}

/// Refuses an unsafe server, and logs the other settings issues.
async fn self_check(connection: &mut Connection) -> Result<(), BackendError> {
    let row = connection.query(sqlx::query(settings::QUERY)).await?;
    let row = row.as_ref().map(cells).unwrap_or_default();

    // A pooler only makes waiters poll, which this client does in any case.
    for issue in Settings::read(&row).concerns().filter(|issue| *issue != SettingsIssue::Pooled) {
        let mut text = String::from(issue.text());
        if let Some(remedy) = issue.statement(&row) {
            text.extend([": ", remedy]);
        }
        preflight::report(issue.is_unsafe(), text)?;
    }
    Ok(())
}
