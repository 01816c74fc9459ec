use std::{env, fmt, time::Duration};

use nix::time::{ClockId, clock_getres, clock_gettime};
use serde_json::json;
use tenure::{Clock, ErrorKind, Finding, Guarantees, LockName, Store, SystemClock, Tenancy};
use tokio::time::sleep;

use crate::{
    args,
    exit::Failure,
    output::{json_line, print, say, visible},
    platform::clocks::{AWAKE, LEASES, LEASES_NAME},
    store::Address,
};

/// The name that is read to measure the round trip. Reading creates nothing, and a Redis user
/// with the least rights may read only keys under `__tenure:`.
const PROBE: &str = "__tenure:1:doctor";
/// The layout of the keys, tables and files that this version writes; see the changelog.
const STORAGE_FORMAT: u32 = 2;
const VERSION: &str = env!("CARGO_PKG_VERSION");
const ROUND_TRIPS: usize = 15;
/// Long enough to see a clock that is being slewed or was set; short enough to wait for.
const CLOCK_WATCH: Duration = Duration::from_millis(250);

/// Prints a store's guarantees and warnings. The JSON values are stable, and the text is not.
pub(crate) async fn main(args: args::Doctor) -> Result<u8, Failure> {
    let address = Address::of(args.store.into())?;
    address.check_creation()?;
    // Opening an existing folder creates nothing, and shows whether this user can lock there.
    let is_there = address.is_folder() && address.missing_path().is_none();
    let store = if is_there { address.open().await } else { address.open_existing().await };
    let proxy = unused_proxy().filter(|_| !address.is_local());
    let store =
        store.inspect_err(|_| proxy.iter().for_each(|it| say(&format!("warning: {it}"))))?;
    let round_trip = round_trip(&*store).await.map_err(Failure::unavailable)?;
    let clock = ClockReading::take().await.map_err(Failure::system)?;
    let guarantees = store.guarantees();
    let findings: Vec<_> =
        guarantees.findings.iter().map(Finding::to_string).chain(proxy).collect();
    let text = if args.json {
        let object = json!({
            "store": address.to_string(),
            "scope": store.scope(),
            "storage_format": STORAGE_FORMAT,
            "fencing": guarantees.fencing.to_string(),
            "tenancy": guarantees.tenancy.to_string(),
            "failover": guarantees.failover.to_string(),
            "fairness": guarantees.fairness.to_string(),
            "sharing": guarantees.sharing.to_string(),
            "findings": findings,
            "round_trip_us": micros(round_trip),
            "clock": {
                "resolution_ns": clock.resolution.as_nanos(),
                "suspended_ms": clock.suspended.as_millis(),
                "wall_ppm": clock.wall_ppm,
            },
        });
        json_line(&object)
    } else {
        let Guarantees { sharing, fencing, failover, fairness, .. } = guarantees;
        let expiry = match guarantees.tenancy {
            Tenancy::Term => "a lock expires after its TTL, unless it is renewed",
            Tenancy::Session => "no TTL; a lock lasts as long as its session",
            _ => "unknown",
        };
        let warnings: String = findings.iter().map(|it| format!("warning:  {it}\n")).collect();
        let (round_trip, scope) = (micros(round_trip), scope_line(&*store));
        format!(
            "store:    {address}\n{scope}sharing:  {sharing}\nfencing:  {fencing}\n\
             expiry:   {expiry}\nfailover: {failover}\nfairness: {fairness}\n\
             latency:  {round_trip} µs to read a lock (median of {ROUND_TRIPS})\n\
             clock:    {clock}\nclient:   {VERSION}, storage format {STORAGE_FORMAT}\n{warnings}"
        )
    };
    print(text.as_bytes())
}

/// Returns the line that shows the store's scope, or nothing if the store reports none.
pub(crate) fn scope_line(store: &dyn Store) -> String {
    let line = |scope: &str| format!("scope:    {}\n", visible(scope.as_bytes()));
    store.scope().map(line).unwrap_or_default()
}

/// Returns a warning if a proxy is set. It omits the value, which may contain a password.
fn unused_proxy() -> Option<String> {
    let is_set = |name: &&str| env::var_os(name).is_some_and(|value| !value.is_empty());
    let name = ["HTTPS_PROXY", "https_proxy"].into_iter().find(is_set)?;
    Some(format!("{name} is set, but is not used: Tenure connects to the store directly"))
}

async fn round_trip(store: &dyn Store) -> Result<Duration, Box<dyn std::error::Error>> {
    let name = LockName::new(PROBE)?;
    let clock = SystemClock::default();
    let mut times = Vec::with_capacity(ROUND_TRIPS);
    for _ in 0..ROUND_TRIPS {
        let sent = clock.now();
        // A user with the least rights may be denied this name, which is an answer too.
        if let Err(error) = store.inspect(&name).await
            && error.kind() != ErrorKind::Permission
        {
            return Err(error.into());
        }
        times.push(clock.now().saturating_since(sent));
    }
    times.sort_unstable();
    Ok(times.get(ROUND_TRIPS / 2).copied().unwrap_or_default())
}

/// How the clock that leases are timed by behaves.
struct ClockReading {
    resolution: Duration,
    /// How long this machine was suspended since it was started, which that clock counts.
    suspended: Duration,
    /// How much faster the wall clock went meanwhile, in parts per million.
    wall_ppm: i64,
}

impl ClockReading {
    async fn take() -> nix::Result<Self> {
        let read = |clock| clock_gettime(clock).map(Duration::from);
        let pair = || Ok::<_, nix::Error>((read(LEASES)?, read(ClockId::CLOCK_REALTIME)?));
        let suspended = read(LEASES)?.saturating_sub(read(AWAKE)?);
        let (boot, wall) = pair()?;
        sleep(CLOCK_WATCH).await;
        let (boot_after, wall_after) = pair()?;
        let boot_nanos = nanos(boot_after) - nanos(boot);
        let wall_nanos = nanos(wall_after) - nanos(wall);
        let ppm = (wall_nanos - boot_nanos) * 1_000_000 / boot_nanos.max(1);
        Ok(Self {
            resolution: clock_getres(LEASES)?.into(),
            // Two readings are never of the same instant.
            suspended: if suspended > Duration::from_millis(1) {
                suspended
            } else {
                Duration::ZERO
            },
            wall_ppm: i64::try_from(ppm).unwrap_or(i64::MAX),
        })
    }
}

impl fmt::Display for ClockReading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resolution, suspended, wall_ppm } = self;
        let suspended = suspended.as_secs();
        write!(
            f,
            "{LEASES_NAME}, includes suspend ({suspended} s so far), resolution {resolution:?}; "
        )?;
        write!(f, "wall clock drift {wall_ppm:+} ppm")
    }
}

fn nanos(duration: Duration) -> i128 {
    i128::try_from(duration.as_nanos()).unwrap_or(i128::MAX)
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
