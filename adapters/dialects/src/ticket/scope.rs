use core::fmt::{self, Write as _};

/// The store that a ticket belongs to.
///
/// One server has different addresses on different machines, and a store that uses the
/// application's own client may not know its address. A different address is therefore no reason to
/// refuse a ticket, and only explains why its grant was not found. That is safe, because no other
/// store has a grant with the ticket's nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the format fixes the fields")]
pub struct Scope<'a> {
    /// `redis`, `postgres`, `mysql`, `sqlserver`, `sqlite` or `memory`.
    pub kind: &'a str,
    /// The database's name, Redis's number in decimal, SQLite's canonical path, or the ID of a memory
    /// store. It is empty if the client does not know it.
    pub database: &'a str,
    /// Redis's key prefix or PostgreSQL's [schema](crate::postgres::ticket::SCOPE), or else empty.
    pub namespace: &'a str,
    /// The server as this client addresses it, normally `HOST:PORT`, and without a secret. It is empty
    /// if the client does not know it.
    pub address: &'a str,
}

impl Scope<'_> {
    /// Returns whether a store with this scope may have the grant of a ticket with the scope
    /// `ticket`. If not, refuse the ticket without sending anything.
    #[must_use]
    pub fn accepts(&self, ticket: &Scope<'_>) -> bool {
        self.kind == ticket.kind
            && self.namespace == ticket.namespace
            && !differ(self.database, ticket.database)
    }

    /// Returns whether `ticket` names another address. If its grant is not found, the lease may then
    /// still be held, so report both scopes instead of the end of the lease.
    #[must_use]
    pub fn is_elsewhere(&self, ticket: &Scope<'_>) -> bool {
        differ(self.address, ticket.address)
    }
}

/// Returns whether two texts are known to differ. An empty text is unknown.
fn differ(ours: &str, theirs: &str) -> bool {
    !ours.is_empty() && !theirs.is_empty() && ours != theirs
}

/// Replaces control characters, because a ticket comes from outside.
impl fmt::Display for Scope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let namespace = if self.kind == "redis" { " with prefix " } else { " with schema " };
        for (label, text) in [
            ("", self.kind),
            (" database ", self.database),
            (namespace, self.namespace),
            (" at ", self.address),
        ] {
            f.write_str(if text.is_empty() { "" } else { label })?;
            text.chars().try_for_each(|it| f.write_char(if it.is_control() { '?' } else { it }))?;
        }
        Ok(())
    }
}
