//! `tenure period`: shows and repairs the record of a scheduled job, which is the time until which
//! the job is done.

use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use serde_json::{Value, json};
use tenure::{AcquireError, Guard, Lock, LockName, Store, StoreError, admin};
use tokio::time::{Instant, sleep};

use crate::{
    args::{Job, PeriodCommand},
    duration::humanize,
    exit::{self, Failure},
    last_attempt,
    output::{json_line, print, say, visible},
    status,
    store::{self, Address},
    timestamp,
};

/// How long a reset retries a failing request, and the pause between attempts.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

const UNCERTAIN: &str = "the record may have been reset: check with `tenure period show`";

/// Until when a job is done, in Unix seconds, if it has a record.
#[derive(Clone, Copy)]
struct Record(Option<u64>);

pub(crate) async fn main(command: PeriodCommand) -> Result<u8, Failure> {
    match command {
        PeriodCommand::Show(job) => show(job).await,
        PeriodCommand::Reset { until, job } => reset(job, unix_seconds(until)).await,
    }
}

async fn show(job: Job) -> Result<u8, Failure> {
    let name = store::lock_name(&job.name)?;
    let address = Address::of(job.store)?;
    let (record, attempt) = if address.missing_path().is_some() {
        // Showing a record must not create the store.
        address.open_existing().await?;
        (Record(None), None)
    } else {
        let store = open(&address, job.json).await?;
        let record = Record(admin::period_record(&*store, &name).await?);
        (record, last_attempt::read(&*store, &name).await)
    };

    if job.json {
        let mut object = record.object(&name, &address);
        object["last_attempt"] = attempt.as_ref().map(last_attempt::object).into();
        return print(json_line(&object).as_bytes());
    }
    if let Some(warning) = store::name_warning(&job.name) {
        say(&warning);
    }
    say(&format!("asked {}", address.described()));
    let attempt = attempt.map(|it| visible(last_attempt::line(&it).as_bytes()) + "\n");
    print(format!("{}\n{}", record.text(), attempt.unwrap_or_default()).as_bytes())
}

async fn reset(job: Job, until: u64) -> Result<u8, Failure> {
    let name = store::lock_name(&job.name)?;
    let address = Address::of(job.store)?;
    let store = open(&address, job.json).await?;

    let guard = lock(&store, &name).await?;
    let outcome = guard.run(overwrite(&*store, &name, until)).await;
    // If the release fails, the lease expires.
    let _released = guard.release().await;
    let old =
        outcome.map_err(|lost| Failure::new(exit::LOST, format!("{lost}; {UNCERTAIN}")))??;

    // The record is a fence, whose lowest token is 1. That value stands for "no record".
    let new = Record((until > 1).then_some(until));
    if job.json {
        let mut object = new.object(&name, &address);
        object["previous"] = old.time().into();
        object["previous_unix"] = old.0.into();
        return print(json_line(&object).as_bytes());
    }
    if let Some(warning) = store::name_warning(&job.name) {
        say(&warning);
    }
    say(&format!("reset the record in {}", address.described()));
    print(format!("was: {}\nnow: {}\n", old.text(), new.text()).as_bytes())
}

async fn open(address: &Address, json: bool) -> Result<Arc<dyn Store>, Failure> {
    let store = address.open().await?;
    store::warnings::show(&*store, address, json);
    if store.fences().is_none() {
        let text = format!("{address} has no fences, so it keeps no record of periods");
        return Err(Failure::unsupported(text));
    }
    Ok(store)
}

/// Acquires the job's lock without waiting: a holder is about to change the record, or may be the
/// caller's own parent.
async fn lock(store: &Arc<dyn Store>, name: &LockName) -> Result<Guard, Failure> {
    let lock = Lock::builder(Arc::clone(store), name.as_bytes()).identify(Some("period reset"));
    match lock.build().map_err(Failure::usage)?.try_acquire().await {
        Err(AcquireError::Busy(_)) => {
            let holders = status::with_permits(store, name).await.unwrap_or_default();
            let held = if holders.is_empty() { "held".to_owned() } else { holders.summary() };
            let text = format!(
                "the record was not reset, because \"{}\" is {held}; try again when it is free",
                name.excerpt()
            );
            Err(Failure::new(exit::BUSY, text))
        }
        result => Ok(result?),
    }
}

/// Sets the record to `until`, and returns the old record.
async fn overwrite(store: &dyn Store, name: &LockName, until: u64) -> Result<Record, Failure> {
    let old = retry(|| admin::period_record(store, name)).await?;
    match retry(|| admin::reset_period(store, name, old, until)).await {
        Ok(true) => Ok(Record(old)),
        Ok(false) => Err(Failure::new(
            exit::STALE,
            "the record was not reset, because a client without the lock changed it meanwhile, such \
             as a run that lost its lease: check with `tenure period show`, and try again",
        )),
        // Even after a refusal, an earlier attempt may have been executed.
        Err(failure) => Err(Failure { text: format!("{}; {UNCERTAIN}", failure.text), ..failure }),
    }
}

async fn retry<T, F>(request: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, StoreError>>,
{
    let started = Instant::now();
    let mut reported = None;
    loop {
        match request().await {
            Err(error) if !store::is_permanent(&error) && started.elapsed() < RETRY_FOR => {
                if reported != Some(error.kind()) {
                    reported = Some(error.kind());
                    say(&format!("{error}; retrying"));
                }
                sleep(RETRY_PAUSE).await;
            }
            result => return Ok(result?),
        }
    }
}

impl Record {
    /// Returns `done until 2030-01-31T03:00:00Z (in 2 h)`, or `no record`.
    fn text(self) -> String {
        let (Some(seconds), Some(time)) = (self.0, self.time()) else {
            return "no record".to_owned();
        };
        let now = unix_seconds(timestamp::now());
        let distance = humanize(Duration::from_secs(seconds.abs_diff(now)));
        if timestamp::parse(&time).is_ok_and(|shown| unix_seconds(shown) < seconds) {
            format!("done until @{seconds} (after {time})")
        } else if seconds == now {
            format!("done until {time} (now)")
        } else if seconds > now {
            format!("done until {time} (in {distance})")
        } else {
            format!("done until {time} ({distance} ago)")
        }
    }

    fn object(self, name: &LockName, address: &Address) -> Value {
        json!({
            "name": String::from_utf8_lossy(name.as_bytes()),
            "store": address.to_string(),
            "until": self.time(),
            "until_unix": self.0,
        })
    }

    /// Returns the time in RFC 3339, which ends with the year 9999.
    fn time(self) -> Option<String> {
        // Beyond that year, and within the range of `SystemTime`.
        const LATEST: u64 = 1 << 38;
        Some(timestamp::in_seconds(UNIX_EPOCH + Duration::from_secs(self.0?.min(LATEST))))
    }
}

fn unix_seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}
