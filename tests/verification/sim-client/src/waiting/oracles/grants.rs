//! Exclusion, rising tokens and holders' records (S33, S36, S38, S46).

use crate::{
    report::Report,
    waiting::{
        history::{History, overlap},
        scenario::{Fault, Mode, Scenario},
    },
};

pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    // After a break, only a fence stops the old holder.
    if let Fault::Break(_) = scenario.fault {
        return;
    }

    let mut grants = history.grants();
    grants.retain(|(_, hold)| !hold.is_empty());
    for (index, (call, hold)) in grants.iter().enumerate() {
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

        let has_arrived =
            scenario.fault == Fault::None && hold.end + scenario.round_trip < scenario.end;
        if has_arrived && let Some(token) = call.token() {
            let label = history.labels.get(&token);
            let own = call.caller.has_label.then(|| call.id.to_string());
            report.require(
                label == own.as_ref(),
                "S46",
                format_args!("{call:?} is recorded as {label:?}"),
            );
        }
    }
}
