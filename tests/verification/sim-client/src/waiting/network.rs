//! The latency and the faults between a process and the store.

use std::{
    future::pending,
    sync::{Arc, Weak},
};

use futures_util::future::BoxFuture;
use tenure::StoreError;
use tenure_dialects::etcd::Operation;
use tokio::sync::oneshot;

use super::{
    scenario::{CALM, Fault, time},
    world::{State, World},
};
use crate::{etcd_client::Wire, servers::etcd::Response, time::SECONDS};

/// The chance that a message is lost or late, in a run with [`Fault::Lossy`].
const LOSS_PPM: u32 = 50_000;

/// The route of one of the library's requests, which may need several round trips.
pub(super) struct Network {
    pub(super) world: Arc<World>,
    pub(super) process: usize,
    /// Has no strong reference once the library has dropped the request. Nothing more is then sent.
    pub(super) awaited: Weak<()>,
}

impl Network {
    /// Runs `request` in a task, so that what was sent arrives even if the result is dropped.
    pub(super) fn send<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        world: &Arc<World>,
        process: usize,
        request: impl FnOnce(Self) -> F,
    ) -> BoxFuture<'static, T> {
        let awaited = Arc::new(());
        let world = Arc::clone(world);
        let request = request(Self { world, process, awaited: Arc::downgrade(&awaited) });

        Box::pin(async move {
            // `awaited` lives as long as this future, so the request can tell when it is dropped.
            let _awaited = awaited;
            tokio::spawn(request).await.expect("a request that does not panic")
        })
    }

    /// Carries a request to the store, which runs `execute`, and carries the result back.
    pub(super) async fn round_trip<T>(
        &self,
        execute: impl FnOnce(&mut State) -> T,
    ) -> Result<T, StoreError> {
        self.reach_store().await?;
        let result = self.world.step(execute);
        self.one_way().await?;
        Ok(result)
    }

    /// Waits until the store is about to execute the request.
    pub(super) async fn reach_store(&self) -> Result<(), StoreError> {
        let World { scenario, time, .. } = &*self.world;
        let is_dead =
            matches!(scenario.fault, Fault::Death(at) if self.process == 0 && at <= time.now());
        if is_dead || self.awaited.strong_count() == 0 {
            return Err(StoreError::not_sent("the sender is gone"));
        }

        // During an outage, the store either ignores or refuses the request.
        if let Fault::Outage { during, is_silent } = &scenario.fault
            && during.contains(&time.now())
        {
            self.world.state().history.losses += 1;
            return if *is_silent { pending().await } else { Err(StoreError::not_sent("refused")) };
        }

        // A stalled store executes the request when the stall ends.
        self.one_way().await?;
        if let Fault::Stall(during) = &scenario.fault
            && during.contains(&time.now())
        {
            time.sleep_until(during.end).await;
        }
        Ok(())
    }

    /// Waits while one message travels, and fails if it is lost.
    pub(super) async fn one_way(&self) -> Result<(), StoreError> {
        let World { scenario, time: clock, .. } = &*self.world;
        // The delay is `None` for a lost message. A normal one takes 45% to 50% of a round trip.
        let delay = {
            let State { random, history, .. } = &mut *self.world.state();
            if scenario.fault == Fault::Lossy && clock.now() < CALM && random.chance(LOSS_PPM) {
                history.losses += 1;
                if random.coin() {
                    Some(time(random, 0..4 * SECONDS).min(CALM - clock.now()))
                } else {
                    None
                }
            } else {
                let round_trip = scenario.round_trip_of(self.process);
                Some(time(random, round_trip * 9 / 20..round_trip / 2))
            }
        };
        clock.sleep(delay.ok_or_else(|| StoreError::unknown("the connection was lost"))?).await;
        Ok(())
    }
}

impl Wire for Network {
    async fn execute(&self, operations: &[Operation<'_>]) -> Result<Vec<Response>, StoreError> {
        self.round_trip(|state| state.servers.etcd.execute_all(operations, state.report.now)).await
    }

    async fn subscribe(&self, key: Vec<u8>) -> Result<BoxFuture<'static, ()>, StoreError> {
        let (watch, event) = oneshot::channel();
        // A key that is gone already has no further event.
        let start = |state: &mut State| {
            if state.servers.etcd.has(&key) {
                state.etcd_watches.push((key, watch));
            }
        };
        self.round_trip(start).await?;
        Ok(Box::pin(async {
            if event.await.is_err() {
                pending().await
            }
        }))
    }
}
