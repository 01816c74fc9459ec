//! Compiles only if the vocabulary types implement `defmt::Format`.

const fn implements_format<T: defmt::Format>() {}

macro_rules! assert_format {
    ($($name:ident)*) => { $(const _: () = implements_format::<tenure_core::$name>();)* };
}

assert_format! {
    Access AccessPlan Arrival Assurance Basis ConfigError DenyReason DetachError Detached Drift
    ElectionInput ElectionOutput Event Failure Fence Held Hold Input Instant JobInput Leader
    LeaseConfig LeaseConfigBuilder LimitTooShort LossReason NodeReply NodeRequest Nonce OpId
    OutOfOrder Output PeriodStep PermitReply PermitRequest Promise QuorumElectionInput
    QuorumElectionOutput QuorumInput QuorumOutput ReadNote ReadToken RecordFailure Reply RequestKind
    Role Schedule ScheduleError SharedFence SlotGrant SlotPlan StaleToken Token TokenOutOfRange
    Turnstile Wait Waiting WorstCase WriteRefused
}

#[cfg(feature = "heapless")]
assert_format! { FenceMapError }
