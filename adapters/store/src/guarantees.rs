use std::{error::Error, fmt};

use tenure_core::Assurance;

/// What a store guarantees, as determined by its self-check when it connected.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Guarantees {
    /// How durable the fencing tokens are.
    pub fencing: Fencing,
    /// Whether a lock has a TTL or lasts for a session.
    pub tenancy: Tenancy,
    /// What a failover does to held locks.
    pub failover: Failover,
    /// The order in which waiters acquire the lock.
    pub fairness: Fairness,
    /// Whether readers can share a lock.
    pub sharing: Sharing,
    /// Whether all names draw their tokens from one counter, so that a token alone identifies a grant.
    pub unique_tokens: bool,
    /// The self-check's warnings.
    #[doc(alias = "warnings")]
    pub findings: Vec<Finding>,
}

impl Guarantees {
    /// Creates guarantees with no findings and no shared mode.
    #[must_use]
    pub const fn new(
        fencing: Fencing,
        tenancy: Tenancy,
        failover: Failover,
        fairness: Fairness,
    ) -> Self {
        Self {
            fencing,
            tenancy,
            failover,
            fairness,
            sharing: Sharing::None,
            unique_tokens: false,
            findings: Vec::new(),
        }
    }

    /// Sets the store's shared mode.
    #[must_use]
    pub const fn with_sharing(mut self, sharing: Sharing) -> Self {
        self.sharing = sharing;
        self
    }

    /// Checks that these guarantees satisfy `required`.
    ///
    /// # Errors
    ///
    /// [`Unmet`], which names the first requirement that is not met.
    pub fn meet(&self, required: &Requirements) -> Result<(), Unmet> {
        fn check<T: PartialOrd + fmt::Display>(
            what: &'static str,
            given: &T,
            required: Option<&T>,
        ) -> Result<(), Unmet> {
            match required {
                Some(required) if given < required => {
                    Err(Unmet { what, required: required.to_string(), given: given.to_string() })
                }
                Some(_) | None => Ok(()),
            }
        }
        check("fencing", &self.fencing, required.fencing.as_ref())?;
        check("tenancy", &self.tenancy, required.tenancy.as_ref())?;
        check("failover", &self.failover, required.failover.as_ref())?;
        check("fairness", &self.fairness, required.fairness.as_ref())
    }
}

impl fmt::Display for Guarantees {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "fencing:  {}", self.fencing)?;
        writeln!(f, "tenancy:  {}", self.tenancy)?;
        writeln!(f, "failover: {}", self.failover)?;
        write!(f, "fairness: {}", self.fairness)?;
        self.findings.iter().try_for_each(|finding| write!(f, "\n- {finding}"))
    }
}

/// The minimum guarantees that a caller accepts. The default accepts every store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Requirements {
    /// The weakest acceptable [`Fencing`].
    pub fencing: Option<Fencing>,
    /// The weakest acceptable [`Tenancy`].
    pub tenancy: Option<Tenancy>,
    /// The weakest acceptable [`Failover`].
    pub failover: Option<Failover>,
    /// The weakest acceptable [`Fairness`].
    pub fairness: Option<Fairness>,
}

impl Requirements {
    /// Combines two sets of requirements. If both set the same field, `other` takes precedence.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            fencing: other.fencing.or(self.fencing),
            tenancy: other.tenancy.or(self.tenancy),
            failover: other.failover.or(self.failover),
            fairness: other.fairness.or(self.fairness),
        }
    }
}

impl From<Fencing> for Requirements {
    fn from(weakest: Fencing) -> Self {
        Self { fencing: Some(weakest), ..Self::default() }
    }
}

impl From<Tenancy> for Requirements {
    fn from(weakest: Tenancy) -> Self {
        Self { tenancy: Some(weakest), ..Self::default() }
    }
}

impl From<Failover> for Requirements {
    fn from(weakest: Failover) -> Self {
        Self { failover: Some(weakest), ..Self::default() }
    }
}

impl From<Fairness> for Requirements {
    fn from(weakest: Fairness) -> Self {
        Self { fairness: Some(weakest), ..Self::default() }
    }
}

/// How durable a store's fencing tokens are. Variants are ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Fencing {
    /// The store has no increasing token.
    None,
    /// Tokens increase until the store loses its data, as in a flush or a restart without
    /// persistence.
    LostWithData,
    /// Tokens increase as long as the store's disk is intact.
    Durable,
}

impl fmt::Display for Fencing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "none",
            Self::LostWithData => "tokens rise until the store loses its data",
            Self::Durable => "tokens rise durably",
        })
    }
}

/// Whether a lock has a TTL or lasts for a session. Variants are ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Tenancy {
    /// The lock lasts as long as a session, such as a connection or an open file. The holder learns
    /// that the session has ended later than the store does.
    Session,
    /// The lock has a TTL that the store honours. The holder stops before it expires.
    #[doc(alias = "ttl")]
    Term,
}

impl From<Tenancy> for Assurance {
    fn from(tenancy: Tenancy) -> Self {
        match tenancy {
            Tenancy::Session => Self::Session,
            Tenancy::Term => Self::Term,
        }
    }
}

impl fmt::Display for Tenancy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Session => "a session, no term",
            Self::Term => "a bounded term",
        })
    }
}

/// Whether readers can share a lock, and what keeps them from starving a writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Sharing {
    /// The store has only exclusive locks.
    None,
    /// Readers can share a lock. A waiting writer holds off new readers with a second lock, the
    /// turnstile, which only a reader-writer lock takes.
    Turnstile,
    /// Readers can share a lock, and the store itself queues new readers behind a waiting writer.
    Queued,
}

impl fmt::Display for Sharing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "exclusive locks only",
            Self::Turnstile => "readers can share a lock",
            Self::Queued => "readers can share a lock, and queue behind writers",
        })
    }
}

/// What a failover does to held locks. Variants are ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Failover {
    /// A failover may lose a held lock, so that another client can acquire it.
    MayLose,
    /// There is no failover: the store is a single server, or local to this machine.
    Impossible,
    /// A failover keeps every lease that was granted.
    Keeps,
}

impl fmt::Display for Failover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MayLose => "may lose a lease that is held",
            Self::Impossible => "there is none (one server)",
            Self::Keeps => "keeps every lease",
        })
    }
}

/// The order in which waiters acquire a lock. Variants are ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Fairness {
    /// Waiters acquire the lock in no particular order.
    None,
    /// Waiters acquire the lock in the order in which they arrived.
    Fifo,
}

impl fmt::Display for Fairness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "none",
            Self::Fifo => "first come, first served",
        })
    }
}

/// A warning from a store's self-check.
#[doc(alias = "warning")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// One sentence that names the setting, its effect on locks, and the remedy.
    pub text: String,
    /// Whether it is about a part of the address that has no effect, and not about the server.
    pub about_address: bool,
    /// Whether a server refuses every acquire because of it. Leases can still be renewed, released and shown.
    pub refuses_acquires: bool,
}

impl Finding {
    /// Creates a finding with the message `text`.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), about_address: false, refuses_acquires: false }
    }

    /// Creates a finding about a part of the address that has no effect.
    pub fn about_address(text: impl Into<String>) -> Self {
        Self { about_address: true, ..Self::new(text) }
    }

    /// Creates a finding because of which a server refuses every acquire.
    pub fn refusing_acquires(text: impl Into<String>) -> Self {
        Self { refuses_acquires: true, ..Self::new(text) }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The error returned when a store does not meet a requirement.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unmet {
    /// The name of the guarantee: `fencing`, `tenancy`, `failover` or `fairness`.
    pub what: &'static str,
    /// A description of what the caller requires.
    pub required: String,
    /// A description of what the store provides.
    pub given: String,
}

impl fmt::Display for Unmet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "this store does not give the {} required: required \"{}\", given \"{}\"; \
             require less or use another store",
            self.what, self.required, self.given
        )
    }
}

impl Error for Unmet {}
