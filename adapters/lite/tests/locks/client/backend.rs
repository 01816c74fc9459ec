//! The simulated store of `world.rs` as a backend of `Client`.

use std::{future::pending, pin::Pin};

use tenure_core::Promise;
use tenure_lite::{Backend, BackendError, Client, Host, Reply, Request, RequestKind, Token, Tokio};

use crate::world::{Kind, Verdict, World, ms, sleep};

#[derive(Clone)]
pub(super) struct Simulated {
    pub(super) world: World,
    /// Each request is delayed by this many ms.
    pub(super) delay: u64,
    /// A further random delay of up to this many ms lets requests overtake each other, as in a
    /// pool.
    pub(super) jitter: u64,
}

pub(super) fn client(world: &World) -> Client<World, Simulated> {
    with_jitter(world, 0)
}

pub(super) fn with_jitter(world: &World, jitter: u64) -> Client<World, Simulated> {
    Client::new(world.clone(), Simulated { world: world.clone(), delay: 0, jitter }, Tokio::spawn)
}

impl Backend for Simulated {
    const HAS_RESERVATIONS: bool = true;

    type Future = Pin<Box<dyn Future<Output = Result<Reply, BackendError>> + Send>>;

    fn execute(&mut self, _: &impl Host, request: Request) -> Self::Future {
        let open = self.world.open();
        let delay = self.delay + self.world.below(self.jitter + 1);

        Box::pin(async move {
            // Getting a connection takes a poll. Once a request is sent, it arrives even if it is
            // dropped.
            tokio::task::yield_now().await;
            let reply = tokio::spawn(answer(open.0.clone(), delay, request)).await;
            drop(open);
            reply.map_err(BackendError::unknown)?
        })
    }
}

async fn answer(world: World, delay: u64, request: Request) -> Result<Reply, BackendError> {
    sleep(delay).await;

    let Request { ref name, kind, seniority, .. } = request;
    let nonce = kind.nonce();
    let (kind, term, waiter) = match (kind, seniority) {
        (RequestKind::Acquire { term, .. }, _) => (Kind::Acquire, term, seniority),
        (RequestKind::Renew { term, .. }, _) => (Kind::Renew, term, None),
        (RequestKind::Release { .. }, _) => (Kind::Release, ms(0), None),
        (RequestKind::Unwatch { .. }, Some(waiter)) => {
            world.state().reservations.retain(|_, reservation| reservation.id != waiter.id);
            return Ok(Reply::Released);
        }
        _ => panic!("unexpected request: {kind:?}"),
    };

    // Each lock has a token counter of its own name.
    let names = [&**name, &**name, &nonce.to_string()];
    Ok(match world.request_as(waiter, kind, names, term.as_millis() as u64).await {
        Some(Verdict::Granted(token)) => {
            let token = Token::new(token).ok_or_else(|| BackendError::unknown("no token"))?;
            Reply::Granted { nonce, token, promise: Promise::Term(term) }
        }
        Some(Verdict::Word("busy")) => {
            Reply::Busy { retry_after: None, holder: world.holder(name).and_then(Token::new) }
        }
        Some(Verdict::Busy(refusal)) => {
            request.explain(refusal);
            Reply::Busy { retry_after: None, holder: None }
        }
        Some(Verdict::Word("renewed")) => Reply::Renewed { term },
        Some(Verdict::Word("released")) => Reply::Released,
        Some(Verdict::Word(_)) => Reply::Gone,
        Some(Verdict::Refused) => return Err(BackendError::refused("forbidden")),
        None => pending().await,
    })
}
