//! The situations that the simulation of transfers must reach. To *detach* a lease is to turn it
//! into a ticket.

crate::tally::situations! {
    DETACHED = "a lease is detached";
    PENDING = "a detach waits for a renewal";
    AT_RISK = "a detach fails after a failed renewal";
    NOT_HELD = "a detach fails because the lease has ended";
    TOPPED_UP = "a short grant is renewed, and then detached";
    LATE_GRANT = "a copy of the grant arrives after the detach";
    LATE_RENEWAL = "a renewal reaches the store after the detach";
    EXTENDED = "a ticket extends its lease";
    STALE = "a ticket's lease has ended before its extension";
    REUSED = "a machine acquires again after a detach";
}
