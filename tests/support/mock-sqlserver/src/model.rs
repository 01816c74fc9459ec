//! An in-memory model of a database. It recognises each of Tenure's statements by its text, and
//! does in Rust what the statement would do.

use std::{
    collections::{BTreeMap, HashMap},
    fmt, fs,
    fs::File,
    io::{self, Write as _},
    ops::RangeInclusive,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tenure_core::{ReadNote, ReadToken, SharedFence, Token};
use tenure_dialects::{
    sql::{AdminStatements, Key, Statement, Step},
    sqlserver::{FACTS, MIRRORING, admin, applock, fence, leader, lease, prune},
};
use tenure_store::{Clock as _, SystemClock};

use crate::wire::Value;

/// The key of the row that holds the first token for new names. Pruning raises that token.
const FLOOR: &[u8] = Key::FLOOR.as_bytes();

/// The error of a statement that must run in a particular session, but runs in another one.
const NOT_PINNED: Outcome = Err(Some(50_019));

/// The transaction manager's request that begins a transaction.
const BEGIN_TRANSACTION: u16 = 5;

/// How many leases one prune statement examines.
const PRUNE_PAGE: usize = 500;

type Rows = Vec<Vec<Value>>;

/// A statement's rows, or its error number. `Err(None)` means that the statement is unknown.
pub(crate) type Outcome = Result<Rows, Option<u32>>;

/// The tables and application locks of a mock database. Clones share them.
#[derive(Clone, Default)]
pub struct Model(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// Whether the schema has been created.
    initialised: bool,
    mirroring: Mirroring,
    is_clustered: bool,
    /// Distinguishes this database from that of another mock server.
    name: String,
    leases: HashMap<Vec<u8>, Lease>,
    counters: HashMap<Vec<u8>, Counter>,
    /// The names of the leases and counters, by key.
    names: HashMap<Vec<u8>, Vec<u8>>,
    fences: HashMap<Vec<u8>, i64>,
    /// What each fence records about its readers. Not saved to the file.
    notes: HashMap<Vec<u8>, Option<ReadNote>>,
    /// The holder records. Not saved to the file.
    holders: BTreeMap<HolderId, Vec<u8>>,
    leaders: HashMap<Vec<u8>, Leader>,
    /// The owners of the application locks, by lock name.
    locks: HashMap<String, Owner>,
    /// The last number given to a session or a transaction.
    last_number: u64,
    /// The error number with which the next statement fails.
    failure: Option<u32>,
    /// The log of table changes, if the tables must outlive the process.
    file: Option<File>,
}

/// What `sys.database_mirroring` shows of the database.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub enum Mirroring {
    /// It is not mirrored.
    #[default]
    Off,
    /// It is mirrored.
    On,
    /// The user cannot see its row.
    Hidden,
}

struct Lease {
    token: i64,
    nonce: Vec<u8>,
    /// In microseconds of the host's clock.
    expires_at: i64,
}

/// The last token of an application lock, and the nonce to which it was given.
struct Counter {
    token: i64,
    nonce: Vec<u8>,
}

/// The value that a leader has published. `edition` orders the values of one leader.
struct Leader {
    token: i64,
    nonce: Vec<u8>,
    edition: i64,
    value: Vec<u8>,
}

/// The owner of an application lock.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    /// The session with this number.
    Session(u64),
    /// The current transaction of the session with this number.
    Transaction(u64),
}

/// The primary key of a holder record.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct HolderId {
    key: Vec<u8>,
    kind: LockKind,
    token: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LockKind {
    Lease,
    AppLock,
}

/// A client's connection. Dropping it frees its application locks.
pub(crate) struct Session {
    model: Model,
    number: u64,
    transaction: Mutex<Option<u64>>,
}

impl Model {
    /// Loads the tables from the file at `path`, if it exists, and appends later changes to it.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let mut state = State::default();
        for line in fs::read_to_string(path).unwrap_or_default().lines() {
            state.apply(line);
        }
        state.file = Some(File::options().create(true).append(true).open(path)?);
        Ok(Self(Arc::new(Mutex::new(state))))
    }

    /// Makes the next statement fail with this error number, without any effect.
    pub fn fail_next(&self, number: u32) {
        self.state().failure = Some(number);
    }

    /// Sets what `sys.database_mirroring` shows.
    pub fn set_mirroring(&self, mirroring: Mirroring) {
        self.state().mirroring = mirroring;
    }

    /// Makes the server a failover cluster instance.
    pub fn join_cluster(&self) {
        self.state().is_clustered = true;
    }

    /// Sets the name of the server and database. All mock servers start with the same one.
    pub fn set_name(&self, name: &str) {
        name.clone_into(&mut self.state().name);
    }

    /// Frees all application locks and keeps the connections, as a proxy does when it resets
    /// sessions to share them.
    pub fn reset_sessions(&self) {
        self.state().locks.clear();
    }

    /// Returns the number of holder records.
    #[must_use]
    pub fn holder_records(&self) -> usize {
        self.state().holders.len()
    }

    /// Returns whether the application lock with this name is held.
    #[must_use]
    pub fn is_locked(&self, lock: &str) -> bool {
        self.state().locks.contains_key(lock)
    }

    /// Acquires or releases an application lock, as a client other than Tenure would.
    pub fn set_locked(&self, lock: &str, on: bool) {
        if on {
            // Real sessions are numbered from 1.
            self.state().locks.insert(lock.to_owned(), Owner::Session(0));
        } else {
            self.state().locks.remove(lock);
        }
    }

    pub(crate) fn session(&self) -> Session {
        let number = self.state().next_number();
        Session { model: self.clone(), number, transaction: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Session {
    /// Creates the schema, as `tenure store init` does.
    pub(crate) fn prepare(&self) {
        self.model.state().commit(format_args!("prepared"));
    }

    /// Handles a request to the transaction manager: begin, commit or rollback. Each frees the
    /// locks of the previous transaction.
    pub(crate) fn transact(&self, request: u16) {
        let mut state = self.model.state();
        let transaction =
            if request == BEGIN_TRANSACTION { Some(state.next_number()) } else { None };
        state.locks.retain(|_, owner| *owner != Owner::Transaction(self.number));
        *self.transaction.lock().unwrap_or_else(PoisonError::into_inner) = transaction;
    }

    /// Executes the dialect's statement that has this text.
    pub(crate) fn execute(&self, text: &str, values: &[Value]) -> Outcome {
        let mut state = self.model.state();
        if text == "SELECT 1;" {
            return one(1);
        }
        if let Some(number) = state.failure.take() {
            return Err(Some(number));
        }
        if text == FACTS {
            // A writable SQL Server 2022 (version 16) with safe settings. The last two columns say
            // whether the lease and counter tables exist.
            let initialised = i64::from(state.initialised);
            let clustered = i64::from(state.is_clustered);
            return row([16, 0, 1, 0, 0, clustered, 0, initialised, initialised]);
        }

        let [acquire, renew, release, inspect] = lease::STATEMENTS;
        let [proclaim, look] = leader::STATEMENTS;
        let [lock, probe, unlock, test, lock_in_transaction, count] = applock::STATEMENTS;
        let [prune_leases, next_counter, prune_counter] = prune::STATEMENTS;

        match values {
            [Value::Bytes(after)] if text == prune_leases => Ok(vec![state.prune_leases(after)]),
            [Value::Bytes(after)] if text == next_counter => {
                Ok(Vec::from_iter(state.next_counter(after)))
            }
            [Value::Text(name), Value::Bytes(key)] if text == prune_counter => {
                one(state.prune_counter(name, key).into())
            }
            [Value::Bytes(key), Value::Bytes(name), Value::Bytes(nonce), Value::Integer(ttl)]
                if text == acquire =>
            {
                state.record_name(key, name);
                Ok(vec![state.acquire(key, nonce, *ttl)])
            }
            [Value::Bytes(key), Value::Bytes(nonce), Value::Integer(ttl)] if text == renew => {
                one(state.renew(key, nonce, *ttl))
            }
            [Value::Bytes(key), Value::Bytes(nonce)] if text == release => {
                one(state.release(key, nonce))
            }
            [Value::Bytes(key)] if text == inspect => Ok(Vec::from_iter(state.inspect(key))),
            [Value::Bytes(key), Value::Bytes(_), Value::Integer(token)] if text == fence::RAISE => {
                one(state.raise(key, *token))
            }
            [
                Value::Bytes(key),
                Value::Bytes(_),
                Value::Integer(token),
                Value::Bytes(nonce),
                Value::Integer(edition),
                Value::Bytes(value),
            ] if text == proclaim => {
                let leader = Leader {
                    token: *token,
                    nonce: nonce.clone(),
                    edition: *edition,
                    value: value.clone(),
                };
                if state.proclaim(key, leader) { one(1) } else { Ok(Vec::new()) }
            }
            [Value::Bytes(key)] if text == look => Ok(Vec::from_iter(state.look(key))),
            [Value::Text(name), Value::Bytes(key), Value::Bytes(bytes), Value::Bytes(nonce)]
                if text == lock =>
            {
                state.record_name(key, bytes);
                Ok(vec![state.lock(self.number, name, key, nonce)])
            }
            [] if text == MIRRORING => match state.mirroring {
                Mirroring::Off => one(0),
                Mirroring::On => one(1),
                Mirroring::Hidden => Ok(Vec::new()),
            },
            [] if text == applock::PLACE => Ok(vec![vec![Value::Bytes(state.name.clone().into())]]),
            [] if text == applock::PIN => {
                let id = self.number.cast_signed();
                let pinned = state.try_lock(&marker(id), Owner::Session(self.number));
                if pinned { one(id) } else { NOT_PINNED }
            }
            [
                Value::Text(name),
                Value::Bytes(key),
                Value::Bytes(bytes),
                Value::Bytes(nonce),
                Value::Integer(id),
            ] if text == applock::PINNED_ACQUIRE => {
                state.record_name(key, bytes);
                if state.locks.get(&marker(*id)) != Some(&Owner::Session(self.number)) {
                    return NOT_PINNED;
                }
                Ok(vec![state.lock(self.number, name, key, nonce)])
            }
            [Value::Text(name), Value::Bytes(key), Value::Bytes(nonce)] if text == probe => {
                one(state.holds(self.number, name, key, nonce).into())
            }
            [Value::Text(name), Value::Bytes(key), Value::Bytes(nonce)] if text == unlock => {
                let is_holder = state.holds(self.number, name, key, nonce);
                if is_holder {
                    state.locks.remove(name);
                }
                one((!is_holder).into())
            }
            [Value::Text(name), Value::Bytes(key)] if text == test => {
                let free = !state.locks.contains_key(name);
                let last = state.counters.get(key).map(|counter| counter.token);
                Ok(vec![vec![Value::Integer(free.into()), last.into()]])
            }
            [Value::Text(name)] if text == lock_in_transaction => {
                let granted = state.try_lock(name, Owner::Transaction(self.number));
                row([if granted { 0 } else { -1 }, self.transaction(&mut state)])
            }
            [] if text == applock::TRANSACTION => one(self.transaction(&mut state)),
            [Value::Bytes(key), Value::Bytes(bytes)] if text == count => {
                state.record_name(key, bytes);
                let nonce = state.counters.get(key).map(|counter| counter.nonce.clone());
                one(state.next_token(key, &nonce.unwrap_or_default()))
            }
            _ => state
                .execute_admin(text, values)
                .or_else(|| state.check_reader(text, values))
                .ok_or(None),
        }
    }

    /// Returns the ID of the open transaction. Without one, each statement gets a new ID.
    fn transaction(&self, state: &mut State) -> i64 {
        let transaction = *self.transaction.lock().unwrap_or_else(PoisonError::into_inner);
        transaction.unwrap_or_else(|| state.next_number()).cast_signed()
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.model.state().locks.retain(|_, owner| {
            let (Owner::Session(session) | Owner::Transaction(session)) = *owner;
            session != self.number
        });
    }
}

/// Returns the name of the application lock that marks a pinned session.
fn marker(session: i64) -> String {
    format!("tenure:session:{session}")
}

fn one(number: i64) -> Outcome {
    row([number])
}

fn row<const N: usize>(numbers: [i64; N]) -> Outcome {
    Ok(vec![numbers.map(Value::Integer).to_vec()])
}

impl State {
    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn acquire(&mut self, key: &[u8], nonce: &[u8], ttl: i64) -> Vec<Value> {
        let now = now();
        let token = match self.leases.get(key) {
            Some(lease) if lease.expires_at > now => {
                let is_holder = i64::from(lease.nonce == nonce);
                return [is_holder, lease.token, lease.expires_at - now]
                    .map(Value::Integer)
                    .to_vec();
            }
            Some(lease) => lease.token + 1,
            None => self.lease_floor(),
        };
        self.set_lease(key, token, nonce, now + ttl);
        vec![Value::Integer(1), Value::Integer(token), Value::Null]
    }

    fn renew(&mut self, key: &[u8], nonce: &[u8], ttl: i64) -> i64 {
        let now = now();
        let lease = self.leases.get(key).filter(|lease| lease.nonce == nonce);
        let Some(lease) = lease.filter(|lease| lease.expires_at > now) else { return 0 };
        let token = lease.token;
        let expires_at = lease.expires_at.max(now + ttl);
        self.set_lease(key, token, nonce, expires_at);
        1
    }

    fn release(&mut self, key: &[u8], nonce: &[u8]) -> i64 {
        let lease = self.leases.get(key).filter(|lease| lease.nonce == nonce);
        let Some(token) = lease.map(|lease| lease.token) else { return 0 };
        self.set_lease(key, token, &[], 0);
        1
    }

    fn inspect(&self, key: &[u8]) -> Option<Vec<Value>> {
        let now = now();
        let lease = self.leases.get(key).filter(|lease| lease.expires_at > now)?;
        Some(vec![Value::Integer(lease.token), Value::Integer(lease.expires_at - now)])
    }

    fn set_lease(&mut self, key: &[u8], token: i64, nonce: &[u8], expires_at: i64) {
        self.commit(format_args!("lease {} {token} {} {expires_at}", Hex(key), Hex(nonce)));
    }

    /// Publishes a leader's value if it holds the lease and no newer value is published. Values are
    /// not saved to the file, since a leader publishes its value again after a server restart.
    fn proclaim(&mut self, key: &[u8], leader: Leader) -> bool {
        let leads = self.leases.get(key).is_some_and(|lease| {
            (lease.token, &lease.nonce) == (leader.token, &leader.nonce) && lease.expires_at > now()
        });
        let published =
            self.leaders.get(key).map_or((0, 0), |current| (current.token, current.edition));
        let accepted = leads && published <= (leader.token, leader.edition);
        if accepted {
            self.leaders.insert(key.to_owned(), leader);
        }
        accepted
    }

    fn look(&self, key: &[u8]) -> Option<Vec<Value>> {
        let lease = self.leases.get(key)?;
        let leader = self.leaders.get(key)?;
        let left = lease.expires_at - now();
        if left <= 0 || lease.token != leader.token {
            return None;
        }
        Some(vec![
            Value::Integer(left),
            Value::Integer(leader.token),
            Value::Bytes(leader.nonce.clone()),
            Value::Integer(leader.edition),
            Value::Bytes(leader.value.clone()),
        ])
    }

    /// Raises a fence to at least `token`, and returns its highest token.
    fn raise(&mut self, key: &[u8], token: i64) -> i64 {
        let highest = self.fences.get(key).map_or(token, |highest| token.max(*highest));
        self.commit(format_args!("fence {} {highest}", Hex(key)));
        highest
    }

    /// Executes a reader's fence check, or returns `None` for another statement.
    fn check_reader(&mut self, text: &str, values: &[Value]) -> Option<Rows> {
        let [Value::Bytes(key), Value::Integer(offered), ..] = values else { return None };
        let reader = ReadToken::new(offered.cast_unsigned())?;
        let highest = self.fences.get(key).and_then(|highest| Token::new(highest.cast_unsigned()));
        let mut model = SharedFence::restored(highest, self.notes.get(key).copied().flatten());

        let is = |step| matches!(step, Step::Send(statement) if statement.text() == text);
        let verdict = if is(fence::admit_read(b"", reader).1) {
            model.admit_read(reader)
        } else if is(fence::install_read(b"", reader).1) {
            self.raise(key, *offered);
            model.install_read(reader)
        } else {
            return None;
        };

        self.notes.insert(key.clone(), model.note());
        one(verdict.map_or_else(|stale| stale.highest.get().cast_signed(), |()| *offered)).ok()
    }

    /// Executes an operator's statement, or returns `None` for another one.
    fn execute_admin(&mut self, text: &str, values: &[Value]) -> Option<Rows> {
        // Only the texts are compared, so the statements are built from placeholders.
        let key = Key::FLOOR;
        let token = Token::MIN;
        let is = |statement: Statement<'_>| statement.text() == text;
        let kind_of = |statement: &dyn Fn(AdminStatements) -> Statement<'static>| {
            if is(statement(admin::LEASES)) {
                Some(LockKind::Lease)
            } else if is(statement(admin::APPLOCKS)) {
                Some(LockKind::AppLock)
            } else {
                None
            }
        };

        match values {
            [Value::Bytes(from)] if is(admin::LEASES.locks(key).ok()?) => {
                return Some(self.list(from));
            }
            [Value::Bytes(lock), Value::Integer(held)]
                if is(admin::LEASES.break_lock(key, token).ok()?) =>
            {
                let lease = self.leases.get(lock).filter(|lease| lease.token == *held);
                let left = lease.map_or(0, |lease| lease.expires_at - now());
                if left > 0 {
                    self.set_lease(lock, *held, &[], 0);
                    return one(left).ok();
                }
            }
            [Value::Integer(new), Value::Bytes(fence), Value::Integer(expected)]
                if is(admin::LEASES.reset_fence(key, token, token)) =>
            {
                if self.fences.get(fence) == Some(expected) {
                    self.commit(format_args!("fence {} {new}", Hex(fence)));
                    return one(*new).ok();
                }
            }
            [Value::Bytes(lock), Value::Integer(held), Value::Bytes(info)] => {
                let kind = kind_of(&|all| all.record_holder(key, token, b""))?;
                self.holders
                    .insert(HolderId { key: lock.clone(), kind, token: *held }, info.clone());
            }
            [Value::Bytes(lock), Value::Integer(first), Value::Integer(last)] => {
                let kind = kind_of(&|all| all.delete_holders(key, token, token))?;
                let holder = |token| HolderId { key: lock.clone(), kind, token };
                let range = holder(*first)..=holder(*last);
                self.holders.retain(|id, _| !range.contains(id));
            }
            [Value::Bytes(from), Value::Bytes(to)] => {
                if let Some(kind) = kind_of(&|all| all.holders(key, key)) {
                    return Some(self.list_holders(kind, from..=to));
                }
                let kind = kind_of(&|all| all.prune_holders(key, key))?;
                self.prune_holders(kind, from..=to);
            }
            _ => return None,
        }
        Some(Vec::new())
    }

    fn list_holders(&self, kind: LockKind, keys: RangeInclusive<&Vec<u8>>) -> Rows {
        self.holders
            .iter()
            .filter(|(id, _)| id.kind == kind && keys.contains(&&id.key))
            .map(|(id, info)| {
                vec![
                    Value::Bytes(id.key.clone()),
                    Value::Integer(id.token),
                    Value::Bytes(info.clone()),
                ]
            })
            .collect()
    }

    /// Removes the holder records of those locks in `keys` that no longer have a row.
    fn prune_holders(&mut self, kind: LockKind, keys: RangeInclusive<&Vec<u8>>) {
        self.holders.retain(|id, _| {
            let selected = id.kind == kind && keys.contains(&&id.key);
            let lock_exists = match kind {
                LockKind::Lease => self.leases.contains_key(&id.key),
                LockKind::AppLock => self.counters.contains_key(&id.key),
            };
            !selected || lock_exists
        });
    }

    /// Returns one page of leases in key order, starting at `from`. Free leases have no name.
    fn list(&self, from: &[u8]) -> Rows {
        let leases = self.leases.iter().filter(|(key, _)| key.as_slice() >= from);
        let page = leases.collect::<BTreeMap<_, _>>().into_iter().take(AdminStatements::PAGE);
        page.map(|(key, lease)| {
            let left = lease.expires_at - now();
            let name = match self.names.get(key) {
                Some(name) if left > 0 => Value::Bytes(name.clone()),
                _ => Value::Null,
            };
            let [token, left, shared] = [lease.token, left, 0].map(Value::Integer);
            vec![Value::Bytes(key.clone()), name, token, left, shared, Value::Null]
        })
        .collect()
    }

    /// Acquires an application lock for a session. Returns the result code of `sp_getapplock` (0 if
    /// granted, -1 if busy) and the latest token.
    fn lock(&mut self, session: u64, name: &str, key: &[u8], nonce: &[u8]) -> Vec<Value> {
        let last = self.counters.get(key).map(|counter| counter.token);
        if self.try_lock(name, Owner::Session(session)) {
            [0, self.next_token(key, nonce)].map(Value::Integer).to_vec()
        } else {
            let result = if self.holds(session, name, key, nonce) { 0 } else { -1 };
            vec![Value::Integer(result), last.into()]
        }
    }

    fn try_lock(&mut self, name: &str, owner: Owner) -> bool {
        let free = !self.locks.contains_key(name);
        if free {
            self.locks.insert(name.to_owned(), owner);
        }
        free
    }

    /// Returns whether `session` holds the application lock under this nonce.
    fn holds(&self, session: u64, name: &str, key: &[u8], nonce: &[u8]) -> bool {
        self.locks.get(name) == Some(&Owner::Session(session))
            && self.counters.get(key).is_some_and(|counter| counter.nonce == nonce)
    }

    fn next_token(&mut self, key: &[u8], nonce: &[u8]) -> i64 {
        let token = self
            .counters
            .get(key)
            .map_or_else(|| self.counter_floor(), |counter| counter.token + 1);
        self.commit(format_args!("counter {} {token} {}", Hex(key), Hex(nonce)));
        token
    }

    fn record_name(&mut self, key: &[u8], name: &[u8]) {
        if !self.names.contains_key(key) {
            self.commit(format_args!("name {} {}", Hex(key), Hex(name)));
        }
    }

    fn lease_floor(&self) -> i64 {
        self.leases.get(FLOOR).map_or(1, |floor| floor.token)
    }

    fn counter_floor(&self) -> i64 {
        self.counters.get(FLOOR).map_or(1, |floor| floor.token)
    }

    /// Removes the expired leases of one page. Returns their number and the page's last key.
    fn prune_leases(&mut self, after: &[u8]) -> Vec<Value> {
        let rows = self.leases.iter().filter(|(key, _)| key.as_slice() > after);
        let mut rows: Vec<_> =
            rows.map(|(key, row)| (key.clone(), row.token, row.expires_at)).collect();
        rows.sort();
        rows.truncate(PRUNE_PAGE);
        let last = rows.last().map(|(key, ..)| key.clone());

        let mut removed = 0;
        for (key, token, _) in rows.into_iter().filter(|(.., expires_at)| *expires_at <= now()) {
            self.set_lease(FLOOR, self.lease_floor().max(token + 1), &[], 0);
            self.commit(format_args!("prune lease {}", Hex(&key)));
            removed += 1;
        }
        vec![Value::Integer(removed), last.map_or(Value::Null, Value::Bytes)]
    }

    fn next_counter(&self, after: &[u8]) -> Option<Vec<Value>> {
        let key = self.counters.keys().filter(|key| key.as_slice() > after).min()?;
        let name = self.names.get(key).cloned().unwrap_or_default();
        Some(vec![Value::Bytes(key.clone()), Value::Bytes(name)])
    }

    fn prune_counter(&mut self, name: &str, key: &[u8]) -> bool {
        if self.locks.contains_key(name) {
            return false;
        }
        let Some(counter) = self.counters.get(key) else { return false };
        let floor = self.counter_floor().max(counter.token + 1);
        self.commit(format_args!("counter {} {floor} ", Hex(FLOOR)));
        self.commit(format_args!("prune counter {}", Hex(key)));
        true
    }

    /// Applies a change to the tables, and appends it to the file as one line.
    fn commit(&mut self, line: fmt::Arguments<'_>) {
        let line = line.to_string();
        self.apply(&line);
        if let Some(file) = &mut self.file {
            let _ = writeln!(file, "{line}");
        }
    }

    /// Applies one line of the file to the tables.
    fn apply(&mut self, line: &str) {
        let number = |text: &str| text.parse().unwrap_or(i64::MAX);
        match *line.split(' ').collect::<Vec<_>>() {
            ["prepared"] => self.initialised = true,
            ["lease", key, token, nonce, expires_at] => {
                let (token, expires_at) = (number(token), number(expires_at));
                self.leases.insert(bytes(key), Lease { token, nonce: bytes(nonce), expires_at });
            }
            ["counter", key, token, nonce] => {
                let counter = Counter { token: number(token), nonce: bytes(nonce) };
                self.counters.insert(bytes(key), counter);
            }
            ["name", key, name] => {
                self.names.insert(bytes(key), bytes(name));
            }
            ["prune", "lease", key] => {
                self.leases.remove(&bytes(key));
                self.leaders.remove(&bytes(key));
            }
            ["prune", "counter", key] => {
                self.counters.remove(&bytes(key));
            }
            ["fence", key, highest] => {
                self.fences.insert(bytes(key), number(highest));
            }
            // A killed process may have left the last line incomplete.
            _ => {}
        }
    }
}

fn now() -> i64 {
    SystemClock::default().now().as_micros().cast_signed()
}

struct Hex<'a>(&'a [u8]);

impl fmt::Display for Hex<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |start| hex.get(start..start + 2).and_then(|pair| u8::from_str_radix(pair, 16).ok());
    (0..hex.len()).step_by(2).map_while(byte).collect()
}

impl fmt::Debug for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Model").finish_non_exhaustive()
    }
}
