//! Runs a dialect's multi-step request, called a *conversation*, over the client library.

use std::{ops::ControlFlow, sync::Arc, time::Duration};

use redis::{Cmd, Value};
use tenure_dialects::redis::{Ask, Conversation, DialectError, Step};
use tenure_store::StoreError;
use tokio::time::timeout;

use crate::{
    address::Address,
    answer::answer,
    connection::{Connection, Limits},
    failure::{dialect_error, refused_keys, timed_out, with_keys, wrong_type},
    key_options::KeyOptions,
};

/// A conversation and its first step.
pub(crate) type Started<'a, A> = (Conversation<'a, A>, Step<'a, <A as Ask>::Reply>);

/// Where scripts are sent: one server, or a cluster.
pub(crate) trait Route: Sync {
    /// Returns the address to name in errors.
    fn address(&self) -> &Address;

    /// Sends a script and returns its reply.
    fn send(
        &self,
        command: &Cmd,
        limits: Limits,
    ) -> impl Future<Output = Result<Received, StoreError>> + Send;
}

/// The reply to a script, which may be an error reply, and the connection that it came from.
pub(crate) struct Received {
    pub(crate) reply: Value,
    pub(crate) connection: Arc<Connection>,
}

/// Runs a conversation to its end. The caller enforces the time limit.
///
/// It takes a closure because a conversation is large, and an argument would be copied into every
/// enclosing future.
pub(crate) async fn run<'a, A: Ask>(
    route: &impl Route,
    keys: &KeyOptions,
    start: impl FnOnce() -> Started<'a, A>,
    limits: Limits,
) -> Result<A::Reply, StoreError> {
    let (mut conversation, step) = start();
    let mut next = pack(keys, step);
    let mut reply = None;
    let mut refused = None;
    loop {
        let command = match next {
            ControlFlow::Continue(command) => command,
            ControlFlow::Break(outcome) => {
                return outcome.map_err(|error| {
                    with_keys(dialect_error(route.address(), error, reply.as_ref()), refused)
                });
            }
        };
        let received = route.send(&command, limits).await?;
        let value = reply.insert(received.reply);
        if let Some(error) = wrong_type(route.address(), &command, value) {
            return Err(error);
        }
        refused = refused_keys(&command, value);
        next = pack(keys, conversation.next(answer(value, &mut String::new())));
        if let ControlFlow::Break(Err(error)) = next {
            received.connection.session.close_if_garbled(error);
        }
    }
}

/// Like [`run`], but enforces the timeout `limit` itself.
pub(crate) async fn run_within<A: Ask>(
    route: &impl Route,
    keys: &KeyOptions,
    started: Started<'_, A>,
    limit: Duration,
) -> Result<A::Reply, StoreError> {
    let outcome = timeout(limit, run(route, keys, || started, Limits::within(limit))).await;
    outcome.unwrap_or_else(|_| Err(timed_out(route.address(), limit)))
}

/// Converts a step to the next command or the outcome. A [`Step`] is too large to keep across an
/// `await`.
fn pack<R>(keys: &KeyOptions, step: Step<'_, R>) -> ControlFlow<Result<R, DialectError>, Cmd> {
    match step {
        Step::Send(command) => match keys.pack(&command) {
            Ok(command) => ControlFlow::Continue(command),
            Err(error) => ControlFlow::Break(Err(error)),
        },
        Step::Done(outcome) => ControlFlow::Break(outcome),
    }
}
