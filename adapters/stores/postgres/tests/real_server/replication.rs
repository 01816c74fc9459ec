//! Tests a primary with a synchronous standby, where a result counts only if the standby has it.

use std::{fmt::Debug, net::Ipv4Addr};

use tenure_core::{Failure, Leader, ReadToken, Reply};
use tenure_postgres::{
    PgXactLock, PostgresAdvisoryStore, PostgresStore, init, tokio_postgres::Client,
};
use tenure_servers::{Server, postgres};
use tenure_store::{
    Failover, FenceError, Fences as _, Leaders as _, Renewal, Store as _, StoreError,
};
use tokio::{
    io::{self, AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use crate::{
    advisory::held,
    asking::*,
    batches::together,
    database::{client, url},
    permits,
};

struct Cluster {
    primary: Server,
    standby: Server,
}

impl Cluster {
    /// Starts a cluster whose sessions receive no warnings by default.
    async fn start() -> Self {
        let settings = [("synchronous_standby_names", "*"), ("client_min_messages", "error")];
        let primary = postgres::start(&settings).unwrap();
        let cluster = Self { standby: postgres::standby_of(&primary).unwrap(), primary };
        // This commit waits until the standby is streaming.
        cluster.client().await.batch_execute("CREATE TABLE started ()").await.unwrap();
        init(&cluster.url()).await.unwrap();
        cluster
    }

    fn url(&self) -> String {
        url(self.primary.port(), "postgres")
    }

    async fn client(&self) -> Client {
        client(&self.url()).await
    }

    async fn store(&self) -> PostgresStore {
        PostgresStore::connect(&self.url()).await.unwrap()
    }

    /// Runs `request`, and cancels its wait for the standby. Panics if it succeeds without waiting.
    async fn cancel_wait<T: Debug>(&self, request: impl Future<Output = T>) -> T {
        let client = self.client().await;
        let cancel =
            "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        let mut request = Box::pin(request);
        let cancelled =
            in_time(async { while client.query(cancel, &[]).await.unwrap().is_empty() {} });
        let mut cancelled = Box::pin(cancelled);
        tokio::select! {
            () = &mut cancelled => request.await,
            result = &mut request => {
                // The result may overtake the reply to the cancellation.
                let shown = format!("{result:?}");
                assert!(shown.contains("Err("), "it succeeded without the standby: {shown}");
                result
            }
        }
    }

    /// Checks that `request` has an unknown outcome when its wait for the standby is cancelled.
    async fn assert_unknown<T: Debug>(&self, request: impl Future<Output = Result<T, StoreError>>) {
        assert_unreplicated(&self.cancel_wait(request).await.unwrap_err());
    }

    /// Kills the primary, and returns the URL of the promoted standby.
    async fn fail_over(&mut self) -> String {
        self.primary.kill();
        self.standby.restart().unwrap();
        let url = url(self.standby.port(), "postgres");
        client(&url).await.batch_execute("SELECT pg_promote()").await.unwrap();
        url
    }
}

#[track_caller]
fn assert_unreplicated(error: &StoreError) {
    assert_eq!(error.failure(), Failure::Unknown, "{error}");
    assert!(error.to_string().contains("synchronous standby was cancelled"), "{error}");
}

#[tokio::test]
async fn a_repeated_acquire_is_granted_only_once_the_standby_has_it() {
    let mut cluster = Cluster::start().await;
    let store = cluster.store().await;
    let lock = name("a");
    assert_eq!(store.guarantees().failover, Failover::Keeps);
    cluster.standby.kill();
    // The first acquire commits on the primary only. The repeat finds its own nonce there, and must
    // still wait for the standby.
    for _ in 0..2 {
        cluster.assert_unknown(execute(&store, &lock, acquire(1))).await;
    }
    let poll = execute(&store, &lock, acquire(2)).await.unwrap();
    assert!(matches!(poll, Reply::Busy { .. }), "a poll waits for no standby: {poll:?}");

    // Once the standby is back, the acquire is granted, and the grant survives a failover.
    cluster.standby.restart().unwrap();
    let first = acquired(&store, &lock, 1).await;
    let promoted = PostgresStore::connect(&cluster.fail_over().await).await.unwrap();
    let next = execute(&promoted, &lock, acquire(2)).await.unwrap();
    let is_kept = matches!(next, Reply::Busy { holder, .. } if holder == Some(first));
    // On a slow machine, the lease may have expired by now.
    assert!(is_kept || leased(2, next) > first, "{next:?}");
}

#[tokio::test]
async fn a_repeated_acquire_waits_for_the_standby_in_a_batch() {
    let mut cluster = Cluster::start().await;
    let store = cluster.store().await;
    // `f1` to `f4` are the fillers of `together`. They are held, so its acquires commit nothing.
    for lock in ["f1", "f2", "f3", "f4", "a", "b"] {
        execute(&store, &name(lock), acquire(1)).await.unwrap();
    }
    cluster.standby.kill();
    let requests = [("a", acquire(1)), ("b", acquire(1))];
    for result in cluster.cancel_wait(together(&store, &requests)).await {
        assert_unreplicated(&result.unwrap_err());
    }
}

#[tokio::test]
async fn an_unreplicated_renewal_extends_nothing() {
    let mut cluster = Cluster::start().await;
    let store = cluster.store().await;
    let locks = ["a", "b"].map(name);
    for lock in &locks {
        execute(&store, lock, acquire(1)).await.unwrap();
    }
    let forever = "UPDATE tenure_v1_lease SET expires_at = now() + interval '1h'";
    cluster.client().await.batch_execute(forever).await.unwrap();
    cluster.standby.kill();
    cluster.assert_unknown(execute(&store, &locks[0], renew(1))).await;
    let renewals = locks.each_ref().map(|lock| Renewal { lock, nonce: nonce(1), term: TTL });
    let batch = store.renewals().unwrap();
    for result in cluster.cancel_wait(batch.renew(&renewals, TIME_LEFT)).await {
        assert_unreplicated(&result.unwrap_err());
    }
}

#[tokio::test]
async fn readers_wait_for_the_standby() {
    let mut cluster = Cluster::start().await;
    let readers = cluster.store().await.shared().unwrap();
    let lock = name("a");
    cluster.standby.kill();
    for request in [acquire(1), acquire(1), renew(1)] {
        cluster.assert_unknown(execute(&readers, &lock, request)).await;
    }
}

#[tokio::test]
async fn permits_wait_for_the_standby() {
    let mut cluster = Cluster::start().await;
    let store = cluster.store().await;
    cluster.standby.kill();
    for request in [acquire(1), acquire(1), renew(1)] {
        cluster.assert_unknown(permits::send(&store, permits::Search::new(1, 0), request)).await;
    }
}

/// The record of a period is a fence, so this covers periods too.
#[tokio::test]
async fn fences_and_leader_values_wait_for_the_standby() {
    let mut cluster = Cluster::start().await;
    let store = cluster.store().await;
    let lock = name("a");
    let advisory = PostgresAdvisoryStore::connect(&cluster.url()).await.unwrap();
    let held = acquired(&store, &lock, 1).await;
    cluster.standby.kill();
    let leader = Leader { nonce: nonce(1), token: held, edition: 1 };
    cluster.assert_unknown(store.proclaim(&lock, leader, b"value")).await;
    let reader = ReadToken::from_grant(token(6));
    // The last is stale, but only by a commit that a failover would undo.
    for check in [
        store.install(b"a", token(5)),
        store.admit(b"a", token(5)),
        advisory.admit(b"a", token(5)),
        store.install_read(b"a", reader),
        store.install_read(b"a", reader),
        store.admit(b"a", token(4)),
    ] {
        let result = cluster.cancel_wait(check).await;
        let Err(FenceError::Store(error)) = result else { panic!("{result:?}") };
        assert_unreplicated(&error);
    }
}

#[tokio::test]
async fn a_reset_of_a_period_waits_for_the_standby() {
    let mut cluster = Cluster::start().await;
    let store = cluster.store().await;
    let lock = name("a");
    let advisory = PostgresAdvisoryStore::connect(&cluster.url()).await.unwrap();
    store.install(b"a~done", token(9)).await.unwrap();
    cluster.standby.kill();
    cluster.assert_unknown(store.reset_period(&lock, token(9), token(5))).await;
    // This is how a retry confirms the first attempt.
    cluster.assert_unknown(advisory.reset_period(&lock, token(5), token(5))).await;
}

#[tokio::test]
async fn no_advisory_token_comes_from_an_unreplicated_block() {
    let mut cluster = Cluster::start().await;
    let store = PostgresAdvisoryStore::connect(&cluster.url()).await.unwrap();
    let lock = name("a");
    let leases = cluster.store().await;
    let mut client = cluster.client().await;
    cluster.standby.kill();
    // The first session has reserved a block after this, and must not use it.
    for lock in ["a", "b"].map(name) {
        cluster.assert_unknown(execute(&store, &lock, acquire(1))).await;
    }
    let transaction = client.transaction().await.unwrap();
    let taken = PgXactLock::try_acquire(&transaction, &name("c")).await.unwrap().unwrap();
    cluster.assert_unknown(taken.token(&leases)).await;

    cluster.standby.restart().unwrap();
    let before = held(2, execute(&store, &lock, wait(2)).await);
    let promoted = PostgresAdvisoryStore::connect(&cluster.fail_over().await).await.unwrap();
    assert!(held(3, execute(&promoted, &lock, acquire(3)).await) > before);
}

#[tokio::test]
async fn the_warning_is_seen_through_pgbouncer() {
    let mut cluster = Cluster::start().await;
    let pooler = postgres::pool(cluster.primary.port(), &[("pool_mode", "transaction")]).unwrap();
    let store = PostgresStore::connect(&url(pooler.port(), "postgres")).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::Keeps);
    cluster.standby.kill();
    for _ in 0..2 {
        cluster.assert_unknown(execute(&store, &name("a"), acquire(1))).await;
    }
}

#[tokio::test]
async fn a_pooler_that_drops_notices_lowers_the_guarantee() {
    let cluster = Cluster::start().await;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = cluster.primary.port();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(forward_without_notices(client, server));
        }
    });
    let url = format!("{}?sslmode=disable", url(port, "postgres"));
    let store = PostgresStore::connect(&url).await.unwrap();
    let guarantees = store.guarantees();
    assert_eq!(guarantees.failover, Failover::MayLose);
    let explained = guarantees.findings.iter().any(|one| one.text.contains("notices do not reach"));
    assert!(explained, "{guarantees:?}");
}

async fn forward_without_notices(client: TcpStream, server: u16) -> io::Result<()> {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) =
        TcpStream::connect((Ipv4Addr::LOCALHOST, server)).await?.into_split();
    tokio::spawn(async move { io::copy(&mut from_client, &mut to_server).await });
    loop {
        let kind = from_server.read_u8().await?;
        let length = from_server.read_u32().await?;
        // The length includes its own four bytes. `N` is the type of a notice.
        let mut body = vec![0; length as usize - 4];
        from_server.read_exact(&mut body).await?;
        if kind != b'N' {
            to_client.write_all(&[&[kind][..], &length.to_be_bytes(), &body].concat()).await?;
        }
    }
}
