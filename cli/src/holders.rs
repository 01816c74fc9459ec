//! Reads from the store who holds a lock, and describes the holders in text and JSON.
//!
//! A semaphore's permit consists of two grants: a *slot*, which is a lock with a derived name, and
//! a *shared hold* on the lock itself. Where possible, they are merged and shown as one holder.

use std::{collections::BTreeMap, fmt::Write as _, sync::Arc};

use serde_json::{Value, json};
use tenure::{Grant, HolderInfo, LockName, LockStatus, Role, Store, StoreError, Token, admin};
use tokio::task::JoinSet;

use crate::{
    duration::{humanize, millis},
    timestamp,
};

const CONCURRENT_READS: usize = 8;
/// How many holders a one-line summary names.
const NAMED: usize = 3;

/// The holders of one lock. The text that describes them comes from the store, and is not escaped.
#[derive(Debug, Default)]
pub(crate) struct Holders {
    pub(crate) all: Vec<Holder>,
    /// The keys that block the lock and may be application data.
    pub(crate) warnings: Vec<String>,
    /// A writer that waits for the lock, and keeps new readers out.
    pub(crate) waiting_writer: Option<Holder>,
    /// For each limit of a semaphore, the waiter that is next.
    waiting_permits: BTreeMap<u32, Holder>,
    /// The slots that are taken although the lock itself is free.
    reserved_slots: Vec<Holder>,
}

#[derive(Debug)]
pub(crate) struct Holder {
    pub(crate) mode: Mode,
    /// For a permit, the grant of its slot.
    pub(crate) grant: Grant,
    /// The token of a permit's shared hold on the lock itself.
    pub(crate) read_token: Option<Token>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Exclusive,
    Shared,
    /// A permit, with the number of its slot.
    Permit(u8),
    /// A waiter that holds a turnstile, or the first place in a semaphore's queue.
    Waiting,
}

impl Holders {
    /// Reads the holders of `name` itself, among which a permit appears as a reader.
    pub(crate) async fn read(store: &dyn Store, name: &LockName) -> Result<Self, StoreError> {
        tracing::debug!(lock = %name, "reading the lock's status");
        let status = admin::status(store, name).await?;
        Ok(Self::of(status, Mode::Exclusive))
    }

    /// Describes a lock of a listing, whose name may be derived from another lock's.
    pub(crate) fn listed(status: LockStatus) -> Self {
        let mode = match Role::split(status.name.as_bytes()).1 {
            Role::Turnstile | Role::Queue(_) => Mode::Waiting,
            Role::Slot(slot) => u8::try_from(slot).map_or(Mode::Exclusive, Mode::Permit),
            Role::Lock | Role::Done | _ => Mode::Exclusive,
        };
        Self::of(status, mode)
    }

    /// Converts a status. Its holders get `unshared_mode`, unless the lock is shared.
    fn of(status: LockStatus, unshared_mode: Mode) -> Self {
        let mode = if status.shared { Mode::Shared } else { unshared_mode };
        let holder = |grant| Holder { mode, grant, read_token: None };
        let mut holders: Vec<_> = status.grants.into_iter().map(holder).collect();
        holders.sort_by_key(|holder| holder.grant.token);
        let waiting = |grant| Holder { mode: Mode::Waiting, grant, read_token: None };
        let waiting_writer = status.waiting_writer.map(waiting);
        Self { all: holders, warnings: status.warnings, waiting_writer, ..Self::default() }
    }

    /// Adds the holders of the first `limit` slots of `name`.
    pub(crate) async fn add_permits(
        &mut self,
        store: &Arc<dyn Store>,
        name: &LockName,
        limit: u8,
    ) -> Result<(), StoreError> {
        tracing::debug!(lock = %name, limit, "reading the lock's slots");
        let mut permits = Vec::new();
        for slot in read_each(store, name, (0..limit.into()).map(Role::Slot)).await? {
            let slot = Self::listed(slot);
            permits.extend(slot.all);
            self.warnings.extend(slot.warnings);
        }
        permits.sort_by_key(Holder::slot);
        self.warnings.sort();
        self.merge(permits);
        Ok(())
    }

    /// Adds the queues and slots that are in the way of a permit, but do not hold the lock.
    pub(crate) fn add_obstacles(&mut self, locks: Vec<LockStatus>) {
        for lock in locks {
            let (_, role) = Role::split(lock.name.as_bytes());
            let found = Self::listed(lock);
            self.warnings.extend(found.warnings);
            if let Role::Queue(limit) = role {
                self.waiting_permits.extend(found.all.into_iter().map(|it| (limit, it)));
            } else {
                self.reserved_slots.extend(found.all);
            }
        }
        self.reserved_slots.sort_by_key(Holder::slot);
    }

    /// Adds `permits`. A permit is a slot and a shared hold, so a slot is merged with a reader if
    /// their process has exactly one of each.
    fn merge(&mut self, mut permits: Vec<Holder>) {
        let processes: Vec<_> = permits
            .iter()
            .filter_map(|permit| permit.grant.info.as_ref())
            .map(|info| (info.host.clone(), info.pid))
            .collect();
        for (host, pid) in processes {
            if let Some(permit) = sole_holder_of(&permits, &host, pid)
                && let Some(reader) = sole_holder_of(&self.all, &host, pid)
                && self.all[reader].mode == Mode::Shared
            {
                permits[permit].read_token = self.all.remove(reader).grant.token;
            }
        }
        self.all.append(&mut permits);
    }

    /// Returns whether `holder` is a reader that may be a permit's shared hold. A slot and its
    /// shared hold stay unmerged unless their process has identified itself and has only one of
    /// each.
    pub(crate) fn may_be_part_of_permit(&self, holder: &Holder) -> bool {
        let process =
            |it: &Holder| it.grant.info.as_ref().map(|info| (info.host.clone(), info.pid));
        let mut unmerged =
            self.all.iter().filter(|it| it.slot().is_some() && it.read_token.is_none());
        holder.mode == Mode::Shared && unmerged.any(|permit| process(permit) == process(holder))
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn has_readers(&self) -> bool {
        self.all.iter().any(|holder| holder.mode == Mode::Shared)
    }

    /// Returns `free`, or `held by …` with a line for each of several holders, and one for each waiter
    /// that is in the way of others.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = match self.headline() {
            Some(headline) => {
                let holders = self.all.iter().map(|holder| format!("  {}", holder.details()));
                let warnings = self.warnings.iter().map(|text| format!("warning: {text}"));
                [format!("{headline}:")].into_iter().chain(holders).chain(warnings).collect()
            }
            None => vec![self.summary()],
        };
        if let Some(writer) = self.writer() {
            lines.push(format!("a writer is waiting{writer}, and holds off new readers"));
        }
        let reserved = |slot: &Holder| format!("a slot is reserved: {}", slot.details());
        lines.extend(self.reserved_slots.iter().map(reserved));
        lines.extend(self.waiting_permits.iter().map(|(limit, waiter)| {
            format!("a waiter is first in line for --limit {limit}: {}", waiter.details())
        }));
        lines
    }

    /// Returns ` (pid 7 on web-1)` if a writer waits, or an empty text if its identity is unknown.
    pub(crate) fn writer(&self) -> Option<String> {
        let writer = self.waiting_writer.as_ref()?;
        let is_known = writer.grant.info.is_some() || writer.grant.holder.is_some();
        match writer.description() {
            Some(description) if is_known => Some(format!(" ({description})")),
            _ => Some(String::new()),
        }
    }

    /// Returns `free`, or `held by …` in one line, with the first warning.
    pub(crate) fn summary(&self) -> String {
        let warning = self.warnings.first().map(|text| format!("; warning: {text}"));
        self.state() + &warning.unwrap_or_default()
    }

    fn state(&self) -> String {
        let Some(first) = self.all.first() else { return "free".to_owned() };
        let Some(headline) = self.headline() else {
            let by = if first.description().is_some() { "by " } else { "" };
            return format!("held {by}{}", first.details());
        };
        let named: Vec<String> = self.all.iter().take(NAMED).map(Holder::identity).collect();
        let more = if self.all.len() > NAMED { "; …" } else { "" };
        format!("{headline}: {}{more}", named.join("; "))
    }

    /// Returns `held by 2 readers`, unless the lock is free or has an exclusive holder.
    fn headline(&self) -> Option<String> {
        let count = |noun: &str, count: usize| {
            (count > 0).then(|| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }))
        };
        let readers = self.all.iter().filter(|holder| holder.mode == Mode::Shared).count();
        let permits = self.all.iter().filter_map(Holder::slot).count();
        let kinds: Vec<_> =
            count("reader", readers).into_iter().chain(count("permit", permits)).collect();
        (!kinds.is_empty()).then(|| format!("held by {}", kinds.join(" and ")))
    }

    /// Returns the fields of an event: `held`, `holders`, and a summary of the first holder.
    pub(crate) fn event_fields(&self) -> Value {
        let holders: Vec<Value> = self.all.iter().map(Holder::fields).collect();
        let mut object = json!({ "held": !self.is_empty(), "warnings": self.warnings });
        if let Some(first) = holders.first() {
            for field in ["token", "holder", "remaining_ms"] {
                object[field] = first[field].clone();
            }
        }
        object["holders"] = holders.into();
        object["waiting_writer"] = self.waiting_writer.as_ref().map(Holder::fields).into();
        object
    }

    /// Returns the object of `status` and `list`, which has all fields of the first holder.
    pub(crate) fn object(&self, name: &LockName, store: &str) -> Value {
        let mut object = self.all.first().map_or_else(|| json!({}), Holder::fields);
        object["held"] = (!self.is_empty()).into();
        object["holders"] = self.all.iter().map(Holder::fields).collect();
        object["warnings"] = self.warnings.as_slice().into();
        object["waiting_writer"] = self.waiting_writer.as_ref().map(Holder::fields).into();
        let waiting = self.waiting_permits.iter().map(|(limit, waiter)| {
            let mut fields = waiter.fields();
            fields["limit"] = (*limit).into();
            fields
        });
        object["waiting_permits"] = waiting.collect();
        object["reserved_slots"] = self.reserved_slots.iter().map(Holder::fields).collect();
        object["name"] = String::from_utf8_lossy(name.as_bytes()).into();
        object["store"] = store.into();
        object
    }
}

impl Holder {
    pub(crate) const fn slot(&self) -> Option<u8> {
        if let Mode::Permit(slot) = self.mode { Some(slot) } else { None }
    }

    /// Returns whether the holder has identified itself as the process `pid` on `host`.
    pub(crate) fn is(&self, host: &str, pid: u32) -> bool {
        self.grant.info.as_ref().is_some_and(|info| info.host == host && info.pid == pid)
    }

    /// Returns `pid 7 on web-1, label "backup" (token 41)`.
    pub(crate) fn identity(&self) -> String {
        let slot = self.slot().map(|slot| format!("slot {slot}"));
        let token = self.grant.token.map(|token| format!("token {token}"));
        let numbers: Vec<String> = slot.into_iter().chain(token).collect();
        let numbers = (!numbers.is_empty()).then(|| format!("({})", numbers.join(", ")));
        self.description().into_iter().chain(numbers).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn fields(&self) -> Value {
        let Grant { token, remaining, holder, info, .. } = &self.grant;
        let info = info.as_ref();
        let read_token = match self.mode {
            Mode::Shared => self.read_token.or(*token),
            Mode::Exclusive | Mode::Permit(_) | Mode::Waiting => self.read_token,
        };
        json!({
            "mode": self.mode.as_str(),
            "token": token.map(Token::get),
            "slot": self.slot(),
            "read_token": read_token.map(Token::get),
            "remaining_ms": remaining.map(millis),
            "holder": holder.clone().or_else(|| info.map(process)),
            "host": info.map(|info| &info.host),
            "pid": info.filter(|info| !info.detached).map(|info| info.pid),
            "detached": info.is_some_and(|info| info.detached),
            "label": info.and_then(|info| info.label.as_ref()),
            "since": info.map(|info| timestamp::in_millis(info.since)),
        })
    }

    /// Returns the identity, the start time and the remaining TTL.
    fn details(&self) -> String {
        let mut text = self.identity();
        if let Some(HolderInfo { since, .. }) = self.grant.info {
            let age = timestamp::now().duration_since(since).unwrap_or_default();
            let _infallible =
                write!(text, " since {} ({} ago)", timestamp::in_seconds(since), humanize(age));
        }
        if let Some(remaining) = self.grant.remaining {
            let comma = if self.grant.info.is_some() { "," } else { "" };
            let left = humanize(remaining);
            let _infallible = match remaining.checked_add(self.grant.lingers) {
                Some(longest) if longest == remaining => {
                    write!(text, "{comma} for at most {left} more unless renewed")
                }
                Some(longest) => write!(
                    text,
                    "; unless renewed, a waiter gets it within {left}, and --no-wait within {}",
                    humanize(longest)
                ),
                None => write!(
                    text,
                    "; unless renewed, a waiter gets it within {left}, but --no-wait never does"
                ),
            };
        }
        text
    }

    /// Describes the holder by its process, label and session, as far as they are known.
    fn description(&self) -> Option<String> {
        let Grant { token, holder, info, .. } = &self.grant;
        let Some(info) = info else {
            let foreign = || token.is_none().then(|| "a client that shows no token".to_owned());
            return holder.clone().or_else(foreign);
        };
        let label = info.label.as_ref().map(|label| format!("label {label:?}"));
        // A database also names the session, which is what an operator can end.
        let session = holder.clone().filter(|it| !it.starts_with(&format!("pid {} ", info.pid)));
        Some([process(info)].into_iter().chain(label).chain(session).collect::<Vec<_>>().join(", "))
    }
}

impl Mode {
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Exclusive => "exclusive",
            Self::Shared => "shared",
            Self::Permit(_) => "permit",
            Self::Waiting => "waiting",
        }
    }
}

/// Returns the index of the holder that belongs to this process, if there is exactly one.
fn sole_holder_of(holders: &[Holder], host: &str, pid: u32) -> Option<usize> {
    let mut found = holders.iter().enumerate().filter(|(_, holder)| holder.is(host, pid));
    let (index, _) = found.next()?;
    found.next().is_none().then_some(index)
}

/// Reads the locks that have these `roles` for `name`, in no particular order.
pub(crate) async fn read_each(
    store: &Arc<dyn Store>,
    name: &LockName,
    mut roles: impl Iterator<Item = Role>,
) -> Result<Vec<LockStatus>, StoreError> {
    let mut locks = Vec::new();
    let mut reads = JoinSet::new();
    loop {
        for role in roles.by_ref().take(CONCURRENT_READS - reads.len()) {
            let name = LockName::new([name.as_bytes(), role.to_string().as_bytes()].concat());
            let name = name.map_err(StoreError::refused)?;
            let store = Arc::clone(store);
            reads.spawn(async move { admin::status(&*store, &name).await });
        }
        let Some(read) = reads.join_next().await else { return Ok(locks) };
        locks.push(read.map_err(StoreError::unknown)??);
    }
}

/// Returns the name of a semaphore's slot, or of the fence for that slot.
pub(crate) fn slot_name(name: &[u8], slot: u8) -> Vec<u8> {
    [name, Role::Slot(slot.into()).to_string().as_bytes()].concat()
}

fn process(info: &HolderInfo) -> String {
    if info.detached {
        return format!("a ticket issued on {}", info.host);
    }
    format!("pid {} on {}", info.pid, info.host)
}
