//! The network between a client and the server, which loses or delays requests and replies.

use tenure::StoreError;

use crate::{
    host::Host,
    report::Seen,
    scenario::{CALM, LARGEST_LIMIT},
    time::{MILLIS, Micros},
    world::{State, World},
};

/// One client's route to the server.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    pub(crate) host: Host,
    pub(crate) world: World,
}

/// What can go wrong with one round trip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    RequestLost,
    ReplyLost,
    RequestLate,
    ReplyLate,
}

impl Network {
    /// Carries one request about `name` to the server, which runs `execute`, and carries the result
    /// back.
    pub(crate) async fn round_trip<T>(
        &self,
        name: &str,
        execute: impl FnOnce(&mut State, Micros) -> T,
    ) -> Result<T, StoreError> {
        let Self { host, world } = self;
        host.running().await;

        // Decide whether this round trip suffers a fault, and record it if so.
        let fault = self.fault(name);
        if let Some(fault) = fault {
            world.step(|state, now| {
                state.report.note(format_args!("client {}: {fault:?} for {name}", host.id));
                state.report.count_if(fault == Fault::ReplyLost, Seen::LostReply);
                state.ledger.record_fault(host.id, name, now);
                // A permit's request covers both the name and its slots.
                if host.plan.whole_permits {
                    for slot in 0..LARGEST_LIMIT {
                        state.ledger.record_fault(host.id, &format!("{name}~slot~{slot}"), now);
                    }
                }
            });
        }

        // Carry the request and then the reply. A late or lost message takes up to 1.5 TTLs.
        let delay = |late: [Fault; 2]| {
            let is_late = fault.is_some_and(|fault| late.contains(&fault));
            let longest = if is_late { host.plan.term * 3 / 2 } else { 8 * MILLIS };
            host.time.sleep(host.draw(|random| random.between(MILLIS, longest)))
        };
        delay([Fault::RequestLost, Fault::RequestLate]).await;
        let result =
            if fault == Some(Fault::RequestLost) { None } else { Some(world.step(execute)) };
        delay([Fault::ReplyLost, Fault::ReplyLate]).await;
        host.running().await;

        match result {
            Some(result) if fault != Some(Fault::ReplyLost) => Ok(result),
            Some(_) | None => Err(StoreError::unknown("the connection was lost")),
        }
    }

    /// Decides at random whether a fault occurs now. None does once the faults have ended.
    pub(crate) fn draw_fault_occurs(&self) -> bool {
        let host = &self.host;
        host.time.now() < CALM && host.draw(|random| random.chance(host.plan.fault_rate))
    }

    /// Draws the fault, if any, of a request about `name`.
    fn fault(&self, name: &str) -> Option<Fault> {
        use Fault::{ReplyLate, ReplyLost, RequestLate, RequestLost};
        let now = self.host.time.now();
        if let Some((prefix, during)) = &self.host.plan.outage
            && name.starts_with(prefix)
            && during.contains(&now)
        {
            return Some(RequestLost);
        }

        if !self.draw_fault_occurs() {
            return None;
        }
        let faults = [RequestLost, ReplyLost, RequestLate, ReplyLate];
        Some(self.host.draw(|random| random.pick(&faults)))
    }
}
