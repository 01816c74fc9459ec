//! The faults between a client and the server.

use tenure::StoreError;

use crate::{
    host::Host,
    report::Seen,
    scenario::{CALM, LARGEST_LIMIT},
    time::{MILLIS, Micros},
    world::{State, World},
};

#[derive(Clone, Debug)]
pub(crate) struct Network {
    pub(crate) host: Host,
    pub(crate) world: World,
}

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

    /// Returns whether a fault strikes now.
    pub(crate) fn strikes(&self) -> bool {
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

        if !self.strikes() {
            return None;
        }
        let faults = [RequestLost, ReplyLost, RequestLate, ReplyLate];
        Some(self.host.draw(|random| random.pick(&faults)))
    }
}
