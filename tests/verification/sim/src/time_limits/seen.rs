//! The situations that the simulation of time limits must reach. A *warning* is the event
//! `Stopping`.

crate::tally::situations! {
    REACHED = "the limit ends the lease";
    UNWARNED = "the limit is reached during a pause, without a warning";
    WARNED = "the limit warns";
    LEASE_WARNS_FIRST = "the lease warns before the limit does";
    WARNED_AGAIN = "the lease warns of an earlier deadline than the limit did";
    WARNING_DROPPED = "the lease's warning is dropped after the limit's";
    RECOVERY_DROPPED = "a recovery is dropped after the warning";
    CAPPED = "a deadline is cut to the limit";
    RESTARTED = "the limit starts again at a later grant";
    OUTLASTS = "a paused limit lets the lease outlast it";
    TOO_LATE = "a start or pause comes when the warning is due";
    RELEASED = "the holder releases after the warning";
}
