//! The checks that the tests of redis-rs and of sqlx both run on their real servers.

use std::{future::pending, sync::Mutex, time::Duration};

use futures_util::future::join_all;
use tenure::AcquireError;
use tenure_lite::{Backend, Client, Error, Tokio};
use tokio::{
    select,
    sync::Notify,
    time::{Instant, timeout},
};

use crate::{
    eventually,
    world::{ms, sleep},
};

/// Longer than any step of a test, and much shorter than [`TTL`].
pub(super) const LIMIT: Duration = Duration::from_secs(60);
const TTL: Duration = Duration::from_secs(3_600);

/// Configures a client so that no lease expires, and no request times out on a slow machine.
pub(super) fn unhurried<B: Backend + Clone>(
    locks: Result<Client<Tokio, B>, Error>,
) -> Client<Tokio, B> {
    locks.unwrap().configure(|lease| lease.ttl(TTL).attempt_timeout(LIMIT)).unwrap()
}

/// Returns the error of a wait that must end without running its work.
pub(super) async fn refusal(locks: &Client<Tokio, impl Backend + Clone>) -> String {
    timeout(LIMIT, locks.with("job", async |_| ())).await.unwrap().unwrap_err().to_string()
}

/// Checks that this client and that of the crate `tenure` exclude each other and share one sequence
/// of tokens. `url` is the latter's address of the same store.
pub(super) async fn excludes_the_full_client(
    locks: &Client<Tokio, impl Backend + Clone>,
    url: &str,
) {
    let lock = tenure::Lock::builder(tenure::connect(url).await.unwrap(), "job");
    let lock = lock.ttl(TTL).build().unwrap();

    let theirs = lock.acquire().await.unwrap();
    let their_token = theirs.token();
    assert_eq!(locks.try_with("job", async |_| ()).await, Err(Error::Busy));
    assert!(theirs.release().await.confirmed);

    let call = locks.with_timeout("job", LIMIT, async |guard| {
        assert!(guard.token() > their_token);
        assert!(matches!(lock.try_acquire().await, Err(AcquireError::Busy(_))));
        guard.token()
    });
    let token = call.await.unwrap();

    let theirs = lock.try_acquire().await.unwrap();
    assert!(theirs.token() > token);
    assert!(theirs.release().await.confirmed);
}

pub(super) async fn callers_take_turns(clients: &[Client<Tokio, impl Backend + Clone>; 2]) {
    let log = Mutex::new(Vec::new());
    let call = |number: usize| {
        clients[number % 2].with("turns", async |guard| {
            log.lock().unwrap().push(guard.token().get());
            sleep(2).await;
            log.lock().unwrap().push(guard.token().get());
        })
    };
    assert!(join_all((0..40).map(call)).await.iter().all(Result::is_ok));

    let log = log.lock().unwrap();
    // Each of the 40 calls logged its token twice, with no other token in between.
    assert!(log.is_sorted() && log.chunk_by(u64::eq).map(<[_]>::len).eq([2; 40]), "{log:?}");
}

pub(super) async fn dropped_calls_leave_no_lock(
    [locks, other]: &[Client<Tokio, impl Backend + Clone>; 2],
) {
    // Drop each call after 0 to 7 ms, or when its work begins. The last always gets that far.
    for millis in (0..8).cycle().take(40).chain([60_000]) {
        let began = Notify::new();
        let call = locks.with("dropped", |_| {
            began.notify_one();
            pending::<()>()
        });
        select! {
            biased;
            _ = timeout(ms(millis), call) => {}
            () = began.notified() => {}
        }
        assert_eq!(other.with_timeout("dropped", LIMIT, async |_| ()).await, Ok(()));
    }
}

pub(super) async fn a_long_waiter_reserves_until_it_leaves(
    [holder, waiter]: &[Client<Tokio, impl Backend + Clone>; 2],
    is_reserved: impl Fn() -> bool,
) {
    let call = holder.with("reserved", async |_| {
        // The waiter is dropped as soon as it has reserved, which must cancel the reservation.
        select! {
            result = waiter.with("reserved", async |_| ()) => panic!("{result:?}"),
            () = eventually(&is_reserved) => {}
        }
        eventually(|| !is_reserved()).await;
    });
    call.await.unwrap();
}

/// `outlive` makes the lock's reservation last for an hour and belong to nobody, as if its waiter had
/// died. It returns whether there was one.
pub(super) async fn a_dead_waiter_does_not_make_a_free_lock_busy(
    [holder, waiter]: &[Client<Tokio, impl Backend + Clone>; 2],
    outlive: impl Fn() -> bool,
) {
    let call = holder.with("abandoned", async |_| {
        select! {
            result = waiter.with("abandoned", async |_| ()) => panic!("{result:?}"),
            () = eventually(&outlive) => {}
        }
    });
    call.await.unwrap();

    // A slow machine may have no reply in time, but the lock is never busy.
    for _ in 0..20 {
        let started = Instant::now();
        match holder.with_timeout("abandoned", ms(500), async |_| started.elapsed()).await {
            Ok(waited) => return assert!(waited >= ms(490), "the reservation was ignored"),
            Err(error) => assert_ne!(error, Error::Busy),
        }
    }
    panic!("the store never replied in time");
}

/// `expiry` reads the time at which the lock `renewed` expires, and `remove` breaks that lock.
pub(super) async fn renews_until_the_lock_is_broken(
    locks: Client<Tokio, impl Backend + Clone>,
    expiry: impl Fn() -> String,
    remove: impl Fn(),
) {
    let locks = locks.configure(|lease| lease.ttl(ms(15_000)).attempt_timeout(ms(2_500))).unwrap();
    let call = locks.with("renewed", async |_| {
        let first = expiry();
        while expiry() == first {
            sleep(500).await;
        }
        remove();
    });
    let error = call.await.unwrap_err().to_string();
    assert!(error.contains("the store does not have it"), "{error}");
}
