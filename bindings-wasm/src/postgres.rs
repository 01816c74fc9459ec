//! Operations on PostgreSQL's lease table. JavaScript sends each statement through the user's
//! client. [`crate::conversation`] explains the `question` and the `exchange` of each function.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};
use core::time::Duration;

use tenure_core::{
    Leader as Leading, PermitReply, ReadToken, Reply, RequestKind as Request, Seniority, Token,
};
#[cfg(feature = "postgres")]
use tenure_dialects::postgres::table_lock::{FIRST_PROBE_TIMEOUT, PROBE_TIMEOUT, Table};
use tenure_dialects::{
    postgres::{
        self, CHANNEL, SCHEMA, batches, fence,
        leader::{self, Kind},
        lease, permit, replication, reservation,
        settings::{QUERY, Settings, SettingsIssue},
        shared,
    },
    sql::{Answer, Cell, Conversation, DialectError, ErrorCode, Key, Statement, Step, Value},
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

#[cfg(feature = "postgres")]
use crate::permit::PermitState;
use crate::{
    conversation::{Exchange, LockRequest, Stop, dialect},
    js::{
        convert::{Bytes, ToJs},
        declare::{js_struct, typescript},
        host,
    },
    leaders::{LeaderRecord, published},
    settings::{REPLICA, level, lines},
};

type Micros = Duration;

/// How long the server waits for a row that another session has locked.
pub(crate) const ROW_TIMEOUT: Duration = Duration::from_secs(1);

/// The same for a batch. It leaves its requests time to be sent alone.
const BATCH_TIMEOUT: Duration = Duration::from_millis(100);

/// A statement's parameter. A `bigint` is passed as text, which every client takes.
pub(crate) enum SqlValue {
    Text(String),
    Bytes(Bytes),
}

typescript!("export type SqlValue = string | Uint8Array;");

js_struct! {
    struct SqlStatement: ToJs { text: String, values: Vec<SqlValue> }
}

js_struct! {
    /// The first row with each cell as text or bytes, or an SQLSTATE. Neither is set if there is no
    /// row. `notices` has the routine of each notice that arrived meanwhile.
    struct SqlResponse: FromJs {
        row: Option<Vec<Option<Bytes>>>, error: Option<String>, notices: Vec<Bytes>
    }
}

#[cfg(feature = "postgres")]
js_struct! {
    /// The query that shows whether `table` is locked, and the `message` if it is.
    struct TableProbe: ToJs { table: String, text: String, message: String }
}

js_struct! {
    struct PostgresLeader: FromJs { lock: String, leader: Option<Leading>, value: String }
}

js_struct! {
    struct PostgresRead: FromJs {
        resource: String,
        token: Token,
        install: bool,
        timeout: Option<Micros>,
    }
}

js_struct! {
    /// Without a `timeout`, the session's `lock_timeout` limits the wait for the fence's row.
    struct PostgresOffer: FromJs { resource: String, token: Token, timeout: Option<Micros> }
}

#[cfg(feature = "postgres")]
js_struct! {
    struct PostgresPermit: FromJs { lock: String, request: Request, permit: PermitState }
}

#[cfg(feature = "postgres")]
js_struct! {
    struct PostgresLock: FromJs { lock: String, request: Request, seniority: Option<Seniority> }
}

type Postgres = Exchange<SqlStatement, SqlResponse>;

#[cfg(feature = "postgres")]
dialect! {
    /// Runs a lock request.
    fn postgres_lock(
        question: PostgresLock,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Reply, Stop> {
        let PostgresLock { lock, request, seniority } = question;
        let buffer = &mut reservation::Buffer::default();
        run(reservation::start(lock.as_bytes(), request, seniority, ROW_TIMEOUT, buffer), exchange)
    }

    /// Runs either acquires or releases as one statement. One without a reply must be sent alone.
    fn postgres_batch(
        requests: Vec<PostgresLock>,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Vec<Option<Reply>>, Stop> {
        let mut rows = Vec::new();
        let mut waiters = Vec::new();
        let mut names = Vec::new();
        for PostgresLock { lock, request, seniority } in &requests {
            let lock = lock.as_bytes();
            if let Request::Acquire { nonce, term, .. } = *request {
                let row = batches::acquire(lock, nonce, term, names.len());
                rows.extend_from_slice(&row.map_err(failed)?);
                waiters.extend_from_slice(&batches::waiter(*seniority));
                names.extend_from_slice(lock);
            } else {
                rows.extend_from_slice(&batches::release(lock, request.nonce()).map_err(failed)?);
            }
        }

        let mut replies = Vec::new();
        if waiters.is_empty() {
            run(batches::release_many(rows.as_chunks().0, |reply| replies.push(reply)), exchange)?;
        } else {
            let acquires = rows.as_chunks().0;
            let waiters = waiters.as_chunks().0;
            let keep = |reply| replies.push(Some(reply));
            run(batches::acquire_many(acquires, waiters, &names, BATCH_TIMEOUT, keep), exchange)?;
        }
        Ok(replies)
    }

    /// Runs a reader's request for a shared lock.
    fn postgres_reader(
        question: LockRequest,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Reply, Stop> {
        run(shared::start(question.lock.as_bytes(), question.request, ROW_TIMEOUT), exchange)
    }

    /// Runs a request for a semaphore's permit, and repeats it until it has a reply.
    fn postgres_permit(
        question: PostgresPermit,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<PermitReply, Stop> {
        let lock = question.lock.as_bytes();
        let request = question.permit.request(question.request);
        let mut repeats = 0;
        loop {
            match run(permit::start(lock, request, ROW_TIMEOUT, repeats), exchange)? {
                Some(reply) => return Ok(reply),
                None => repeats += 1,
            }
        }
    }

    /// Returns whether a lock is held.
    fn postgres_taken(
        lock: String,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<bool, Stop> {
        Ok(run(lease::inspect(lock.as_bytes()), exchange)? != lease::Observation::Free)
    }

    /// Returns whether readers hold a lock.
    fn postgres_shared(
        lock: String,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<bool, Stop> {
        let observation = run(lease::inspect(lock.as_bytes()), exchange)?;
        Ok(matches!(observation, lease::Observation::Held { shared: true, .. }))
    }

    /// Checks a reader's token, and may install it. Returns the token of a later writer.
    fn postgres_read(
        question: PostgresRead,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Option<Token>, Stop> {
        let resource = question.resource.as_bytes();
        let token = ReadToken::from_grant(question.token);
        let started = if question.install {
            fence::install_read(resource, token, question.timeout)
        } else {
            fence::admit_read(resource, token)
        };
        Ok(run(started, exchange)?.err().map(|stale| stale.highest))
    }

    /// Installs a token in a fence. If the token is stale, returns the fence's higher token.
    fn postgres_fence(
        question: PostgresOffer,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Option<Token>, Stop> {
        let PostgresOffer { resource, token, timeout } = question;
        let started = fence::install(resource.as_bytes(), token, timeout);
        Ok(run(started, exchange)?.err().map(|stale| stale.highest))
    }

    /// Checks the server's settings. The session belongs to the application, so Tenure does not
    /// change its settings, just as behind a pooler.
    fn postgres_settings(
        (): (),
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<String, Stop> {
        let response = query(QUERY, exchange)?;
        let row = response.cells();
        let mut settings = Settings::read(&row);
        if settings.has_synchronous_standbys() {
            // If the server refuses the probe, no notice arrives.
            let probed = exchange.send(|| plain(replication::PROBE))?;
            settings = settings.sees_notices(!probed.notices.is_empty());
        }

        let issues = settings.concerns().filter(|&issue| issue != SettingsIssue::Pooled);
        Ok(lines(issues.map(|issue| {
            let is_standby = issue == SettingsIssue::Standby;
            let mut message = String::from(text(issue));
            if let Some(statement) = issue.statement(&row) {
                message.push_str(": ");
                message.push_str(statement);
            }
            let severity = if is_standby { REPLICA } else { level(issue.is_unsafe()) };
            (severity, message)
        })))
    }

    /// Creates Tenure's tables and functions.
    fn postgres_init((): (), exchange: Exchange<SqlStatement, SqlResponse>) -> Result<(), Stop> {
        query(SCHEMA, exchange).map(drop)
    }
}

#[cfg(feature = "postgres_leader")]
dialect! {
    /// Publishes `value` for `leader`, or else reads the leader.
    fn postgres_leader(
        question: PostgresLeader,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Option<LeaderRecord>, Stop> {
        let lock = question.lock.as_bytes();
        let value = question.value.as_bytes();
        let Some(leader) = question.leader else {
            let keep = |leader, remaining, value: &[u8]| {
                LeaderRecord { leader, remaining, value: Bytes(value.into()) }
            };
            return run(leader::look(Kind::Lease, lock, keep), exchange);
        };
        let started = leader::proclaim(Kind::Lease, lock, leader, value, ROW_TIMEOUT);
        published(run(started, exchange)?).map(|()| None)
    }
}

/// Returns the text of an issue. The issues of advisory locks cannot occur here, so their texts are
/// left out of the module.
fn text(issue: SettingsIssue) -> &'static str {
    macro_rules! texts {
        ($($Variant:ident)*) => {
            match issue {
                $(SettingsIssue::$Variant => const { SettingsIssue::$Variant.text() },)*
                _ => "the server has a setting that weakens locks; the command `tenure` names it",
            }
        };
    }
    texts!(
        Standby TooOld Unknown FsyncOff FullPageWritesOff UnloggedTable CrashMarkerLogged
        AsynchronousCommit StrictIsolation SynchronousStandbys Unmaintained NoticesUnseen
        SynchronousStandbyAway ReplicatedStatements WritableByAnon WritableByAuthenticated
    )
}

/// Returns the channel on which releases are announced.
#[wasm_bindgen]
pub fn postgres_channel() -> JsValue {
    CHANNEL.to_js()
}

/// Returns the tables that `statement` locks, with a probe for each. `is_first` selects the timeout.
#[cfg(feature = "postgres")]
#[wasm_bindgen]
pub fn postgres_probes(statement: &str, is_first: bool) -> JsValue {
    let timeout = if is_first { FIRST_PROBE_TIMEOUT } else { PROBE_TIMEOUT };
    let tables = Table::ALL.into_iter().filter(|table| table.is_used_by(statement));
    let probes = tables.map(|table| TableProbe {
        table: table.name().into(),
        text: table.probe(timeout).to_string(),
        message: table.locked().to_string(),
    });
    probes.collect::<Vec<_>>().to_js()
}

/// Returns the payload with which a release of `lock` is announced.
#[wasm_bindgen]
pub fn postgres_payload(lock: &str) -> JsValue {
    Key::of(lock.as_bytes()).to_string().to_js()
}

/// Runs a conversation to its end.
pub(crate) fn run<'a, C: Conversation<'a>>(
    (mut conversation, mut step): (C, Step<'a, C::Reply>),
    exchange: &mut Postgres,
) -> Result<C::Reply, Stop> {
    loop {
        step = match step {
            Step::Send(statement) => {
                let response = send(&statement, exchange)?;
                let cells = response.cells();
                conversation.next(match response.row {
                    Some(_) => Answer::Row(&cells),
                    None => Answer::done(0, 0),
                })
            }
            Step::Done(outcome) => return outcome.map_err(failed),
        };
    }
}

#[inline(never)]
pub(crate) fn send(
    statement: &Statement<'_>,
    exchange: &mut Postgres,
) -> Result<SqlResponse, Stop> {
    let value = |value| match value {
        Value::Integer(number) => SqlValue::Text(number.to_string()),
        Value::Bytes(bytes) => SqlValue::Bytes(Bytes(bytes.into())),
        Value::Text(text) => SqlValue::Text(text.into()),
        _ => unreachable!("the PostgreSQL dialect has no other values"),
    };
    let values = || statement.values().map(value).collect();
    check_response(
        exchange.send(|| SqlStatement { text: statement.text().into(), values: values() })?,
    )
}

pub(crate) fn query(text: &str, exchange: &mut Postgres) -> Result<SqlResponse, Stop> {
    check_response(exchange.send(|| plain(text))?)
}

fn plain(text: &str) -> SqlStatement {
    SqlStatement { text: text.into(), values: Vec::new() }
}

/// Fails if the response is an error, or has a notice about an unreplicated commit. Every operation
/// here ends at its first error.
fn check_response(response: SqlResponse) -> Result<SqlResponse, Stop> {
    let unreplicated = response.notices.iter().find_map(|routine| replication::notice(&routine.0));
    let refused = || Some(postgres::error(ErrorCode::state(response.error.as_ref()?.as_bytes())));
    match unreplicated.or_else(refused) {
        Some(error) => Err(failed(DialectError::Answered(error))),
        None => Ok(response),
    }
}

#[inline(never)]
pub(crate) fn failed(error: DialectError) -> Stop {
    Stop::failed(error.failure(), &error)
}

impl SqlResponse {
    #[inline(never)]
    fn cells(&self) -> Vec<Cell<'_>> {
        let cells = self.row.iter().flatten();
        cells.map(|cell| cell.as_ref().map_or(Cell::Null, |bytes| Cell::Text(&bytes.0))).collect()
    }
}

impl ToJs for SqlValue {
    fn write(&self, key: host::Key) {
        match self {
            Self::Text(text) => text.write(key),
            Self::Bytes(bytes) => bytes.write(key),
        }
    }
}
