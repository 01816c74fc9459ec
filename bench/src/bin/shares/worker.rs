//! One process of the benchmark, which acquires, works, releases and rests in a loop.

use std::{io, sync::Arc, time::Duration};

use anyhow::{Result, ensure};
use tenure::{
    Client, Lock, Member, MultiLock, Semaphore,
    store::{Call, Executing, Guarantees, Inspecting, LockName, Permits, Profile, Store},
};
use tokio::time::{Instant, sleep, timeout_at};

const RUN_DURATION: Duration = Duration::from_secs(15);
const NAME: &str = "bench-shares";

/// Prints a line once it is connected, and later its grants and its longest wait in seconds.
/// `limit` is a semaphore's limit, or 0 for an exclusive lock.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(url: &str, limit: u32, reserves: bool) -> Result<()> {
    let client = tenure::connect(url).await?;
    let store: Arc<dyn Store> = if reserves { Arc::new(client) } else { Arc::new(Racing(client)) };
    let member: Member = match limit {
        0 => Lock::new(store, NAME)?.into(),
        _ => Semaphore::new(store, NAME, limit)?.into(),
    };
    let lock = MultiLock::from(member);
    println!("connected");

    // The parent closes the standard input of all workers to start them together.
    io::read_to_string(io::stdin())?;

    let end = Instant::now() + RUN_DURATION;
    let mut grants = 0;
    let mut longest_wait = Duration::ZERO;
    while Instant::now() < end {
        let requested = Instant::now();
        let acquired = timeout_at(end, lock.acquire()).await;
        longest_wait = longest_wait.max(requested.elapsed());
        let Ok(guard) = acquired else { break };

        grants += 1;
        sleep(about_50_ms()).await;
        ensure!(guard?.release().await.confirmed, "a release was not confirmed");
        sleep(about_50_ms()).await;
    }

    println!("{grants} {}", longest_wait.as_secs_f64());
    Ok(())
}

fn about_50_ms() -> Duration {
    Duration::from_millis(fastrand::u64(25..=75))
}

/// A store that never makes a reservation, because it removes the waiter's seniority (its ID and
/// age) from each request.
#[derive(Debug)]
struct Racing(Client);

impl Store for Racing {
    fn profile(&self) -> Profile {
        self.0.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.0.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            let notices = &call.notices.clone().with_seniority(None);
            self.0.execute(Call { notices, ..call }).await
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.0.inspect(lock)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        self.0.shared()
    }

    fn permits(&self) -> Option<&dyn Permits> {
        self.0.permits()
    }

    fn uses_background_thread(&self) -> bool {
        self.0.uses_background_thread()
    }
}
