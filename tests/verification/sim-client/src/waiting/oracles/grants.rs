//! Checks the grants in a run's history:
//!
//! - Tokens rise from each exclusive grant to the next (S36).
//! - An exclusive hold overlaps no other hold (S33).
//! - A semaphore has no more holders than its limit (S38).
//! - The store's record of a holder has that caller's label, and not another waiter's (S46).

use crate::{
    report::Report,
    waiting::{
        history::{History, overlap},
        scenario::{Fault, Mode, Scenario},
    },
};

/// Compares each grant with all earlier ones, and with the store's record of its holder.
pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    // If an operator breaks the lock, two holders can overlap, so nothing is checked.
    if let Fault::Break(_) = scenario.fault {
        return;
    }

    let mut grants = history.grants();
    grants.retain(|(_, hold)| !hold.is_empty());
    for (index, (call, hold)) in grants.iter().enumerate() {
        // Count the permits that are held when this hold starts, including its own.
        let mut permits = u32::from(call.caller.mode == Mode::Permit);
        for (earlier, earlier_hold) in &grants[..index] {
            let why = format_args!("{call:?} follows {earlier:?}");
            let has_risen = match (earlier.token(), call.token()) {
                (Some(earlier), Some(later)) => earlier < later,
                (None, _) | (_, None) => true,
            };
            report.require(has_risen, "S36", why);
            if overlap(hold, earlier_hold) {
                // Only exclusive grants have a token.
                report.require(call.token().is_none() && earlier.token().is_none(), "S33", why);
                if earlier.caller.mode == Mode::Permit {
                    permits += 1;
                }
            }
        }
        report.require(
            permits <= scenario.limit,
            "S38",
            format_args!("{permits} permits at {call:?}"),
        );

        // The holder's record is sure to have reached the store only in a run without faults that
        // lasted for another round trip. A caller's label is its ID.
        let record_has_arrived =
            scenario.fault == Fault::None && hold.end + scenario.round_trip < scenario.end;
        if record_has_arrived && let Some(token) = call.token() {
            let label = history.labels.get(&token);
            let expected_label = call.caller.has_label.then(|| call.id.to_string());
            report.require(
                label == expected_label.as_ref(),
                "S46",
                format_args!("{call:?} is recorded as {label:?}"),
            );
        }
    }
}
