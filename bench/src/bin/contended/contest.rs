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

/// A new process is slow at first. That counts for itself, and then the hand-offs of those that have settled; each
/// until there were so many, or for so long.
const FIRST: usize = 2_000;
const SETTLED: usize = 4_000;
const LONGEST: Duration = Duration::from_secs(10);

/// Somebody who wants what only one can have.
pub(crate) trait Contender: Send + 'static {
    type Hold: Send;

    fn take(&mut self) -> impl Future<Output = Result<Self::Hold>> + Send;
    fn give(&mut self, hold: Self::Hold) -> impl Future<Output = Result<()>> + Send;
}

/// How a contest went. A hand-off is a turn of another client than the one before: who polls mostly has the lock back
/// before anybody else looks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outcome {
    /// Hand-offs a second, to begin with.
    pub(crate) begun: f64,
    /// And once everybody has settled, as all that follows.
    pub(crate) rate: f64,
    /// How long half of them, and all but a hundredth, were waited for at most.
    pub(crate) p50: Duration,
    pub(crate) p99: Duration,
    /// The turns of the luckiest client for each of the unluckiest.
    pub(crate) spread: f64,
}

impl Outcome {
    /// As it was [printed](fmt::Display).
    pub(crate) fn read(numbers: &[u8]) -> Result<Self> {
        let numbers = str::from_utf8(numbers)?.split_whitespace();
        let numbers: Vec<f64> = numbers.map(str::parse).collect::<Result<_, _>>()?;
        let &[begun, rate, p50, p99, spread] = &numbers[..] else {
            bail!("it printed {numbers:?}")
        };
        let micros = |count: f64| Duration::from_secs_f64(count / 1e6);
        Ok(Self { begun, rate, p50: micros(p50), p99: micros(p99), spread })
    }
}

/// Five numbers: hand-offs a second, to begin with and settled, the waits in microseconds, and the spread.
impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { begun, rate, p50, p99, spread } = self;
        write!(f, "{begun} {rate} {} {} {spread}", p50.as_micros(), p99.as_micros())
    }
}

/// So many clients, each on its own connection, take turns without a pause.
pub(crate) async fn contest<C: Contender>(
    clients: usize,
    connect: impl AsyncFn() -> Result<C>,
) -> Result<Outcome> {
    let (first, settled) = (Arc::new(Turns::until(FIRST)), Arc::new(Turns::until(SETTLED)));
    let start = Arc::new(Barrier::new(clients));
    let mut running = Vec::new();
    for number in 0..clients {
        let (mut client, start) = (connect().await?, Arc::clone(&start));
        let (first, settled) = (Arc::clone(&first), Arc::clone(&settled));
        running.push(spawn(async move {
            start.wait().await;
            let begun = take_turns(&mut client, number, &first).await;
            start.wait().await;
            anyhow::Ok((begun?, take_turns(&mut client, number, &settled).await?))
        }));
    }
    let ended: Result<Vec<_>> = try_join_all(running).await?.into_iter().collect();
    let (begun, ended): (Vec<_>, Vec<_>) = ended?.into_iter().unzip();
    let counts = || ended.iter().map(|taken| f64::from(taken.turns));
    let spread = counts().fold(0.0, f64::max) / counts().fold(f64::INFINITY, f64::min);
    let mut waits: Vec<_> = ended.iter().flat_map(|taken| &taken.waits).copied().collect();
    waits.sort();
    let at =
        |part: usize| waits.get(waits.len() * part / 100).copied().context("nobody had a turn");
    Ok(Outcome { begun: rate(&begun)?, rate: rate(&ended)?, p50: at(50)?, p99: at(99)?, spread })
}

/// What one client had of a contest.
#[derive(Default)]
struct Taken {
    turns: u32,
    /// For those that were hand-offs.
    waits: Vec<Duration>,
    took: Duration,
}

fn rate(taken: &[Taken]) -> Result<f64> {
    let hand_offs: usize = taken.iter().map(|taken| taken.waits.len()).sum();
    let took = taken.iter().map(|taken| taken.took).max().context("nobody took part")?;
    Ok(hand_offs as f64 / took.as_secs_f64())
}

/// Those of everybody together.
struct Turns {
    most: usize,
    hand_offs: AtomicUsize,
    /// Who had the last.
    last: AtomicUsize,
    taken: AtomicBool,
}

impl Turns {
    const fn until(most: usize) -> Self {
        let (hand_offs, last) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        Self { most, hand_offs, last, taken: AtomicBool::new(false) }
    }
}

async fn take_turns(client: &mut impl Contender, number: usize, turns: &Turns) -> Result<Taken> {
    let (begun, mut taken) = (now(), Taken::default());
    while begun.elapsed() < LONGEST && turns.hand_offs.load(Ordering::Relaxed) < turns.most {
        let asked = now();
        let hold = client.take().await?;
        ensure!(!turns.taken.swap(true, Ordering::SeqCst), "two have it at once");
        taken.turns += 1;
        if turns.last.swap(number, Ordering::Relaxed) != number {
            taken.waits.push(asked.elapsed());
            turns.hand_offs.fetch_add(1, Ordering::Relaxed);
        }
        turns.taken.store(false, Ordering::SeqCst);
        client.give(hold).await?;
    }
    Ok(Taken { took: begun.elapsed(), ..taken })
}

#[expect(clippy::disallowed_methods, reason = "times a benchmark, not a lease")]
fn now() -> Instant {
    Instant::now()
}
