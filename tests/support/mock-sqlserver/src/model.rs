use std::{
    collections::{BTreeMap, HashMap},
    fmt, fs,
    fs::File,
    io::{self, Write as _},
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

/// The rows, or the number of an error; `Err(None)` is for a text that it was not taught.
pub(crate) type Outcome = Result<Vec<Vec<Value>>, Option<u32>>;

/// What a database of SQL Server would hold, as far as Tenure's statements go.
#[derive(Clone, Default)]
pub struct Model(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    prepared: bool,
    mirroring: Mirroring,
    /// Distinguishes this database from that of another stand-in.
    name: String,
    leases: HashMap<Vec<u8>, Lease>,
    counters: HashMap<Vec<u8>, Counter>,
    /// The names of the leases and counters, by key.
    names: HashMap<Vec<u8>, Vec<u8>>,
    fences: HashMap<Vec<u8>, i64>,
    /// What readers left at the fences. Not kept in the file.
    notes: HashMap<Vec<u8>, Option<ReadNote>>,
    /// The holder records, by key, kind of lock and token. Not kept in the file.
    holders: BTreeMap<(Vec<u8>, usize, i64), Vec<u8>>,
    leaders: HashMap<Vec<u8>, Leader>,
    /// Who has which application lock: a session, and whether by its transaction.
    locks: HashMap<String, (u64, bool)>,
    /// The last number given to a session or a transaction.
    last_number: u64,
    /// What the next statement is answered with.
    failure: Option<u32>,
    /// Where the tables are kept, if they are to outlive the process.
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

struct Counter {
    token: i64,
    nonce: Vec<u8>,
}

struct Leader {
    token: i64,
    nonce: Vec<u8>,
    edition: i64,
    value: Vec<u8>,
}

/// A connection. Dropped, it frees what it has.
pub(crate) struct Session {
    model: Model,
    number: u64,
    transaction: Mutex<Option<u64>>,
}

impl Model {
    /// One whose tables are in this file, and were perhaps before.
    pub(crate) fn kept_in(path: &Path) -> io::Result<Self> {
        let mut state = State::default();
        for line in fs::read_to_string(path).unwrap_or_default().lines() {
            state.recall(line);
        }
        state.file = Some(File::options().create(true).append(true).open(path)?);
        Ok(Self(Arc::new(Mutex::new(state))))
    }

    /// The next statement fails with the error of this number, and changes nothing.
    pub fn fail_next(&self, number: u32) {
        self.state().failure = Some(number);
    }

    /// Sets what `sys.database_mirroring` shows.
    pub fn set_mirroring(&self, mirroring: Mirroring) {
        self.state().mirroring = mirroring;
    }

    /// Sets the name of the server and database. All stand-ins start with the same one.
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

    /// Whether somebody has the application lock of this name.
    #[must_use]
    pub fn is_locked(&self, lock: &str) -> bool {
        self.state().locks.contains_key(lock)
    }

    /// A client that is none of Tenure takes an application lock, or frees it.
    pub fn set_locked(&self, lock: &str, on: bool) {
        if on {
            self.state().locks.insert(lock.to_owned(), (0, false));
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
    /// What `tenure store init` makes.
    pub(crate) fn prepare(&self) {
        self.model.state().keep(format_args!("prepared"));
    }

    /// A request of the transaction manager: 5 begins, 7 commits and 8 rolls back.
    pub(crate) fn transact(&self, request: u16) {
        let mut state = self.model.state();
        let transaction = (request == 5).then(|| state.next_number());
        state.locks.retain(|_, owner| *owner != (self.number, true));
        *self.transaction.lock().unwrap_or_else(PoisonError::into_inner) = transaction;
    }

    /// By the text, as it is in the dialect.
    pub(crate) fn execute(&self, text: &str, values: &[Value]) -> Outcome {
        let mut state = self.model.state();
        if text == "SELECT 1;" {
            return one(1);
        }
        if let Some(number) = state.failure.take() {
            return Err(Some(number));
        }
        if text == FACTS {
            let prepared = i64::from(state.prepared);
            return row([16, 0, 1, 0, 0, 0, prepared, prepared]);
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
            [Value::Bytes(key), Value::Bytes(name), Value::Bytes(nonce), Value::Integer(term)]
                if text == acquire =>
            {
                state.name(key, name);
                Ok(vec![state.acquire(key, nonce, *term)])
            }
            [Value::Bytes(key), Value::Bytes(nonce), Value::Integer(term)] if text == renew => {
                one(state.renew(key, nonce, *term))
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
                let (nonce, value) = (nonce.clone(), value.clone());
                let leader = Leader { token: *token, nonce, edition: *edition, value };
                if state.proclaim(key, leader) { one(1) } else { Ok(Vec::new()) }
            }
            [Value::Bytes(key)] if text == look => Ok(Vec::from_iter(state.look(key))),
            [Value::Text(name), Value::Bytes(key), Value::Bytes(bytes), Value::Bytes(nonce)]
                if text == lock =>
            {
                state.name(key, bytes);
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
                if state.take(&marker(id), (self.number, false)) { one(id) } else { NOT_PINNED }
            }
            [
                Value::Text(name),
                Value::Bytes(key),
                Value::Bytes(bytes),
                Value::Bytes(nonce),
                Value::Integer(id),
            ] if text == applock::PINNED_ACQUIRE => {
                state.name(key, bytes);
                if state.locks.get(&marker(*id)) != Some(&(self.number, false)) {
                    return NOT_PINNED;
                }
                Ok(vec![state.lock(self.number, name, key, nonce)])
            }
            [Value::Text(name), Value::Bytes(key), Value::Bytes(nonce)] if text == probe => {
                one(state.has(self.number, name, key, nonce).into())
            }
            [Value::Text(name), Value::Bytes(key), Value::Bytes(nonce)] if text == unlock => {
                let ours = state.has(self.number, name, key, nonce);
                if ours {
                    state.locks.remove(name);
                }
                one((!ours).into())
            }
            [Value::Text(name), Value::Bytes(key)] if text == test => {
                let free = !state.locks.contains_key(name);
                let last = state.counters.get(key).map(|counter| counter.token);
                Ok(vec![vec![Value::Integer(free.into()), last.into()]])
            }
            [Value::Text(name)] if text == lock_in_transaction => {
                let granted = state.take(name, (self.number, true));
                row([if granted { 0 } else { -1 }, self.transaction(&mut state)])
            }
            [] if text == applock::TRANSACTION => one(self.transaction(&mut state)),
            [Value::Bytes(key), Value::Bytes(bytes)] if text == count => {
                state.name(key, bytes);
                let nonce = state.counters.get(key).map(|counter| counter.nonce.clone());
                one(state.count(key, &nonce.unwrap_or_default()))
            }
            _ => {
                state.operate(text, values).or_else(|| state.check_reader(text, values)).ok_or(None)
            }
        }
    }

    fn transaction(&self, state: &mut State) -> i64 {
        let transaction = *self.transaction.lock().unwrap_or_else(PoisonError::into_inner);
        transaction.unwrap_or_else(|| state.next_number()).cast_signed()
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.model.state().locks.retain(|_, (session, _)| *session != self.number);
    }
}

const FLOOR: &[u8] = Key::FLOOR.as_bytes();

const NOT_PINNED: Outcome = Err(Some(50_019));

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

    fn acquire(&mut self, key: &[u8], nonce: &[u8], term: i64) -> Vec<Value> {
        let now = now();
        let token = match self.leases.get(key) {
            Some(lease) if lease.expires_at > now => {
                let ours = i64::from(lease.nonce == nonce);
                return [ours, lease.token, lease.expires_at - now].map(Value::Integer).to_vec();
            }
            Some(lease) => lease.token + 1,
            None => self.lease_floor(),
        };
        self.set_lease(key, token, nonce, now + term);
        vec![Value::Integer(1), Value::Integer(token), Value::Null]
    }

    fn renew(&mut self, key: &[u8], nonce: &[u8], term: i64) -> i64 {
        let now = now();
        let lease = self.leases.get(key).filter(|lease| lease.nonce == nonce);
        let Some(lease) = lease.filter(|lease| lease.expires_at > now) else { return 0 };
        let (token, expires_at) = (lease.token, lease.expires_at.max(now + term));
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
        let (now, lease) = (now(), self.leases.get(key)?);
        (lease.expires_at > now)
            .then(|| [lease.token, lease.expires_at - now].map(Value::Integer).to_vec())
    }

    fn set_lease(&mut self, key: &[u8], token: i64, nonce: &[u8], expires_at: i64) {
        self.keep(format_args!("lease {} {token} {} {expires_at}", Hex(key), Hex(nonce)));
    }

    /// Not kept: a leader whose server is restarted shows its value again.
    fn proclaim(&mut self, key: &[u8], leader: Leader) -> bool {
        let leads = self.leases.get(key).is_some_and(|lease| {
            (lease.token, &lease.nonce) == (leader.token, &leader.nonce) && lease.expires_at > now()
        });
        let shown = self.leaders.get(key).map_or((0, 0), |shown| (shown.token, shown.edition));
        let taken = leads && shown <= (leader.token, leader.edition);
        if taken {
            self.leaders.insert(key.to_owned(), leader);
        }
        taken
    }

    fn look(&self, key: &[u8]) -> Option<Vec<Value>> {
        let (lease, leader) = (self.leases.get(key)?, self.leaders.get(key)?);
        let left = lease.expires_at - now();
        (left > 0 && lease.token == leader.token).then(|| {
            vec![
                Value::Integer(left),
                Value::Integer(leader.token),
                Value::Bytes(leader.nonce.clone()),
                Value::Integer(leader.edition),
                Value::Bytes(leader.value.clone()),
            ]
        })
    }

    fn raise(&mut self, key: &[u8], token: i64) -> i64 {
        let highest = self.fences.get(key).map_or(token, |highest| token.max(*highest));
        self.keep(format_args!("fence {} {highest}", Hex(key)));
        highest
    }

    /// Executes a reader's fence check, or returns `None` for another statement.
    fn check_reader(&mut self, text: &str, values: &[Value]) -> Option<Vec<Vec<Value>>> {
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
    fn operate(&mut self, text: &str, values: &[Value]) -> Option<Vec<Vec<Value>>> {
        let (key, token) = (Key::FLOOR, Token::MIN);
        let is = |statement: Statement<'_>| statement.text() == text;
        let kind = |statement: &dyn Fn(AdminStatements) -> Statement<'static>| {
            [admin::LEASES, admin::APPLOCKS].into_iter().position(|all| is(statement(all)))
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
                    self.keep(format_args!("fence {} {new}", Hex(fence)));
                    return one(*new).ok();
                }
            }
            [Value::Bytes(lock), Value::Integer(held), Value::Bytes(info)] => {
                let kind = kind(&|all| all.record_holder(key, token, b""))?;
                self.holders.insert((lock.clone(), kind, *held), info.clone());
            }
            [Value::Bytes(lock), Value::Integer(first), Value::Integer(last)] => {
                let kind = kind(&|all| all.delete_holders(key, token, token))?;
                let range = (lock.clone(), kind, *first)..=(lock.clone(), kind, *last);
                self.holders.retain(|id, _| !range.contains(id));
            }
            [Value::Bytes(from), Value::Bytes(to)] => {
                let selects = kind(&|all| all.holders(key, key));
                let kind = selects.or_else(|| kind(&|all| all.prune_holders(key, key)))?;
                let named =
                    |id: &(Vec<u8>, usize, i64)| id.1 == kind && (from..=to).contains(&&id.0);
                if selects.is_some() {
                    let rows = self.holders.iter().filter(|(id, _)| named(id)).map(|(id, info)| {
                        vec![
                            Value::Bytes(id.0.clone()),
                            Value::Integer(id.2),
                            Value::Bytes(info.clone()),
                        ]
                    });
                    return Some(rows.collect());
                }
                let kept =
                    |lock| [self.leases.contains_key(lock), self.counters.contains_key(lock)][kind];
                let pruned = self.holders.keys().filter(|id| named(id) && !kept(&id.0));
                for id in pruned.cloned().collect::<Vec<_>>() {
                    self.holders.remove(&id);
                }
            }
            _ => return None,
        }
        Some(Vec::new())
    }

    fn list(&self, from: &[u8]) -> Vec<Vec<Value>> {
        let leases = self.leases.iter().filter(|(key, _)| key.as_slice() >= from);
        let page = leases.collect::<BTreeMap<_, _>>().into_iter().take(AdminStatements::PAGE);
        page.map(|(key, lease)| {
            let left = lease.expires_at - now();
            let name =
                self.names.get(key).filter(|_| left > 0).cloned().map_or(Value::Null, Value::Bytes);
            let [token, left, shared] = [lease.token, left, 0].map(Value::Integer);
            vec![Value::Bytes(key.clone()), name, token, left, shared, Value::Null]
        })
        .collect()
    }

    fn lock(&mut self, session: u64, name: &str, key: &[u8], nonce: &[u8]) -> Vec<Value> {
        let last = self.counters.get(key).map(|counter| counter.token);
        if self.take(name, (session, false)) {
            [0, self.count(key, nonce)].map(Value::Integer).to_vec()
        } else {
            let result = if self.has(session, name, key, nonce) { 0 } else { -1 };
            vec![Value::Integer(result), last.into()]
        }
    }

    fn take(&mut self, name: &str, owner: (u64, bool)) -> bool {
        let free = !self.locks.contains_key(name);
        if free {
            self.locks.insert(name.to_owned(), owner);
        }
        free
    }

    fn has(&self, session: u64, name: &str, key: &[u8], nonce: &[u8]) -> bool {
        self.locks.get(name) == Some(&(session, false))
            && self.counters.get(key).is_some_and(|counter| counter.nonce == nonce)
    }

    fn count(&mut self, key: &[u8], nonce: &[u8]) -> i64 {
        let token = self
            .counters
            .get(key)
            .map_or_else(|| self.counter_floor(), |counter| counter.token + 1);
        self.keep(format_args!("counter {} {token} {}", Hex(key), Hex(nonce)));
        token
    }

    fn name(&mut self, key: &[u8], name: &[u8]) {
        if !self.names.contains_key(key) {
            self.keep(format_args!("name {} {}", Hex(key), Hex(name)));
        }
    }

    fn lease_floor(&self) -> i64 {
        self.leases.get(FLOOR).map_or(1, |floor| floor.token)
    }

    fn counter_floor(&self) -> i64 {
        self.counters.get(FLOOR).map_or(1, |floor| floor.token)
    }

    fn prune_leases(&mut self, after: &[u8]) -> Vec<Value> {
        let rows = self.leases.iter().filter(|(key, _)| key.as_slice() > after);
        let mut rows: Vec<_> =
            rows.map(|(key, row)| (key.clone(), row.token, row.expires_at)).collect();
        rows.sort();
        rows.truncate(500);
        let (last, mut removed) = (rows.last().map(|(key, ..)| key.clone()), 0);
        for (key, token, _) in rows.into_iter().filter(|(.., expires_at)| *expires_at <= now()) {
            self.set_lease(FLOOR, self.lease_floor().max(token + 1), &[], 0);
            self.keep(format_args!("prune lease {}", Hex(&key)));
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
        let free = self.counters.get(key).filter(|_| !self.locks.contains_key(name));
        let Some(counter) = free else { return false };
        let floor = self.counter_floor().max(counter.token + 1);
        self.keep(format_args!("counter {} {floor} ", Hex(FLOOR)));
        self.keep(format_args!("prune counter {}", Hex(key)));
        true
    }

    /// Every change of a table is a line of its file.
    fn keep(&mut self, line: fmt::Arguments<'_>) {
        let line = line.to_string();
        self.recall(&line);
        if let Some(file) = &mut self.file {
            let _ = writeln!(file, "{line}");
        }
    }

    fn recall(&mut self, line: &str) {
        let number = |text: &str| text.parse().unwrap_or(i64::MAX);
        match *line.split(' ').collect::<Vec<_>>() {
            ["prepared"] => self.prepared = true,
            ["lease", key, token, nonce, expires_at] => {
                let (token, expires_at) = (number(token), number(expires_at));
                self.leases.insert(bytes(key), Lease { token, nonce: bytes(nonce), expires_at });
            }
            ["counter", key, token, nonce] => {
                let counter = Counter { token: number(token), nonce: bytes(nonce) };
                self.counters.insert(bytes(key), counter);
            }
            ["name", key, name] => drop(self.names.insert(bytes(key), bytes(name))),
            ["prune", "lease", key] => {
                self.leases.remove(&bytes(key));
                self.leaders.remove(&bytes(key));
            }
            ["prune", "counter", key] => drop(self.counters.remove(&bytes(key))),
            ["fence", key, highest] => drop(self.fences.insert(bytes(key), number(highest))),
            // The last one, of which a killed process wrote a part.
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
