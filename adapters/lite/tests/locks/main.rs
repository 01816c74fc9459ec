//! The crate's tests. Those without a server run in virtual time.

/// Runs each of these functions as a test on both stores.
macro_rules! on_both_stores {
    ($($test:ident,)*) => {$(
        mod $test {
            #[tokio::test(start_paused = true)]
            async fn redis() {
                $crate::bounded(super::$test(&$crate::world::World::new(0), $crate::stores::redis)).await;
            }

            #[tokio::test(start_paused = true)]
            async fn endpoint() {
                $crate::bounded(super::$test(&$crate::world::World::new(0), $crate::stores::endpoint)).await;
            }
        }
    )*};
}

mod calls;
mod client;
mod drops;
#[expect(dead_code, reason = "the dialect's tests use more of it")]
#[path = "../../../dialects/tests/redis_client/server.rs"]
mod handshake;
mod late_polls;
mod losses;
mod restarts;
mod server;
mod simulation;
mod stores;
mod world;

/// Creates a client.
type Open<S> = fn(&world::World) -> tenure_lite::Locks<world::World, S>;

/// Runs `test`, and fails if it has not ended after a month of virtual time.
async fn bounded(test: impl Future<Output = ()>) {
    let month = world::ms(30 * 86_400_000);
    tokio::time::timeout(month, test).await.expect("the test ends");
}

/// Waits in real time until `condition` holds.
async fn eventually(mut condition: impl FnMut() -> bool) {
    let start = tokio::time::Instant::now();
    while !condition() {
        assert!(start.elapsed() < world::ms(60_000), "the condition never held");
        world::sleep(20).await;
    }
}
