//! Checks of shared locks in a lease table.
//!
//! The row of a lock that readers hold has a *reader list*, with one entry for each reader. A
//! *vector* is a line of `readers.tsv`: a stored list, a request, and the expected outcome and
//! list.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, SystemTime},
};

use tenure_core::{Nonce, Reply, RequestKind};
use tenure_store::{BreakOutcome, Inspection, LockName, Store};
use tokio::task::JoinSet;

use crate::requests::{AHEAD, TTL, acquire, acquired, execute, name, release, renew, token};

const VECTORS: &str = include_str!("../../../../../adapters/dialects/tests/readers.tsv");

/// The vectors' times are multiplied by this factor, so that the test's own duration is negligible.
const STRETCH: i64 = 1000;
/// One second in microseconds, the unit of all times here.
const SECOND: i64 = 1_000_000;

// The positions in a reader list's entry, which is `nonce:token:expiry`.
const TOKEN_FIELD: usize = 1;
const EXPIRY_FIELD: usize = 2;

/// The row of a lock that readers hold.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "tests build it")]
pub struct StoredRow {
    /// The last token.
    pub token: i64,
    /// The reader list.
    pub readers: String,
    /// The row's expiry, in microseconds since the epoch.
    pub expires_at: i64,
}

/// Runs the test vectors of the reader list on a lease table. `write` inserts the row of a name, and
/// `read` returns it unless its nonce is null.
pub async fn follows_the_vectors(
    store: &impl Store,
    write: impl AsyncFn(&str, &StoredRow),
    read: impl AsyncFn(&str) -> Option<StoredRow>,
) {
    let vectors = VECTORS.lines().filter(|line| !line.starts_with('#'));
    let vectors: Vec<_> = vectors.filter(|line| !line.starts_with("boundary:")).collect();
    assert!(vectors.len() > 30);
    for line in vectors {
        let columns: Vec<_> = line.split('\t').collect();
        let [case, stored, now, request, outcome, list, expiry] = columns[..] else {
            panic!("{line}");
        };
        let now: i64 = now.parse().unwrap();
        let real_now = micros_since_epoch();
        // These convert between the vector's times and the real clock's.
        let to_real = |time: i64| real_now + (time - now) * STRETCH;
        let to_vector = |time: i64| now + ((time - real_now) / STRETCH).div_euclid(SECOND) * SECOND;
        let request: Vec<_> = request.split(' ').collect();

        // Store the vector's row. An acquire's fourth word is the token that the row issues next. It is
        // moved ahead of the clock, from which the store would otherwise take it.
        let next = request.get(3).map(|next| next.parse::<i64>().unwrap().max(AHEAD.cast_signed()));
        let highest = fields(stored, TOKEN_FIELD).max().unwrap_or(1);
        let latest = if outcome == "malformed" { None } else { fields(stored, EXPIRY_FIELD).max() };
        let before = StoredRow {
            token: next.map_or(highest, |next| next - 1),
            readers: map_expiries(stored, |time| Some(to_real(time))),
            expires_at: to_real(latest.unwrap_or(if stored == "-" { now } else { now + SECOND })),
        };
        write(case, &before).await;

        // Send the request, and compare its reply.
        let actual = run_vector(store, case, &request).await;
        let expected = match outcome.split(' ').collect::<Vec<_>>()[..] {
            ["joined", _] => format!("granted {}", next.unwrap()),
            ["listed", token] => format!("granted {token}"),
            ["full" | "malformed", ..] if request[0] == "acquire" => "busy".into(),
            ["malformed"] => "gone".into(),
            _ => outcome.into(),
        };
        assert_eq!(actual, expected, "{case}");

        // Compare the row that the request has left.
        let mut after = read(case).await;
        if outcome.starts_with("listed")
            && let Some(row) = &mut after
            && row.expires_at == before.expires_at + 1
        {
            // On MySQL, a repeated acquire adds a microsecond, so that it waits for the disk.
            row.expires_at -= 1;
        }
        // `=` means that the row is unchanged, and `-` that it is free.
        if list == "=" || list == "-" {
            assert_eq!(after, (list == "=").then_some(before), "{case}");
            continue;
        }
        // A store may keep expired entries, which do not count.
        let StoredRow { token, readers, expires_at } = after.unwrap();
        let readers = map_expiries(&readers, |time| (time > real_now).then(|| to_vector(time)));
        let list = match next {
            Some(next) => list.replace(&format!(":{}:", request[3]), &format!(":{next}:")),
            None => list.to_owned(),
        };
        assert_eq!((readers, &*to_vector(expires_at).to_string()), (list, expiry), "{case}");
        assert_eq!(token, before.token + i64::from(outcome.starts_with("joined")), "{case}");
    }
}

/// Lets 128 readers on several clients acquire, renew and release one lock at once, without retries.
pub async fn concurrent_readers_all_succeed(stores: &[impl Store]) {
    let writer = &stores[0];
    let lock = name("crowd");
    let readers: Vec<_> = stores.iter().map(|store| store.shared().unwrap()).collect();

    // Sends one request for each of the readers at once, with a TTL that outlasts the test.
    let all = async |request: fn(u8) -> RequestKind| {
        let mut requests = JoinSet::new();
        for (number, store) in (0..128).zip(readers.iter().cycle()) {
            let store = Arc::clone(store);
            let lock = lock.clone();
            let mut request = request(number);
            if let RequestKind::Acquire { term, .. } | RequestKind::Renew { term, .. } =
                &mut request
            {
                *term = TTL * 100;
            }
            requests.spawn(async move { ask_with_retries(&store, &lock, request).await });
        }
        requests.join_all().await
    };

    // Each reader gets its own token. The list is then full, so attempt 200 is refused in both
    // modes.
    let tokens = all(acquire).await.into_iter().map(|reply| {
        let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
        token
    });
    let tokens: BTreeSet<_> = tokens.collect();
    assert_eq!(tokens.len(), 128);
    assert!(matches!(execute(&readers[0], &lock, acquire(200)).await, Ok(Reply::Busy { .. })));
    assert!(matches!(execute(writer, &lock, acquire(200)).await, Ok(Reply::Busy { .. })));

    // All readers renew and release, which frees the lock.
    assert_eq!(all(renew).await, [Reply::Renewed { term: TTL * 100 }; 128]);
    assert_eq!(all(release).await, [Reply::Released; 128]);
    assert_eq!(writer.inspect(&lock).await.unwrap(), Inspection::Free);

    // The writer now gets a higher token. Readers can neither join nor release its lease.
    assert!(acquired(writer, &lock, 200).await > *tokens.last().unwrap());
    assert!(matches!(execute(&readers[0], &lock, acquire(1)).await, Ok(Reply::Busy { .. })));
    assert_eq!(execute(&readers[0], &lock, release(200)).await.unwrap(), Reply::Gone);
}

/// Sends `request`, and repeats it only if the wait for a locked row timed out, which a slow disk
/// can cause. PostgreSQL reports that as 55P03, and MySQL as 1205.
async fn ask_with_retries(store: &impl Store, lock: &LockName, request: RequestKind) -> Reply {
    loop {
        match execute(store, lock, request).await {
            Err(error) if matches!(error.code(), Some("55P03" | "1205")) => {}
            reply => return reply.unwrap(),
        }
    }
}

async fn run_vector(store: &impl Store, lock: &str, request: &[&str]) -> String {
    let nonce = || Nonce::from_hex(request[1].as_bytes()).unwrap();
    let term =
        || Duration::from_micros(request[2].parse::<u64>().unwrap() * STRETCH.unsigned_abs());
    let request = match request[0] {
        "acquire" => RequestKind::Acquire { nonce: nonce(), term: term(), block: false },
        "renew" => RequestKind::Renew { nonce: nonce(), term: term() },
        "release" => RequestKind::Release { nonce: nonce() },
        _ => {
            let token = token(request[1].parse().unwrap());
            return match store.admin().unwrap().break_lock(&name(lock), token).await {
                Ok(BreakOutcome::Freed { remaining: Some(left) }) if left > TTL => "removed".into(),
                Ok(BreakOutcome::NotHeld) => "gone".into(),
                other => format!("{other:?}"),
            };
        }
    };
    match execute(&store.shared().unwrap(), &name(lock), request).await {
        Ok(Reply::Granted { token, .. }) => format!("granted {token}"),
        Ok(Reply::Busy { .. }) => "busy".into(),
        Ok(Reply::Renewed { .. }) => "renewed".into(),
        Ok(Reply::Released) => "removed".into(),
        Ok(Reply::Gone) => "gone".into(),
        other => format!("{other:?}"),
    }
}

/// Returns one numeric field of each entry of a list.
fn fields(list: &str, index: usize) -> impl Iterator<Item = i64> {
    list.split(' ').filter_map(move |entry| entry.split(':').nth(index)?.parse().ok())
}

/// Changes the expiry of each well-formed entry, or drops the entry.
fn map_expiries(list: &str, change: impl Fn(i64) -> Option<i64>) -> String {
    let entry = |entry: &str| match entry.split(':').collect::<Vec<_>>()[..] {
        [nonce, token, time] => Some(format!("{nonce}:{token}:{}", change(time.parse().ok()?)?)),
        _ => Some(entry.to_owned()),
    };
    list.split(' ').filter_map(entry).collect::<Vec<_>>().join(" ")
}

fn micros_since_epoch() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros().try_into().unwrap()
}
