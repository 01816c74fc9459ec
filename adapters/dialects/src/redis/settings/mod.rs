//! The self-check: reads a server's settings and judges whether it can keep locks.
//!
//! Send each of [`QUERIES`] before the first lock request (they can be pipelined), pass each reply
//! to a [`Settings`], and then go through [`Settings::concerns`]. Refuse the server if an issue
//! [`is_unsafe`](SettingsIssue::is_unsafe), and report the others as warnings. In a cluster, check
//! every node.
//!
//! ```
//! use tenure_dialects::redis::{
//!     resp,
//!     settings::{SettingsIssue, Query, Settings},
//! };
//!
//! let mut buffer = [0; 64];
//! let request = resp::encode(Query::Info.args().iter(), &mut buffer)?;
//! assert_eq!(request, b"*1\r\n$4\r\nINFO\r\n");
//!
//! let received = b"$30\r\nmaxmemory_policy:allkeys-lru\r\n\r\n";
//! let (reply, _) = resp::decode(received)?.expect("a complete reply");
//! let mut settings = Settings::default();
//! settings.read(Query::Info, reply)?;
//!
//! let refusal = settings.concerns().find(|issue| issue.is_unsafe()).map(SettingsIssue::text);
//! assert!(refusal.is_some_and(|text| text.contains("allkeys-lru")));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod issue;
mod query;
#[cfg(test)]
mod tests;

use tenure_core::Failure;

pub use self::{
    issue::{EvictionPolicy, SettingsIssue},
    query::{QUERIES, Query},
};
use super::{DialectError, ErrorReply, Layout, resp::Value};
use crate::json::Json;

/// What a server has revealed about its configuration. The default value knows nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    pub(super) has_info: bool,
    product: Product,
    sentinel: bool,
    cluster: bool,
    /// Whether every mode that the server has reported is `standalone`.
    standalone: Option<bool>,
    replica: bool,
    old_version: bool,
    /// The issue with the eviction policy. `None` means not revealed, and `Some(None)` is
    /// `noeviction`.
    eviction: Option<Option<SettingsIssue>>,
    has_memory_limit: Option<bool>,
    allows_eviction: bool,
    has_replicas: Option<bool>,
    /// Whether a Sentinel monitors the server.
    watched: Option<bool>,
    pub(super) append_only: Option<bool>,
    syncs_always: Option<bool>,
}

/// The Redis-compatible servers that need checks of their own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Product {
    #[default]
    Other,
    Garnet,
    Dragonfly,
    Kvrocks,
}

impl Settings {
    /// Sets whether to accept a server that [evicts held locks](SettingsIssue::EvictsAtLimit), like
    /// `?allow_eviction=true` in an address. One that may evict the token counter is still refused.
    #[must_use]
    pub const fn allowing_eviction(self, allows_eviction: bool) -> Self {
        Self { allows_eviction, ..self }
    }

    /// Records the RESP2 or RESP3 reply to `query`.
    ///
    /// # Errors
    ///
    /// See [`read_error`](Self::read_error).
    pub fn read(&mut self, query: Query, reply: Value<'_>) -> Result<(), DialectError> {
        let value = match (query, reply) {
            (_, Value::Error(line)) => return self.read_error(line),
            (Query::Info, _) => Some(reply),
            (_, Value::Array(items) | Value::Map(items)) => items.iter().nth(1),
            _ => None,
        };
        if let Some(Value::Text(text)) = value {
            self.read_text(query, text);
        } else if let (Query::Sentinels, Some(Value::Integer(count))) = (query, value) {
            self.watched = Some(count != 0);
        }
        Ok(())
    }

    /// Records the body of the HTTP response to [`Query::rest_body`], whatever its status.
    ///
    /// # Errors
    ///
    /// As for [`read_error`](Self::read_error), and [`DialectError::Garbled`] if the body has neither
    /// a `result` nor an `error`, like a gateway's error page.
    pub fn read_rest(&mut self, query: Query, body: &[u8]) -> Result<(), DialectError> {
        let body = Json::read(body).ok_or(DialectError::Garbled)?;
        if let Some(line) = body.get("error").and_then(Json::text) {
            return self.read_error(line);
        }
        let result = body.get("result").ok_or(DialectError::Garbled)?;
        if query == Query::Info {
            // The line breaks are still escaped.
            for part in result.text().unwrap_or_default().split(|&byte| byte == b'\\') {
                let breaks = [&b"n"[..], b"u000a", b"u000A"];
                let line = breaks.into_iter().find_map(|start| part.strip_prefix(start));
                self.read_info_line(line.unwrap_or(part));
            }
            return Ok(());
        }
        let name = query.args().last().copied().unwrap_or_default();
        let Some(value) = result.items().nth(1).or_else(|| result.get(name)) else { return Ok(()) };
        match value.text() {
            Some(text) => self.read_text(query, text),
            None if query == Query::Sentinels => self.watched = value.number().map(|n| n != 0),
            None => {}
        }
        Ok(())
    }

    /// Records a reply that a client library such as hiredis has already decoded.
    ///
    /// For [`Query::Info`], `text` is the whole reply. The other replies are a name and a value,
    /// and `text` is the value, with a number written in decimal.
    pub fn read_text(&mut self, query: Query, text: &[u8]) {
        match query {
            Query::Info => {
                for line in text.split(|&byte| byte == b'\n') {
                    self.read_info_line(line);
                }
            }
            _ if text.is_empty() => {}
            Query::AppendFsync => self.syncs_always = Some(text == b"always"),
            Query::EvictionPolicy => self.read_policy(text),
            Query::Sentinels => self.watched = Some(text != b"0"),
        }
    }

    /// Records a field of the reply to `HELLO`, which every user may send. It shows the server's
    /// product, mode and role even if `INFO` is refused.
    pub fn read_hello(&mut self, name: &[u8], value: &[u8]) {
        self.read_product(name);
        if name == b"mode" {
            if value == b"cluster" {
                self.cluster = true;
            } else {
                self.read_mode(value);
            }
        } else if name == b"role" && value == b"replica" {
            self.replica = true;
        }
    }

    /// Checks an error reply to any query, without its leading `-`. If the server forbids or lacks
    /// the command, the setting stays unknown, which [`concerns`](Self::concerns) reports.
    ///
    /// # Errors
    ///
    /// [`DialectError::Answered`] if the error is temporary (such as `BUSY`) or the login failed. The
    /// check is then incomplete: repeat it before taking a lock.
    pub fn read_error(&self, line: &[u8]) -> Result<(), DialectError> {
        let error = ErrorReply::read(line);
        let temporary = matches!(error.failure(), Failure::Refused { permanent: false, .. });
        if temporary || matches!(error.code(), "NOAUTH" | "WRONGPASS" | "DENIED") {
            return Err(DialectError::Answered(error));
        }
        Ok(())
    }

    /// Returns the key layout to use. It is `Standalone` unless the server shows a cluster.
    #[must_use]
    pub const fn layout(&self) -> Layout {
        if self.cluster { Layout::Cluster } else { Layout::Standalone }
    }

    /// Returns whether `INFO` or `HELLO` has shown a single server, which [batches](super::batch) and
    /// [batched renewals](super::renewals) need. Anything else may be a proxy that sends a script to
    /// the shard of its first key, and that may ignore hash tags.
    #[must_use]
    pub const fn is_single_server(&self) -> bool {
        matches!(self.standalone, Some(true)) && !self.cluster
    }

    /// Returns whether the token counter is known to survive a crash and a shortage of memory.
    #[must_use]
    pub fn is_durable(&self) -> bool {
        self.keeps_every_write()
            && matches!(self.eviction, Some(None | Some(SettingsIssue::EvictsLocks(_))))
    }

    /// Returns whether the server is known to sync each write to its append-only file.
    #[must_use]
    pub const fn keeps_every_write(&self) -> bool {
        self.persistence().is_none()
    }

    /// Returns the reason to send the server no request at all.
    #[must_use]
    pub fn refusal(&self) -> Option<SettingsIssue> {
        self.concerns().find(|issue| issue.is_unsafe() && !issue.refuses_only_acquires())
    }

    /// Returns the reason to send no request that may
    /// [start a lease](super::restart::requested_ttl), although others may be sent.
    #[must_use]
    pub fn refusal_of_acquires(&self) -> Option<SettingsIssue> {
        self.eviction_issue().filter(|issue| issue.refuses_only_acquires())
    }

    /// Returns whether another server may take this one's place, as far as its settings show.
    #[must_use]
    pub fn may_fail_over(&self) -> bool {
        self.failover().is_some()
    }

    /// Returns whether a Sentinel is known to monitor the server.
    #[must_use]
    pub const fn is_watched(&self) -> bool {
        matches!(self.watched, Some(true))
    }

    /// Returns every reason to refuse the server, followed by every warning.
    pub fn concerns(&self) -> impl Iterator<Item = SettingsIssue> + use<> {
        let hidden = Some(SettingsIssue::EvictionHidden);
        let eviction = if self.knows_policy() { self.eviction_issue() } else { hidden };
        // In a cluster, a replica redirects requests to its primary.
        let replica = (self.replica && !self.cluster).then_some(SettingsIssue::Replica);
        let product = (self.product == Product::Dragonfly).then_some(SettingsIssue::Dragonfly);
        let issues = if self.sentinel {
            [Some(SettingsIssue::Sentinel), None, None, None, None, None]
        } else if self.product == Product::Garnet {
            [Some(SettingsIssue::Garnet), None, None, None, None, None]
        } else if self.has_info {
            // Kvrocks always reports Redis 4.0.
            let is_old = self.old_version && self.product != Product::Kvrocks;
            let version = is_old.then_some(SettingsIssue::OldVersion);
            [replica, eviction, product, self.persistence(), version, self.failover()]
        } else {
            [replica, self.eviction_issue(), product, Some(SettingsIssue::InfoHidden), None, None]
        };
        issues.into_iter().flatten()
    }

    pub(super) const fn knows_policy(&self) -> bool {
        self.eviction.is_some()
    }

    /// Recognises the product from the name of a field of `INFO` or `HELLO`. Other products also
    /// report a version of Redis, and have a further field for their own version.
    pub(super) fn read_product(&mut self, field: &[u8]) {
        if field == b"garnet_version" {
            self.product = Product::Garnet;
        } else if field == b"dragonfly_version" {
            self.product = Product::Dragonfly;
        } else if field == b"kvrocks_version" {
            self.product = Product::Kvrocks;
        }
    }

    pub(super) const fn read_version(&mut self, version: &[u8]) {
        self.old_version = is_older_than_6_2(version);
    }

    /// Returns whether the memory limit decides about a refusal, and has not been read.
    pub(super) fn lacks_memory_limit(&self) -> bool {
        self.has_memory_limit.is_none() && self.refusal_of_acquires().is_some()
    }

    /// A server that hides its memory limit is assumed to have one.
    fn eviction_issue(&self) -> Option<SettingsIssue> {
        let issue = self.eviction.flatten()?;
        let is_accepted = self.allows_eviction || self.has_memory_limit == Some(false);
        if let SettingsIssue::EvictsLocks(policy) = issue
            && !is_accepted
        {
            return Some(SettingsIssue::EvictsAtLimit(policy));
        }
        Some(issue)
    }

    const fn persistence(&self) -> Option<SettingsIssue> {
        match (self.append_only, self.syncs_always) {
            (Some(true), Some(true)) => None,
            (Some(true), Some(false)) => Some(SettingsIssue::DelayedSync),
            (Some(true), None) => Some(SettingsIssue::SyncHidden),
            (Some(false), _) => Some(SettingsIssue::NoAppendOnlyFile),
            (None, _) => Some(SettingsIssue::PersistenceHidden),
        }
    }

    const fn failover(&self) -> Option<SettingsIssue> {
        match (self.cluster, self.has_replicas, self.watched) {
            (true, _, _) => Some(SettingsIssue::Cluster),
            (false, Some(true), _) => Some(SettingsIssue::HasReplicas),
            (false, _, Some(true)) => Some(SettingsIssue::WatchedBySentinel),
            (false, None, _) => Some(SettingsIssue::ReplicasHidden),
            (false, Some(false), None) => Some(SettingsIssue::SentinelsHidden),
            (false, Some(false), Some(false)) => None,
        }
    }

    fn read_info_line(&mut self, line: &[u8]) {
        let mut parts = line.trim_ascii().splitn(2, |&byte| byte == b':');
        let (Some(name), Some(value)) = (parts.next(), parts.next()) else { return };
        self.has_info = true;
        self.read_product(name);
        // Comparisons take less flash than patterns of bytes.
        let is = |known: &str| name == known.as_bytes();
        match name {
            _ if value.is_empty() => {}
            // Valkey writes `server_mode` unless extended-redis-compatibility is on.
            _ if is("redis_mode") || is("server_mode") => self.read_mode(value),
            _ if is("redis_version") => self.read_version(value),
            _ if is("cluster_enabled") => self.cluster = value == b"1",
            _ if is("role") => self.replica = value == b"slave" || value == b"replica",
            _ if is("connected_slaves") => self.has_replicas = Some(value != b"0"),
            _ if is("aof_enabled") => self.append_only = Some(value == b"1"),
            // A cluster's client passes the reply of each node.
            _ if is("maxmemory") => {
                self.has_memory_limit = self.has_memory_limit.max(Some(value != b"0"));
            }
            _ if is("maxmemory_policy") => self.read_policy(value),
            _ => {}
        }
    }

    fn read_mode(&mut self, mode: &[u8]) {
        if mode == b"sentinel" {
            self.sentinel = true;
        }
        self.standalone = Some(self.standalone.unwrap_or(true) && mode == b"standalone");
    }

    /// Keeps the worse policy if `INFO` and `CONFIG GET` disagree, as they may behind a proxy.
    fn read_policy(&mut self, name: &[u8]) {
        let known = self.eviction.flatten();
        let read = SettingsIssue::of_policy(name);
        let worse =
            if known.is_some_and(SettingsIssue::is_unsafe) { known } else { read.or(known) };
        self.eviction = Some(worse);
    }
}

const fn is_older_than_6_2(version: &[u8]) -> bool {
    matches!(
        version,
        [b'0'..=b'5', b'.', ..] | [b'6', b'.', b'0' | b'1'] | [b'6', b'.', b'0' | b'1', b'.', ..]
    )
}
