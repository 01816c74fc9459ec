//! The situations that the simulation of periods must reach. The module `oracle` defines *run* and
//! *record*. A *repeat* is a job that runs again after it has succeeded.

crate::tally::situations! {
    RUN_EXPLICIT = "run: in an explicit period";
    RUN_AFTER_FAILURE = "run: after a failed job of the same period";
    RUN_AFTER_STOP = "run: after a job of the same period that was told to stop";
    RUN_INSIDE_RECORD = "run: the period starts before the record, but the scheduled time does not";
    RUN_AT_RECORD = "run: scheduled in the very second of the record";
    TWICE_CRASH = "repeat: after a crash between success and record";
    TWICE_OUTAGE = "repeat: the record failed for the whole retry time";
    TWICE_REFUSED = "repeat: the store refused the record permanently";
    TWICE_LOST = "repeat: the lease was lost before the record";
    QUIET_SUCCEEDED = "silent skip: the period succeeded";
    QUIET_NO_RETRY = "silent skip: no_retry recorded the period";
    QUIET_AT_LEAST = "silent skip: at_least recorded it";
    QUIET_SAME_END = "silent skip: a period of another schedule ends in the same second";
    QUIET_IN_INTERVAL = "silent skip: another schedule's record lies within the minimum interval";
    WARNED = "skip with a warning";
    AHEAD = "error: the record is too far ahead";
    CLAIM_REJECTED = "record: rises between the two requests of one check";
    RECORD_RETRIED = "record: confirmed after a failed request";
    RECORD_LATE = "record: raised by a request that its sender had given up";
    RECORD_AFTER_LOSS = "record: confirmed after the lease was lost";
    LOST_BEFORE_JOB = "lease: lost between the check and the job";
}
