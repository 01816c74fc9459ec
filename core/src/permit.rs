//! A permit as one lease, for stores that can take a slot and the shared hold in one step.

use core::time::Duration;

use crate::{Nonce, Reply, RequestKind, Token};

/// Translates between a [`Lease`](crate::Lease) and a store that executes [`PermitRequest`]s.
///
/// The client uses one `Lease` for two locks: a [`Role::Slot`](crate::Role::Slot), and a read lock
/// on the semaphore's name (the *shared grant*). The `Lease` has the read lock's nonce and token.
/// The store records the two as ordinary, separate leases, so clients that acquire them one at a
/// time count against the same limit (S38).
///
/// # Examples
///
/// ```
/// use core::time::Duration;
/// use tenure_core::{Nonce, PermitLease, PermitReply, Promise, Reply, RequestKind, SlotGrant, Token};
///
/// let nonce = Nonce::from_bytes([7; 16]);
/// let term = Duration::from_secs(30);
/// let mut permit = PermitLease::new(4, 2, false);
/// let acquire = permit.request(RequestKind::Acquire { nonce, term, block: false });
/// assert!(acquire.slots().eq([2, 3, 0, 1]));
///
/// let reply = Reply::Granted { nonce, token: Token::MIN, promise: Promise::Term(term) };
/// let slot = Some(SlotGrant { number: 3, token: Token::MAX });
/// assert_eq!(permit.reply(PermitReply { reply, slot }), reply);
/// assert_eq!(permit.slot(), slot);
/// assert!(permit.request(RequestKind::Renew { nonce, term }).slots().eq([3]));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PermitLease {
    limit: u32,
    /// The slot to try first.
    first: u32,
    holds_queue: bool,
    /// The nonce of the latest acquire. The lease accepts a grant for no other.
    attempt: Option<Nonce>,
    /// Whether the lease or the network repeated that acquire. A copy may have taken another slot.
    repeated: bool,
    /// The slot that this nonce was granted, and the token of the shared grant.
    grant: Option<(SlotGrant, Token)>,
}

/// A lease's request, for a slot and the shared grant together.
///
/// | Request | What the store does, atomically |
/// |---|---|
/// | `Acquire` | Uses the slot that the lease already has, or else the first free one. The reply is `Busy` if the shared grant is unavailable, if the [`Role::Turnstile`](crate::Role::Turnstile) is held, or if the last free slot is reserved for the holder of the [`Role::Queue`](crate::Role::Queue) (L13) |
/// | `Renew`, `Release` | Renews or releases the slot and the shared grant, whichever the lease still has. The reply is `Gone` unless it had both |
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct PermitRequest {
    /// The lease's own request.
    pub kind: RequestKind,
    /// The semaphore's limit.
    pub limit: u32,
    /// The first slot to look at.
    pub first: u32,
    /// How many slots to look at. Slot 0 follows the last one.
    pub count: u32,
    /// Whether the caller may take the last free slot even if the queue is held.
    pub holds_queue: bool,
}

/// A store's reply to a [`PermitRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[expect(clippy::exhaustive_structs, reason = "stores build it")]
pub struct PermitReply {
    /// The reply for the lease. A grant has the token of the shared grant.
    pub reply: Reply,
    /// The slot, if the reply is a grant.
    pub slot: Option<SlotGrant>,
}

/// The slot of a permit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[expect(clippy::exhaustive_structs, reason = "stores build it")]
pub struct SlotGrant {
    /// The slot's number, counted from 0.
    pub number: u32,
    /// The token from the slot's counter.
    pub token: Token,
}

impl PermitLease {
    /// The TTL of the [`Role::Queue`](crate::Role::Queue) lock, unless the store is too slow for it
    /// or requires a longer one. That lock only reserves a slot and protects no work. Its TTL is
    /// short so that a dead waiter does not block the others for long.
    pub const QUEUE_TTL: Duration = Duration::from_secs(3);

    /// Creates the state for one acquire, which tries the slot `first` before the others.
    ///
    /// Set `holds_queue` if the caller holds the queue's lock, or tries only once. Either may take
    /// the last free slot, which is otherwise reserved for the first waiter.
    #[must_use]
    pub fn new(limit: u32, first: u32, holds_queue: bool) -> Self {
        let first = first.checked_rem(limit).unwrap_or(0);
        Self { limit, first, holds_queue, attempt: None, repeated: false, grant: None }
    }

    /// Derives the slot's nonce from the lease's. They must differ, because a store may key its
    /// holders by nonce alone.
    #[must_use]
    pub fn slot_nonce(nonce: Nonce) -> Nonce {
        Nonce::from_bytes(nonce.to_bytes().map(|byte| !byte))
    }

    /// Returns what to send for a request of the lease. Call it in the order of the requests.
    pub fn request(&mut self, kind: RequestKind) -> PermitRequest {
        let is_acquire = matches!(kind, RequestKind::Acquire { .. });
        if is_acquire {
            self.repeated = self.attempt == Some(kind.nonce());
            self.attempt = Some(kind.nonce());
            if !self.repeated {
                self.grant = None;
            }
        }

        // Once a slot is granted, renew only that slot. Otherwise the store could renew a different
        // slot while the holder's expires.
        let searches = is_acquire || (self.repeated && matches!(kind, RequestKind::Release { .. }));
        let is_latest_attempt = self.attempt == Some(kind.nonce());
        let (first, count) = match self.slot() {
            Some(slot) if !searches && is_latest_attempt => (slot.number, 1),
            Some(_) | None => (self.first, self.limit),
        };
        PermitRequest { kind, limit: self.limit, first, count, holds_queue: self.holds_queue }
    }

    /// Returns what to pass to the lease for a reply of the store.
    ///
    /// A grant becomes `Busy` if its slot or token differs from the first grant for this nonce.
    /// Otherwise the lease could accept one grant while [`slot`](Self::slot) describes another.
    pub fn reply(&mut self, PermitReply { reply, slot }: PermitReply) -> Reply {
        let Reply::Granted { nonce, token, .. } = reply else { return reply };
        if self.attempt != Some(nonce) {
            return reply;
        }

        if let Some(slot) = slot
            && slot.number < self.limit
        {
            let first_grant = *self.grant.get_or_insert((slot, token));
            if first_grant == (slot, token) {
                return reply;
            }
        }
        self.repeated = true;
        Reply::Busy { retry_after: None, holder: None }
    }

    /// Returns the slot, once the lease has been granted.
    #[must_use]
    pub fn slot(&self) -> Option<SlotGrant> {
        self.grant.map(|(slot, _)| slot)
    }
}

impl PermitRequest {
    /// Returns the slots to look at, in order.
    pub fn slots(&self) -> impl Iterator<Item = u32> + use<> {
        (self.first..self.limit).chain(0..self.first).take(self.count as usize)
    }
}

impl From<Reply> for PermitReply {
    fn from(reply: Reply) -> Self {
        Self { reply, slot: None }
    }
}
