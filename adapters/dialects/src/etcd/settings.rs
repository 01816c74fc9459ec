//! Judges whether an etcd cluster is safe for locks.
//!
//! For each member, send the [`Query::ALL`] requests that [`Settings::needs`], and pass the replies
//! to [`Settings::read`]. Then refuse the cluster if any of [`Settings::concerns`] is unsafe, and
//! report the others as warnings. A gRPC client uses the `note_*` methods instead of `read`. Use one
//! `Settings` for each member, and [`merge`](Settings::merge) them to judge several.
//!
//! ```
//! use tenure_dialects::etcd::settings::{SettingsIssue, Query, Settings};
//!
//! # let post = |path: &str, _: &str| match path {
//! #     "/v3/maintenance/status" => {
//! #         r#"{"header":{},"version":"3.6.5","leader":"1","errors":["alarm:CORRUPT"]}"#
//! #     }
//! #     _ => r#"{"header":{},"members":[{"ID":"1"}]}"#,
//! # };
//! let mut settings = Settings::default();
//! for query in Query::ALL {
//!     if settings.needs(query) {
//!         settings.read(query, post(query.path(), query.body()).as_bytes());
//!     }
//! }
//! let refusal = settings.concerns().find(|issue| issue.is_unsafe());
//! assert_eq!(refusal, Some(SettingsIssue::Corrupt));
//! ```

use super::{
    Status, gateway,
    status::{LEARNER, contains},
};
use crate::json::Json;

/// The first releases in which a replaced leader with a stalled disk cannot revoke leases
/// (<https://github.com/etcd-io/etcd/issues/15247>).
const LEASES_FIXED: [Version; 2] = [(3, 4, 31), (3, 5, 13)];

/// The first releases in which a crash during a compaction cannot lower the revision
/// (<https://github.com/etcd-io/etcd/issues/17780>).
const REVISIONS_FIXED: [Version; 2] = [(3, 4, 32), (3, 5, 14)];

/// An etcd release: major, minor and patch number.
pub type Version = (u32, u32, u32);

/// A request that reveals a member's settings. None of them changes a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Query {
    /// `Maintenance.Status`: the member's version, cluster, role and alarms.
    Status,
    /// `Cluster.MemberList`: the cluster and its voting members.
    Members,
    /// `Maintenance.Alarm`: the alarms, for a user who may not read the status.
    Alarms,
}

impl Query {
    /// All queries, in the order in which to send them.
    pub const ALL: [Self; 3] = [Self::Status, Self::Members, Self::Alarms];

    /// Returns the path of the JSON gateway to `POST` to.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::Status => "/v3/maintenance/status",
            Self::Members => "/v3/cluster/member/list",
            Self::Alarms => "/v3/maintenance/alarm",
        }
    }

    /// Returns the body to `POST`.
    #[must_use]
    pub const fn body(self) -> &'static str {
        match self {
            Self::Status | Self::Members => "{}",
            Self::Alarms => r#"{"action":"GET"}"#,
        }
    }
}

/// What one or more members have revealed. The default value knows nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    cluster: Option<u64>,
    version: Option<Version>,
    voters: Option<usize>,
    facts: u16,
}

// The bits of `Settings::facts`. Each is true of at least one member, so they merge by union.
const STATUS_READ: u16 = 1;
const STATUS_DENIED: u16 = 1 << 1;
const STATUS_MISSING: u16 = 1 << 2;
const ALARMS_READ: u16 = 1 << 3;
const VERSION_UNREADABLE: u16 = 1 << 4;
const REVISION_BUG: u16 = 1 << 5;
const LEASE_BUG: u16 = 1 << 6;
const IS_VOTER: u16 = 1 << 7;
const IS_LEARNER: u16 = 1 << 8;
const NO_LEADER: u16 = 1 << 9;
const NO_SPACE: u16 = 1 << 10;
const CORRUPT: u16 = 1 << 11;
const OTHER_CLUSTER: u16 = 1 << 12;

impl Settings {
    /// Returns whether to send `query`, given the replies so far. The alarms need a quorum, so
    /// they are only requested from a member that denies access to its status.
    #[must_use]
    pub const fn needs(&self, query: Query) -> bool {
        match query {
            Query::Status | Query::Members => true,
            Query::Alarms => self.has(STATUS_DENIED),
        }
    }

    /// Reads the body of the JSON gateway's response to `query`, whatever its HTTP status. A body
    /// that is not from etcd reveals nothing.
    pub fn read(&mut self, query: Query, body: &[u8]) {
        let Some(json) = Json::read(body) else { return };
        if let Some((code, message)) = gateway::error(json) {
            return self.note_error(query, code, message);
        }
        let Some(header) = json.get("header") else { return };
        self.note_cluster(header.get("cluster_id").and_then(id).unwrap_or(0));
        let list = |name| json.get(name).into_iter().flat_map(Json::items);
        let is_learner = |json: Json<'_>| json.get("isLearner").is_some_and(Json::is_true);
        match query {
            Query::Status => {
                let version = json.get("version").and_then(Json::text).unwrap_or_default();
                let leader = json.get("leader").and_then(id).unwrap_or(0);
                self.note_status(version, leader, is_learner(json));
                self.note_alarms(list("errors").filter_map(Json::text));
            }
            Query::Members => {
                self.note_voters(list("members").filter(|member| !is_learner(*member)).count());
            }
            Query::Alarms => {
                self.note_alarms(list("alarms").filter_map(|alarm| alarm.get("alarm")?.text()));
            }
        }
    }

    /// Records the `cluster_id` in the header of any response. Zero means that there was none.
    pub fn note_cluster(&mut self, id: u64) {
        if id != 0 {
            let first = *self.cluster.get_or_insert(id);
            self.set(OTHER_CLUSTER, first != id);
        }
    }

    /// Records the `version`, `leader` and `isLearner` of a status. Pass its `errors` to
    /// [`note_alarms`](Self::note_alarms).
    pub fn note_status(&mut self, version: &[u8], leader: u64, is_learner: bool) {
        let version = parse_version(version);
        self.version = lowest(self.version, version);
        self.facts |= STATUS_READ | if is_learner { IS_LEARNER } else { IS_VOTER };
        self.set(NO_LEADER, leader == 0);
        self.set(VERSION_UNREADABLE, version.is_none());
        self.set(REVISION_BUG, version.is_some_and(|version| predates(version, REVISIONS_FIXED)));
        self.set(LEASE_BUG, version.is_some_and(|version| predates(version, LEASES_FIXED)));
    }

    /// Records the `errors` of a status, or the names of the listed alarms, such as `CORRUPT`.
    pub fn note_alarms<'a>(&mut self, alarms: impl IntoIterator<Item = &'a [u8]>) {
        self.facts |= ALARMS_READ;
        for alarm in alarms {
            self.set(CORRUPT, contains(alarm, "CORRUPT"));
            self.set(NO_SPACE, contains(alarm, "NOSPACE"));
        }
    }

    /// Records how many of the listed members are not learners.
    pub fn note_voters(&mut self, voters: usize) {
        // A learner does not answer this query.
        self.facts |= IS_VOTER;
        self.voters = self.voters.max(Some(voters));
    }

    /// Records that a member answered `query` with this gRPC status.
    pub fn note_error(&mut self, query: Query, code: u32, message: &str) {
        self.set(STATUS_DENIED, query == Query::Status && Status::read(code, message).is_denied());
        self.set(IS_LEARNER, contains(message.as_bytes(), LEARNER));
    }

    /// Combines these settings with those of another member that the client may use.
    #[must_use]
    pub fn merge(mut self, other: Self) -> Self {
        self.set(STATUS_MISSING, self.is_unchecked() || other.is_unchecked());
        self.facts |= other.facts;
        self.note_cluster(other.cluster.unwrap_or(0));
        self.version = lowest(self.version, other.version);
        self.voters = self.voters.max(other.voters);
        self
    }

    /// Returns the ID of the cluster, or of the first one if there are several.
    #[must_use]
    pub const fn cluster(&self) -> Option<u64> {
        self.cluster
    }

    /// Returns the lowest version that a member reported.
    #[must_use]
    pub const fn version(&self) -> Option<Version> {
        self.version
    }

    /// Returns the number of voting members in the cluster.
    #[must_use]
    pub const fn voters(&self) -> Option<usize> {
        self.voters
    }

    /// Returns everything that is wrong or could not be checked, the unsafe issues first.
    pub fn concerns(&self) -> impl Iterator<Item = SettingsIssue> + use<> {
        [
            (SettingsIssue::DifferentClusters, self.has(OTHER_CLUSTER)),
            (SettingsIssue::Corrupt, self.has(CORRUPT)),
            (SettingsIssue::OnlyLearners, self.has(IS_LEARNER) && !self.has(IS_VOTER)),
            (SettingsIssue::NoSpace, self.has(NO_SPACE)),
            (SettingsIssue::Learner, self.has(IS_LEARNER)),
            (SettingsIssue::NoLeader, self.has(NO_LEADER)),
            (SettingsIssue::StatusUnknown, self.is_unchecked()),
            (SettingsIssue::StatusDenied, self.has(STATUS_DENIED)),
            (SettingsIssue::AlarmsUnknown, self.has(STATUS_DENIED) && !self.has(ALARMS_READ)),
            (SettingsIssue::VersionUnknown, self.has(VERSION_UNREADABLE)),
            (SettingsIssue::RevisionsMayGoBack, self.has(REVISION_BUG)),
            (SettingsIssue::LeasesMayEndEarly, self.has(LEASE_BUG)),
            (SettingsIssue::MembersUnknown, self.voters.is_none()),
        ]
        .into_iter()
        .filter_map(|(issue, applies)| applies.then_some(issue))
    }

    const fn is_unchecked(&self) -> bool {
        self.has(STATUS_MISSING) || !self.has(STATUS_READ | STATUS_DENIED)
    }

    const fn has(&self, facts: u16) -> bool {
        self.facts & facts != 0
    }

    const fn set(&mut self, fact: u16, holds: bool) {
        if holds {
            self.facts |= fact;
        }
    }
}

/// Something that is wrong with a cluster, or that could not be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingsIssue {
    /// The replies came from more than one cluster. Unsafe.
    DifferentClusters,
    /// The `CORRUPT` alarm is raised. Unsafe.
    Corrupt,
    /// Every member that answered is a learner. Unsafe.
    OnlyLearners,
    /// The `NOSPACE` alarm is raised.
    NoSpace,
    /// A member is a learner.
    Learner,
    /// A member has no leader.
    NoLeader,
    /// A member did not report its status.
    StatusUnknown,
    /// A member shows its status only to root. Only releases that have the fixes for
    /// [`RevisionsMayGoBack`](Self::RevisionsMayGoBack) and
    /// [`LeasesMayEndEarly`](Self::LeasesMayEndEarly) do that.
    StatusDenied,
    /// The user may read neither the status nor the alarms.
    AlarmsUnknown,
    /// A member's version cannot be parsed.
    VersionUnknown,
    /// A member's version can lose revisions, and so repeat tokens.
    RevisionsMayGoBack,
    /// A member's version can revoke leases early after a leader change.
    LeasesMayEndEarly,
    /// The member list could not be read.
    MembersUnknown,
}

impl SettingsIssue {
    /// Returns whether a client must refuse the cluster. Other issues are warnings.
    #[must_use]
    pub const fn is_unsafe(self) -> bool {
        matches!(self, Self::DifferentClusters | Self::Corrupt | Self::OnlyLearners)
    }

    /// Describes the issue and its remedy.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::DifferentClusters => {
                "the members belong to different clusters, each of which would grant the same \
                 lock: name the members of one cluster"
            }
            Self::Corrupt => {
                "the members' data differ (alarm CORRUPT), so two clients may be granted the same \
                 lock: replace the faulty member, then run `etcdctl alarm disarm`"
            }
            Self::OnlyLearners => {
                "all members named are learners, which take no locks: name voting members"
            }
            Self::NoSpace => {
                "the database is full (alarm NOSPACE), so no lock can be taken: compact and \
                 defragment it, then run `etcdctl alarm disarm`"
            }
            Self::Learner => "the member is a learner and takes no locks: remove it from the URL",
            Self::NoLeader => {
                "the member knows no leader: it is cut off, or too few members are up"
            }
            Self::StatusUnknown => {
                "the member's status is unknown, so its version, cluster and alarms could not be \
                 checked"
            }
            Self::StatusDenied => {
                "this etcd release shows its status only to root, so its exact version could not \
                 be checked; 3.6.12 and later show it to every user"
            }
            Self::AlarmsUnknown => {
                "this user may not list alarms, so data corruption could not be checked: see \
                 `etcdctl alarm list` as root"
            }
            Self::VersionUnknown => {
                "the member's version cannot be parsed, so it could not be checked for known bugs"
            }
            Self::RevisionsMayGoBack => {
                "in this etcd version a crash during a compaction may take revisions back, and \
                 tokens with them: use 3.4.32, 3.5.14 or later"
            }
            Self::LeasesMayEndEarly => {
                "in this etcd version a replaced leader with a stuck disk may end a lease early: \
                 use 3.4.31, 3.5.13 or later"
            }
            Self::MembersUnknown => {
                "the list of members was refused: failover could not be checked"
            }
        }
    }
}

/// Reads an ID, which uses all 64 bits and so does not fit [`Json::number`].
fn id(json: Json<'_>) -> Option<u64> {
    str::from_utf8(json.text()?).ok()?.parse().ok()
}

fn parse_version(text: &[u8]) -> Option<Version> {
    let release = text.split(|byte| matches!(byte, b'-' | b'+')).next()?;
    let mut numbers =
        release.split(|byte| *byte == b'.').map(|number| str::from_utf8(number).ok()?.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

fn lowest(one: Option<Version>, other: Option<Version>) -> Option<Version> {
    one.into_iter().chain(other).min()
}

/// Returns whether `version` lacks a fix that was released in two consecutive series.
fn predates(version: Version, [older, newer]: [Version; 2]) -> bool {
    version < older || ((newer.0, newer.1, 0)..newer).contains(&version)
}

#[cfg(test)]
mod tests;
