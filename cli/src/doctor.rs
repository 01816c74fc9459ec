//! `tenure doctor`: shows a store's guarantees, warnings and latency, and this machine's clock.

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
/// with minimal permissions may read only keys under `__tenure:`.
const PROBE: &str = "__tenure:1:doctor";
/// The layout of the keys, tables and files that this version writes; see the changelog.
const STORAGE_FORMAT: u32 = 2;
const VERSION: &str = env!("CARGO_PKG_VERSION");
const ROUND_TRIPS: usize = 15;
/// How long the clocks are compared: enough to notice one that is being slewed or was set.
const CLOCK_WATCH: Duration = Duration::from_millis(250);

/// Prints a store's guarantees and warnings. The JSON values are stable, and the text is not.
pub(crate) async fn main(args: args::Doctor) -> Result<u8, Failure> {
    let address = Address::of(args.store.into())?;
    address.check_creation()?;
    // Opening an existing folder creates nothing, and shows whether this user can lock there.
    let folder_exists = address.is_folder() && address.missing_path().is_none();
    let store = if folder_exists { address.open().await } else { address.open_existing().await };
    let proxy_warning = if address.is_local() { None } else { unused_proxy() };
    if store.is_err()
        && let Some(warning) = &proxy_warning
    {
        say(&format!("warning: {warning}"));
    }
    let store = store?;
    if let Some(refusal) = store.guarantees().findings.iter().find(|it| it.refuses_acquires) {
        return Err(Failure::unavailable(format!("acquires are refused: {refusal}")));
    }

    let round_trip = round_trip(&*store).await.map_err(Failure::unavailable)?;
    let clock = ClockReading::take().await.map_err(Failure::system)?;
    let guarantees = store.guarantees();
    let findings: Vec<_> =
        guarantees.findings.iter().map(Finding::to_string).chain(proxy_warning).collect();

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
        let address = visible(address.to_string().as_bytes());
        let warning_line = |text: &String| format!("warning:  {}\n", visible(text.as_bytes()));
        let warnings: String = findings.iter().map(warning_line).collect();
        let round_trip = micros(round_trip);
        let scope = scope_line(&*store);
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

/// Returns the median time to read a lock.
async fn round_trip(store: &dyn Store) -> Result<Duration, Box<dyn std::error::Error>> {
    let name = LockName::new(PROBE)?;
    let clock = SystemClock::default();
    let mut times = Vec::with_capacity(ROUND_TRIPS);
    for _ in 0..ROUND_TRIPS {
        let sent = clock.now();
        // A user with minimal permissions may be denied this name, which is still a round trip.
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

/// Measurements of the clock that times leases.
struct ClockReading {
    resolution: Duration,
    /// How long this machine has been suspended since it booted. The clock includes that time.
    suspended: Duration,
    /// How much faster the wall clock ran during the measurement, in parts per million.
    wall_ppm: i64,
}

impl ClockReading {
    async fn take() -> nix::Result<Self> {
        let read = |clock| clock_gettime(clock).map(Duration::from);
        let pair = || Ok::<_, nix::Error>((read(LEASES)?, read(ClockId::CLOCK_REALTIME)?));
        let suspended = read(LEASES)?.saturating_sub(read(AWAKE)?);

        // Compare how far the lease clock and the wall clock advance over a short time.
        let (boot, wall) = pair()?;
        sleep(CLOCK_WATCH).await;
        let (boot_after, wall_after) = pair()?;
        let boot_nanos = nanos(boot_after) - nanos(boot);
        let wall_nanos = nanos(wall_after) - nanos(wall);
        let ppm = (wall_nanos - boot_nanos) * 1_000_000 / boot_nanos.max(1);
        Ok(Self {
            resolution: clock_getres(LEASES)?.into(),
            // The two clocks were read one after the other, so a small difference means nothing.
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
