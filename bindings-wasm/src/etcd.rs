//! Runs an etcd operation over the JSON gateway.

use tenure_dialects::etcd::{Answer, Operation, Step, gateway};

use crate::conversation::{Exchange, Message, Stop, certain};

/// Runs an operation from its first `step`. `next` takes each response.
pub(crate) fn run<'a, R>(
    mut step: Step<'a, R>,
    exchange: &mut Exchange,
    mut next: impl FnMut(Answer<'_>) -> Step<'a, R>,
) -> Result<R, Stop> {
    loop {
        match step {
            Step::Send(operation) => {
                let mut following = None;
                round_trip(&operation, exchange, &mut |answer| following = Some(next(answer)))?;
                step = certain(following);
            }
            Step::Done(outcome) => {
                return outcome.map_err(|error| Stop::failed(error.failure(), &error));
            }
        }
    }
}

/// This is not generic, so that the module has one copy of the response parser.
#[inline(never)]
fn round_trip(
    operation: &Operation<'_>,
    exchange: &mut Exchange,
    read: &mut dyn FnMut(Answer<'_>),
) -> Result<(), Stop> {
    let body =
        exchange.send(|| Message::new(&gateway::path(operation), &gateway::body(operation)))?;
    gateway::read(operation, &body.0, read);
    Ok(())
}
