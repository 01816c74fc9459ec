use tenure_core::Failure;

use super::error_codes::read;
use crate::sql::{Answer, Cell, Conversation, DialectError, Statement, Step};

/// The database settings that any user can read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "tests of drivers build it")]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent server setting")]
pub struct Facts {
    /// The server's major version; 13 is 2016. It is meaningless for a cloud service.
    pub version: i64,
    /// Whether the server is an Azure or Fabric service.
    pub cloud: bool,
    /// Whether the database accepts writes.
    pub writable: bool,
    /// Whether commits never wait for the disk (`DELAYED_DURABILITY = FORCED`).
    pub delayed: bool,
    /// Whether the database is in an availability group.
    pub replicated: bool,
    /// Whether the server is a failover cluster instance.
    pub clustered: bool,
    /// Whether the database is `tempdb`, which a restart empties.
    pub temporary: bool,
    /// Whether the lease table exists and this user has a permission on it.
    pub leases: bool,
    /// Whether the counter table exists and this user has a permission on it.
    pub counters: bool,
}

/// Starts to read the database's settings.
#[must_use]
pub fn facts() -> (FactsQuery, Step<'static, Facts>) {
    (FactsQuery, Step::Send(Statement::new(FACTS, [])))
}

/// The statement of [`facts`].
pub const FACTS: &str = include_str!("facts.sql");

/// Starts to ask whether the database is mirrored. The reply is `None` if this user cannot see it.
/// Do not send it to a [cloud](Facts::cloud) service, which may lack the catalog view.
#[must_use]
pub fn mirroring() -> (Mirroring, Step<'static, Option<bool>>) {
    (Mirroring, Step::Send(Statement::new(MIRRORING, [])))
}

/// The statement of [`mirroring`].
pub const MIRRORING: &str = include_str!("mirroring.sql");

/// A [`mirroring`] query in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Mirroring;

impl<'a> Conversation<'a> for Mirroring {
    type Reply = Option<bool>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<bool>> {
        Step::Done(match answer {
            Answer::Error(code) => match read(code).failure() {
                Failure::Refused { permanent: true, .. } => Ok(None),
                Failure::Refused { .. } | Failure::NotSent | Failure::Unknown | _ => {
                    Err(DialectError::Answered(read(code)))
                }
            },
            Answer::Row([cell]) => {
                cell.integer().map(|flag| Some(flag != 0)).ok_or(DialectError::Garbled)
            }
            Answer::Row(_) => Err(DialectError::Garbled),
            Answer::Done { .. } => Ok(None),
        })
    }
}

/// A query for [`Facts`] in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct FactsQuery;

impl<'a> Conversation<'a> for FactsQuery {
    type Reply = Facts;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Facts> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row(cells) => Facts::read(cells).ok_or(DialectError::Garbled),
            Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

impl Facts {
    fn read(cells: &[Cell<'_>]) -> Option<Self> {
        let [version, cloud, writable, delayed, replicated, clustered, temporary, leases, counters] =
            cells
        else {
            return None;
        };
        let flag = |cell: &Cell<'_>| match cell.integer()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        };
        Some(Self {
            version: version.integer()?,
            cloud: flag(cloud)?,
            writable: flag(writable)?,
            delayed: flag(delayed)?,
            replicated: flag(replicated)?,
            clustered: flag(clustered)?,
            temporary: flag(temporary)?,
            leases: flag(leases)?,
            counters: flag(counters)?,
        })
    }
}
