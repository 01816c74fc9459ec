//! A client of another library, such as redis-py. It polls, ignores reservations, and its release
//! wakes nobody.

use std::{sync::Arc, time::Duration};

use tenure_core::{Nonce, Reply, RequestKind};

use super::{
    scenario::around,
    world::{NAME, State, World},
};
use crate::time::{MILLIS, Micros};

/// The default pause between two polls of redis-py.
const POLL_PAUSE: Micros = 100 * MILLIS;
const ROUND_TRIP: Micros = 2 * MILLIS;
const TTL: Duration = Duration::from_secs(30);

/// Locks in a loop, like the scenario's callers, for as long as those arrive.
pub(super) async fn run(world: Arc<World>) {
    let World { scenario, time, .. } = &*world;
    let mean = scenario.loop_hold.expect("callers that loop");
    let draw = |mean| around(&mut world.state().random, mean);

    time.sleep(draw(POLL_PAUSE)).await;
    while time.now() < scenario.arrivals_end {
        let nonce = Nonce::from_bytes(world.state().random.bytes());
        let is_granted = world.step(|state| acquire(state, nonce));
        if !is_granted {
            time.sleep(ROUND_TRIP + POLL_PAUSE).await;
            continue;
        }

        time.sleep(ROUND_TRIP + draw(mean)).await;
        world.step(|State { servers, report, .. }| {
            servers.list.exclusive(NAME, RequestKind::Release { nonce }, report.now)
        });
        time.sleep(ROUND_TRIP + draw(mean)).await;
    }
}

fn acquire(state: &mut State, nonce: Nonce) -> bool {
    let request = RequestKind::Acquire { nonce, term: TTL, block: false };
    let reply = state.servers.list.exclusive(NAME, request, state.report.now);
    let Reply::Granted { token, .. } = reply else { return false };

    state.history.foreign_grants.insert(token);
    true
}
