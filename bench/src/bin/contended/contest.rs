//! One contest: several clients acquire and release the same lock as fast as they can.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::try_join_all;
use tokio::{spawn, sync::Barrier};

/// The number of hand-offs in the first phase. A new process is slow at first, so this phase is
/// measured separately.
const INITIAL_HAND_OFFS: usize = 2_000;
/// The number of hand-offs in the second phase, when the clients have warmed up.
const SETTLED_HAND_OFFS: usize = 4_000;
/// A phase ends after this long, even if it has had fewer hand-offs.
const PHASE_TIMEOUT: Duration = Duration::from_secs(10);

/// One client of the lock under test.
pub(crate) trait Contender: Send + 'static {
    /// What `lock` returns and `unlock` takes, such as a guard.
    type Hold: Send;

    fn lock(&mut self) -> impl Future<Output = Result<Self::Hold>> + Send;
    fn unlock(&mut self, hold: Self::Hold) -> impl Future<Output = Result<()>> + Send;
}

/// The result of a contest. All but `initial_rate` describe the second phase.
///
/// A grant counts as a hand-off only if the previous holder was another client. With a lock that
/// polls, the client that releases usually acquires again before any waiter notices.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outcome {
    /// Hand-offs per second in the first phase.
    pub(crate) initial_rate: f64,
    /// Hand-offs per second.
    pub(crate) rate: f64,
    /// The median wait for a hand-off.
    pub(crate) p50: Duration,
    /// The 99th percentile of that wait.
    pub(crate) p99: Duration,
    /// The ratio between the most and the fewest grants that a client got.
    pub(crate) spread: f64,
}

impl Outcome {
    /// Parses the output of [`Display`](fmt::Display).
    pub(crate) fn read(numbers: &[u8]) -> Result<Self> {
        let numbers = str::from_utf8(numbers)?.split_whitespace();
        let numbers: Vec<f64> = numbers.map(str::parse).collect::<Result<_, _>>()?;
        let &[initial_rate, rate, p50, p99, spread] = &numbers[..] else {
            bail!("expected five numbers, got {numbers:?}")
        };
        let micros = |count: f64| Duration::from_secs_f64(count / 1e6);
        Ok(Self { initial_rate, rate, p50: micros(p50), p99: micros(p99), spread })
    }
}

/// Prints the five fields in order, with the waits in microseconds.
impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { initial_rate, rate, p50, p99, spread } = self;
        write!(f, "{initial_rate} {rate} {} {} {spread}", p50.as_micros(), p99.as_micros())
    }
}

/// Runs a contest between `clients` clients, each on its own connection.
pub(crate) async fn measure<C: Contender>(
    clients: usize,
    connect: impl AsyncFn() -> Result<C>,
) -> Result<Outcome> {
    let initial = Arc::new(Phase::new(INITIAL_HAND_OFFS));
    let settled = Arc::new(Phase::new(SETTLED_HAND_OFFS));
    let start = Arc::new(Barrier::new(clients));
    let mut running = Vec::new();
    for number in 0..clients {
        let mut client = connect().await?;
        let start = Arc::clone(&start);
        let initial = Arc::clone(&initial);
        let settled = Arc::clone(&settled);
        running.push(spawn(async move {
            start.wait().await;
            // An error is returned only after the barrier, so that the others do not wait forever.
            let initial_stats = run_phase(&mut client, number, &initial).await;
            start.wait().await;
            anyhow::Ok((initial_stats?, run_phase(&mut client, number, &settled).await?))
        }));
    }

    let results: Result<Vec<_>> = try_join_all(running).await?.into_iter().collect();
    let (initial, settled): (Vec<_>, Vec<_>) = results?.into_iter().unzip();
    summarise(&initial, &settled)
}

fn summarise(initial: &[ClientStats], settled: &[ClientStats]) -> Result<Outcome> {
    let grants = || settled.iter().map(|client| f64::from(client.grants));
    let spread = grants().fold(0.0, f64::max) / grants().fold(f64::INFINITY, f64::min);

    let mut waits: Vec<_> = settled.iter().flat_map(|client| &client.waits).copied().collect();
    waits.sort();
    let percentile = |percent: usize| {
        waits.get(waits.len() * percent / 100).copied().context("no client got the lock")
    };

    Ok(Outcome {
        initial_rate: rate(initial)?,
        rate: rate(settled)?,
        p50: percentile(50)?,
        p99: percentile(99)?,
        spread,
    })
}

/// What one client measured in one phase.
#[derive(Default)]
struct ClientStats {
    grants: u32,
    /// The wait for each grant that was a hand-off.
    waits: Vec<Duration>,
    elapsed: Duration,
}

/// Returns the hand-offs per second of all clients together.
fn rate(clients: &[ClientStats]) -> Result<f64> {
    let hand_offs: usize = clients.iter().map(|client| client.waits.len()).sum();
    let elapsed = clients.iter().map(|client| client.elapsed).max().context("no clients")?;
    Ok(hand_offs as f64 / elapsed.as_secs_f64())
}

/// The state that all clients share during one phase.
struct Phase {
    max_hand_offs: usize,
    hand_offs: AtomicUsize,
    /// The number of the client that held the lock last.
    last_holder: AtomicUsize,
    is_held: AtomicBool,
}

impl Phase {
    const fn new(max_hand_offs: usize) -> Self {
        Self {
            max_hand_offs,
            hand_offs: AtomicUsize::new(0),
            last_holder: AtomicUsize::new(usize::MAX),
            is_held: AtomicBool::new(false),
        }
    }
}

/// Acquires and releases the lock without a pause, until the phase ends.
async fn run_phase(
    client: &mut impl Contender,
    number: usize,
    phase: &Phase,
) -> Result<ClientStats> {
    let started = now();
    let mut stats = ClientStats::default();
    while started.elapsed() < PHASE_TIMEOUT
        && phase.hand_offs.load(Ordering::Relaxed) < phase.max_hand_offs
    {
        let requested = now();
        let hold = client.lock().await?;
        ensure!(!phase.is_held.swap(true, Ordering::SeqCst), "two clients hold the lock at once");

        stats.grants += 1;
        if phase.last_holder.swap(number, Ordering::Relaxed) != number {
            stats.waits.push(requested.elapsed());
            phase.hand_offs.fetch_add(1, Ordering::Relaxed);
        }

        phase.is_held.store(false, Ordering::SeqCst);
        client.unlock(hold).await?;
    }
    Ok(ClientStats { elapsed: started.elapsed(), ..stats })
}

#[expect(clippy::disallowed_methods, reason = "times a benchmark, not a lease")]
fn now() -> Instant {
    Instant::now()
}
