//! Checks a server's settings. The caller sends each query and passes in the response.

use core::{ffi::c_char, fmt::Write as _};

use tenure_dialects::{
    azure_blob::{self, settings as azure},
    etcd::settings as etcd,
    mysql::settings as mysql,
    postgres::settings as postgres,
    redis::{client, resp, settings as redis},
    sql::{Answer, Cell},
};
use tenure_store_kind::*;

use crate::{
    boundary::{OutParam, bytes, call, read, zeroed_buffer},
    http::{answers, send, tenure_http_answer, tenure_http_request},
    input::kinds,
    opaque::{Opaque, init, open},
    sql::{self, tenure_answer},
    tenure_result::{self, *},
    text::Text,
};

/// A check of one server's settings, with the same rules as the `tenure` command. Run it on each
/// new connection, before the first lock request.
///
/// While tenure_settings_next() returns TENURE_AGAIN, send its query and pass the response to the
/// tenure_settings_read_*() function for the store. Then call tenure_settings_verdict(). If a
/// response does not arrive, repeat the check: never skip it.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_settings {
    opaque: [u64; 32],
}

impl Opaque for tenure_settings {
    type Inner = Check;

    const MARK: u64 = u64::from_be_bytes(*b"tnrCheck");
}

/// The stores whose settings can be checked.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_store_kind {
    TENURE_STORE_REDIS = 1,
    TENURE_STORE_POSTGRES = 2,
    /// MySQL or MariaDB.
    TENURE_STORE_MYSQL = 3,
    TENURE_STORE_ETCD = 4,
    TENURE_STORE_AZURE_BLOB = 5,
}

kinds!(tenure_store_kind {
    TENURE_STORE_REDIS,
    TENURE_STORE_POSTGRES,
    TENURE_STORE_MYSQL,
    TENURE_STORE_ETCD,
    TENURE_STORE_AZURE_BLOB,
});

/// Starts a check of a `store`, which is a tenure_store_kind. `connection_id` reveals poolers and
/// proxies: pass PQbackendPID() for PostgreSQL, mysql_thread_id() for MySQL, and otherwise 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_init(
    settings: *mut tenure_settings,
    store: u32,
    connection_id: u32,
) -> tenure_result {
    call(|| {
        let known = match tenure_store_kind::read(store)? {
            TENURE_STORE_REDIS => StoreSettings::Redis(redis::Settings::default()),
            TENURE_STORE_POSTGRES => {
                StoreSettings::Postgres(postgres::Settings::default(), connection_id)
            }
            TENURE_STORE_MYSQL => {
                let mut known = mysql::Settings::default();
                if connection_id != 0 {
                    known.set_handshake_id(connection_id);
                }
                StoreSettings::Mysql(known)
            }
            TENURE_STORE_ETCD => StoreSettings::Etcd(etcd::Settings::default()),
            TENURE_STORE_AZURE_BLOB => StoreSettings::Azure(azure::Settings::default()),
        };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(settings, Check { known, query_index: 0 }) }
    })
}

/// Writes the next query and returns TENURE_AGAIN, or returns TENURE_OK if none is left.
///
/// For etcd and Azure, `next` is an HTTP request. For PostgreSQL and MySQL, `next.body` is SQL
/// without parameters. For Redis, it is an inline command: send it followed by CRLF. With
/// TENURE_ERROR_BUFFER_TOO_SMALL, `next.length` is the required size; 4096 bytes are enough.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_next(
    settings: *mut tenure_settings,
    buffer: *mut c_char,
    capacity: usize,
    next: *mut tenure_http_request,
) -> tenure_result {
    /// The request without its first line, which is the method, a space, the query and a newline.
    const AZURE_HEADERS: &str = azure::ACCOUNT_REQUEST
        .split_at(azure::ACCOUNT_METHOD.len() + azure::ACCOUNT_QUERY.len() + 2)
        .1;
    /// The method and the path of a query that is not sent over HTTP.
    const NO_TARGET: (&str, &str) = ("", "");

    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (check, next) = unsafe { (open(settings)?, OutParam::at(next)?) };
        let Some(query) = check.query() else { return Ok(()) };

        let mut inline = [0; 64];
        let (target, headers, body) = match query {
            Query::Redis(query) => (NO_TARGET, "", join_words(query.args(), &mut inline)),
            Query::PostgresSettings => (NO_TARGET, "", postgres::QUERY),
            Query::PostgresBackend => (NO_TARGET, "", "SELECT pg_backend_pid()"),
            Query::Mysql(query) => (NO_TARGET, "", query.text()),
            Query::Etcd(query) => {
                (("POST", query.path()), "Content-Type: application/json", query.body())
            }
            Query::Azure => ((azure::ACCOUNT_METHOD, azure::ACCOUNT_QUERY), AZURE_HEADERS, ""),
        };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        Err(unsafe { send(next, (buffer.cast(), capacity), target, &headers, &body) })
    })
}

/// Reads Redis's reply from the bytes received since the query was sent; the reply to INFO has
/// several kilobytes. On TENURE_INCOMPLETE, receive more. On TENURE_AGAIN, the server is busy or
/// rejected the login (see tenure_redis_explain()), and the query stays pending. With TENURE_OK and
/// TENURE_AGAIN, `used` is the length of the reply.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_read_redis(
    settings: *mut tenure_settings,
    received: *const u8,
    received_length: usize,
    used: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (check, received, used) =
            unsafe { (open(settings)?, bytes(received, received_length)?, OutParam::at(used)?) };
        let (Some(Query::Redis(query)), StoreSettings::Redis(known)) =
            (check.query(), &mut check.known)
        else {
            return Err(TENURE_ERROR_UNSUPPORTED);
        };
        let (reply, length) = resp::decode(received)?.ok_or(TENURE_INCOMPLETE)?;
        used.put(length);
        known.read(query, reply).map_err(|_| TENURE_AGAIN)?;
        check.advance();
        Ok(())
    })
}

/// Reads a SQL store's response. Pass each row as TENURE_ANSWER_ROW (the first 16 columns are
/// enough) and then TENURE_ANSWER_NO_ROW, or pass TENURE_ANSWER_ERROR. On TENURE_AGAIN, the error
/// is temporary and the query stays pending.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_read_sql(
    settings: *mut tenure_settings,
    answer: *const tenure_answer,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (check, given) = unsafe { (open(settings)?, read(answer)?) };
        let mut cells = [Cell::Null; 16];
        let given = tenure_answer { count: given.count.min(cells.len()), ..given };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let answer = unsafe { sql::answer(&given, &mut cells) }?;
        let row = if let Answer::Row(row) = answer { Some(row) } else { None };
        let failed = matches!(answer, Answer::Error(_));
        if failed && is_temporary(&given) {
            return Err(TENURE_AGAIN);
        }

        match (check.query(), &mut check.known, row) {
            (Some(Query::PostgresSettings), StoreSettings::Postgres(known, _), Some(row)) => {
                *known = postgres::Settings::read(row);
            }
            (Some(Query::PostgresBackend), StoreSettings::Postgres(known, id), Some(row)) => {
                *known = known.pinned(row.first().and_then(number) == Some(i64::from(*id)));
            }
            (Some(Query::Mysql(query)), StoreSettings::Mysql(known), Some(row)) => {
                known.row(query, row)
            }
            (Some(Query::Mysql(query)), StoreSettings::Mysql(known), None) if !failed => {
                known.finish(query);
                check.advance();
            }
            (Some(_), StoreSettings::Postgres(..) | StoreSettings::Mysql(_), None) => {
                check.advance()
            }
            _ => return Err(TENURE_ERROR_UNSUPPORTED),
        }
        Ok(())
    })
}

/// Reads the response of etcd or Azure, whatever its status. On TENURE_AGAIN, the failure is
/// temporary and the query stays pending.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_read_http(
    settings: *mut tenure_settings,
    answer: *const tenure_http_answer,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (check, answer) = unsafe { (open(settings)?, answers(answer, 1).next()) };
        let answer = answer.ok_or(TENURE_ERROR_NULL)??;
        let temporary = matches!(answer.status, 401 | 408 | 429 | 500 | 502..);
        let revealed = match (check.query(), &mut check.known) {
            (Some(Query::Etcd(query)), StoreSettings::Etcd(known)) => {
                // A learner, and some releases that deny access, answer with such a status.
                let before = *known;
                known.read(query, answer.body);
                *known != before || known.concerns().any(etcd::SettingsIssue::is_unsafe)
            }
            (Some(Query::Azure), StoreSettings::Azure(known)) => {
                known.read_account(azure_blob::Answer::new(answer.status, answer.headers));
                false
            }
            _ => return Err(TENURE_ERROR_UNSUPPORTED),
        };
        if temporary && !revealed {
            return Err(TENURE_AGAIN);
        }
        check.advance();
        Ok(())
    })
}

/// Declares that PostgreSQL's notices reach your program, and that it passes each one to
/// tenure_postgres_is_unreplicated(). Without this, the verdict on a server with synchronous standbys
/// warns that a failover may lose a lease. Call it after the last query; before that, it returns
/// TENURE_INCOMPLETE.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_sees_notices(
    settings: *mut tenure_settings,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let check = unsafe { open(settings) }?;
        match (check.query(), &mut check.known) {
            (None, StoreSettings::Postgres(known, _)) => *known = known.sees_notices(true),
            (Some(_), StoreSettings::Postgres(..)) => return Err(TENURE_INCOMPLETE),
            _ => return Err(TENURE_ERROR_UNSUPPORTED),
        }
        Ok(())
    })
}

/// Accepts a Redis server that evicts held locks, like `allow_eviction=true` in an address. A lock can
/// then have two holders. Without it, the verdict refuses a `maxmemory-policy` of `volatile-*` with a
/// memory limit. Returns TENURE_ERROR_UNSUPPORTED for another store.
///
/// It may also be called after a refusal. If a second verdict then accepts the server, only acquires are
/// unsafe: go on renewing and releasing the leases that you hold.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_allow_eviction(
    settings: *mut tenure_settings,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let check = unsafe { open(settings) }?;
        let StoreSettings::Redis(known) = &mut check.known else {
            return Err(TENURE_ERROR_UNSUPPORTED);
        };
        *known = known.allowing_eviction(true);
        Ok(())
    })
}

/// Writes the verdict, or returns TENURE_INCOMPLETE while a query is pending.
///
/// If `refused` is 1, do not use the server: `text` gives the reason. If it is 0, `text` has one
/// line for each warning, including settings that the server does not reveal. At most `capacity`
/// bytes are written, including the terminating NUL.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_settings_verdict(
    settings: *const tenure_settings,
    refused: *mut u32,
    text: *mut c_char,
    capacity: usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let (check, refused) = unsafe { (open(settings.cast_mut())?, OutParam::at(refused)?) };
        if check.query().is_some() {
            return Err(TENURE_INCOMPLETE);
        }
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let text = unsafe { zeroed_buffer(text.cast(), capacity) }?;
        let (_, text) = text.split_last_mut().ok_or(TENURE_ERROR_BUFFER_TOO_SMALL)?;
        let mut text = Text(text);

        let mut any_unsafe = false;
        check.known.for_each_issue(|is_unsafe, _| any_unsafe |= is_unsafe);
        // A refusal lists only the unsafe settings, without the warnings.
        check.known.for_each_issue(|is_unsafe, line| {
            if is_unsafe == any_unsafe {
                // A text that does not fit is truncated.
                let _ = text.write_str(line).and_then(|()| text.write_str("\n"));
            }
        });
        refused.put(any_unsafe.into());
        Ok(())
    })
}

/// The progress of a check.
#[derive(Debug)]
pub(crate) struct Check {
    known: StoreSettings,
    /// The index of the pending query.
    query_index: usize,
}

/// The settings that the responses so far have revealed.
#[derive(Debug)]
enum StoreSettings {
    Redis(redis::Settings),
    /// With the process ID that the server announced at login.
    Postgres(postgres::Settings, u32),
    Mysql(mysql::Settings),
    Etcd(etcd::Settings),
    Azure(azure::Settings),
}

#[derive(Clone, Copy)]
enum Query {
    Redis(redis::Query),
    PostgresSettings,
    PostgresBackend,
    Mysql(mysql::Query),
    Etcd(etcd::Query),
    Azure,
}

impl Check {
    /// Returns the pending query, or `None` if all have been answered.
    fn query(&self) -> Option<Query> {
        let index = self.query_index;
        match self.known {
            StoreSettings::Redis(_) => redis::QUERIES.get(index).copied().map(Query::Redis),
            StoreSettings::Postgres(..) => {
                [Query::PostgresSettings, Query::PostgresBackend].get(index).copied()
            }
            StoreSettings::Mysql(_) => mysql::Query::ALL.get(index).copied().map(Query::Mysql),
            StoreSettings::Etcd(_) => etcd::Query::ALL.get(index).copied().map(Query::Etcd),
            StoreSettings::Azure(_) => (index == 0).then_some(Query::Azure),
        }
    }

    /// Moves to the next query that the dialect needs.
    fn advance(&mut self) {
        loop {
            self.query_index = self.query_index.saturating_add(1);
            match (self.query(), &self.known) {
                (Some(Query::Mysql(query)), StoreSettings::Mysql(known)) if !known.needs(query) => {
                }
                (Some(Query::Etcd(query)), StoreSettings::Etcd(known)) if !known.needs(query) => {}
                _ => return,
            }
        }
    }
}

impl StoreSettings {
    /// Calls `visit` for each issue with the settings, with whether it is unsafe and its text.
    fn for_each_issue(&self, mut visit: impl FnMut(bool, &'static str)) {
        macro_rules! each {
            ($known:expr) => {
                $known.concerns().for_each(|issue| visit(issue.is_unsafe(), issue.text()))
            };
        }
        match self {
            Self::Redis(known) => {
                for issue in known.concerns() {
                    // The client's text names an option, where the issue's own refers to an address.
                    let [text, _] = client::Error::Unsafe(issue).message_parts();
                    visit(issue.is_unsafe(), text);
                }
            }
            Self::Postgres(known, _) => each!(known),
            Self::Mysql(known) => each!(known),
            Self::Etcd(known) => each!(known),
            Self::Azure(known) => each!(known),
        }
    }
}

/// Returns whether an error is unrelated to the query: a broken connection, a conflict, a lack of
/// resources, a cancellation, or an error of the client library.
fn is_temporary(error: &tenure_answer) -> bool {
    // The first two characters of an SQLSTATE are its class.
    let [first, second, ..] = error.state.map(|letter| letter.to_ne_bytes()).map(|[byte]| byte);
    let mysql_client_errors = 2000..3000;
    matches!(&[first, second], b"\0\0" | b"08" | b"40" | b"53" | b"55" | b"57" | b"70")
        || mysql_client_errors.contains(&error.number)
}

fn number(cell: &Cell<'_>) -> Option<i64> {
    if let Cell::Integer(number) = *cell {
        return Some(number);
    }
    let Cell::Text(digits) = *cell else { return None };
    str::from_utf8(digits).ok()?.parse().ok()
}

/// Joins the words with spaces in `buffer`, and returns the result.
fn join_words<'b>(words: &[&str], buffer: &'b mut [u8]) -> &'b str {
    let letters = words.iter().flat_map(|word| b" ".iter().chain(word.as_bytes())).skip(1);
    let mut length = 0;
    for (slot, letter) in buffer.iter_mut().zip(letters) {
        *slot = *letter;
        length += 1;
    }
    buffer.get(..length).and_then(|text| str::from_utf8(text).ok()).unwrap_or_default()
}
