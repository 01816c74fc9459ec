//! Keeps the nonces of two clients apart, even if their hosts supply the same entropy.
//!
//! The *salt* is the client ID that Redis gave a socket, times a constant. It is added to each nonce
//! as that is sent, so the lease never sees it. It does not replace good entropy: IDs restart with
//! Redis, and a server or a proxy may give none.

use tenure_core::{Nonce, RequestKind, Seniority};

/// Spreads small IDs over all 128 bits, so that they do not cancel a difference between serial
/// numbers. It is odd, so that no two IDs have one product. These are the bits of the square root of 3:
/// with the step between a lease's nonces, one client's second nonce would be the next client's first.
const SPREAD: u128 = 0xbb67_ae85_84ca_a73b_2574_2d70_78b8_3b89;

/// The salt of one acquire, of its lease, and of their cleanups.
#[derive(Clone, Copy)]
pub(super) enum Salt {
    /// Nonces are sent as they are. The user of a [`Connection`](super::Connection) may release through
    /// another one.
    Off,
    /// Nothing has been sent yet. The socket that carries the first request will supply the ID.
    Undecided,
    ClientId(u64),
}

impl Salt {
    /// Takes the ID of the socket that is about to carry a request, unless one has been sent before.
    /// After a reconnect, the server must still recognise the nonce.
    pub(super) const fn decide(&mut self, client_id: u64) {
        if matches!(self, Self::Undecided) {
            *self = Self::ClientId(client_id);
        }
    }

    /// Adds the salt to the request's nonce, and to the waiter's ID, which has the same entropy.
    pub(super) fn apply(self, request: &mut RequestKind, seniority: &mut Option<Seniority>) {
        let Self::ClientId(id) = self else { return };
        let salt = SPREAD.wrapping_mul(id.into());

        if let RequestKind::Acquire { nonce, .. }
        | RequestKind::Renew { nonce, .. }
        | RequestKind::Release { nonce } = request
        {
            let sum = u128::from_le_bytes(nonce.to_bytes()).wrapping_add(salt);
            *nonce = Nonce::from_bytes(sum.to_le_bytes());
        }
        if let Some(seniority) = seniority {
            seniority.id = seniority.id.wrapping_add((salt >> 64) as u64);
        }
    }
}
