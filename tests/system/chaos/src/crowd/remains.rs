//! Asks a store's servers what is left in them while no lock is in use.

use std::{
    fs::{self, File},
    io::{Read as _, Write as _},
    net::{Ipv4Addr, TcpStream},
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::mysql::mysql_async::{Conn, prelude::Queryable as _};
use tenure_dialects::redis::Layout;
use tenure_servers::{Server, etcd::etcdctl, redis::cli, url};
use tokio::task::block_in_place;
use zookeeper_client::Client;

use super::LOCK;
use crate::{
    registers,
    stores::{Location, SLACK},
};

/// What may remain, besides the records that keep the token counter.
#[derive(Clone, Copy, Default)]
pub(super) struct Allowed {
    /// The number of clients that are connected.
    pub(super) clients: usize,
    /// etcd leases without a key. They are kept for the next acquire, until they expire.
    pub(super) spare_leases: usize,
    /// ZooKeeper sessions without a node or a connection. A dropped store lets its session expire.
    pub(super) sessions: usize,
}

/// Returns words that [`describe`] must report while a client holds the lock and waits for it.
///
/// Returns `None` for emulators and mocks, whose counts say nothing about a real server.
pub(super) fn signs_of_use(store: &str) -> Option<&'static [&'static str]> {
    Some(match store {
        "file" => &["locked"],
        "redis" | "redis-cluster" => &["key room", "connections", "subscriptions"],
        "redis-queue" | "redis-cluster-queue" => {
            &["key room", ":queue:", ":place:", "connections", "subscriptions"]
        }
        "redlock" => &["key room", "connections"],
        "postgres" => &["expires_at", "pg_stat_activity"],
        "postgres-advisory" => &["pg_locks", "'idle'"],
        "mysql" => &["expires_at", "processlist"],
        "mysql-getlock" => &["is_free_lock", "processlist"],
        "etcd" => &["key room/", "leases", "watches", "streams"],
        "zookeeper" => &["node room", "watches", "sessions"],
        _ => return None,
    })
}

/// Describes everything in the store that exceeds `allowed`. The text is empty if nothing does.
pub(super) async fn describe(
    store: &str,
    servers: &[Server],
    location: &Location,
    allowed: Allowed,
) -> Result<String> {
    let mut remains = Remains { allowed, found: Vec::new() };
    match store {
        "file" => remains.files(location)?,
        "redis" | "redis-queue" | "redis-cluster" | "redis-cluster-queue" | "redlock" => {
            block_in_place(|| servers.iter().try_for_each(|server| remains.redis(server)))?;
        }
        "postgres" => remains.postgres(location.ports[0], 1).await?,
        // Two idle sessions are kept, and a third may have been opened while they became idle.
        "postgres-advisory" => remains.postgres(location.ports[0], 3).await?,
        "mysql" => remains.mysql(location.ports[0], 4).await?,
        "mysql-getlock" => remains.mysql(location.ports[0], 1).await?,
        "etcd" => block_in_place(|| remains.etcd(location.ports[0]))?,
        "zookeeper" => remains.zookeeper(location.ports[0]).await?,
        _ => bail!("nothing counts what remains in {store}"),
    }
    Ok(remains.found.join("; "))
}

struct Remains {
    allowed: Allowed,
    found: Vec<String>,
}

impl Remains {
    /// Reports `count` if it exceeds `most`.
    fn at_most(&mut self, most: usize, what: &str, count: usize) {
        if count > most {
            self.found.push(format!("{count} {what}, of {most} at most"));
        }
    }

    /// Reports each name in `all` that is not in `kept`.
    fn only<'a>(&mut self, kept: &[&str], what: &str, all: impl IntoIterator<Item = &'a str>) {
        let others = all.into_iter().filter(|name| !kept.contains(name));
        self.found.extend(others.map(|name| format!("{what} {name}")));
    }

    fn files(&mut self, location: &Location) -> Result<()> {
        let lock_file = format!("{LOCK}.lock");
        let token_file = format!("{LOCK}.token");
        for file in fs::read_dir(format!("{}/locks", location.folder))? {
            let file = file?;
            self.only(
                &[&lock_file, &token_file],
                "the file",
                [&*file.file_name().to_string_lossy()],
            );
        }

        let locked =
            File::open(format!("{}/locks/{lock_file}", location.folder))?.try_lock().is_err();
        self.at_most(0, "locked files", locked.into());
        Ok(())
    }

    fn redis(&mut self, server: &Server) -> Result<()> {
        let keys = cli(server, &["KEYS", "*"])?;
        let counter = Layout::Cluster.counter(LOCK.as_bytes());
        let counter = str::from_utf8(counter.as_bytes())?;
        let kept = ["__tenure:1:token", counter, "__tenure:1:run", "__tenure:1:quorum"];
        self.only(&kept, "the key", keys.lines());

        let connections = cli(server, &["CLIENT", "LIST"])?;
        // Wake-ups have a second connection, which stays open for a minute after its subscription.
        let (for_wake_ups, for_requests): (Vec<_>, Vec<_>) =
            connections.lines().partition(|line| line.contains("subscribe "));
        self.at_most(self.allowed.clients, "connections for wake-ups", for_wake_ups.len());
        // One of them is `redis-cli`'s own.
        self.at_most(self.allowed.clients, "connections", for_requests.len() - 1);

        let channels = connections.split(' ').filter_map(|field| field.strip_prefix("sub="));
        let channels = channels.map(str::parse::<usize>).sum::<Result<_, _>>()?;
        self.at_most(0, "subscriptions", channels);
        Ok(())
    }

    /// The server does not report who is listening for notifications. That ends with the session.
    async fn postgres(&mut self, port: u16, idle_sessions: usize) -> Result<()> {
        const OTHERS: &str =
            "pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()";
        let client = registers::postgres::connect(port).await?;
        for (most, rows) in [
            (1, "tenure_v1_lease WHERE name <> 'tenure:next'"),
            (1, "tenure_v1_lease WHERE name = 'tenure:next'"),
            (0, "tenure_v1_lease WHERE expires_at > clock_timestamp()"),
            (0, "tenure_v1_leader"),
            (0, "tenure_v1_fence"),
            (0, "pg_locks WHERE locktype = 'advisory'"),
            (0, &format!("{OTHERS} AND state <> 'idle'")),
            (idle_sessions * self.allowed.clients, OTHERS),
        ] {
            let count = client.query_one(&format!("SELECT count(*) FROM {rows}"), &[]).await?;
            self.at_most(most, &format!("in {rows}"), count.get::<_, i64>(0).try_into()?);
        }
        Ok(())
    }

    async fn mysql(&mut self, port: u16, idle_sessions: usize) -> Result<()> {
        const OTHERS: &str =
            "information_schema.processlist WHERE db IS NOT NULL AND id <> connection_id()";
        let mut client = Conn::from_url(url("mysql", &[port])).await?;
        for (most, rows) in [
            (1, "tenure_v1_lease"),
            (0, "tenure_v1_lease WHERE expires_at > utc_timestamp(6)"),
            (1, "tenure_v1_counter"),
            (0, "tenure_v1_leader"),
            (0, "tenure_v1_fence"),
            (0, &format!("dual WHERE NOT is_free_lock('{LOCK}')")),
            (0, "information_schema.innodb_trx"),
            (0, &format!("{OTHERS} AND command <> 'Sleep'")),
            (idle_sessions * self.allowed.clients, OTHERS),
        ] {
            let count = client.query_first(format!("SELECT count(*) FROM {rows}")).await?;
            self.at_most(most, &format!("in {rows}"), count.context("no count")?);
        }
        Ok(client.disconnect().await?)
    }

    fn etcd(&mut self, port: u16) -> Result<()> {
        let list = |words: &[&str]| {
            let output = etcdctl(port).args(words).output()?;
            ensure!(
                output.status.success(),
                "etcdctl: {}",
                String::from_utf8_lossy(&output.stderr)
            );
            Ok(String::from_utf8(output.stdout)?)
        };
        let keys = list(&["get", "--prefix", "--keys-only", ""])?;
        self.only(&[], "the key", keys.split_whitespace());
        let leases = metric(&list(&["lease", "list"])?, "found")?;
        self.at_most(self.allowed.spare_leases, "leases", leases);

        let metrics = query(port, "GET /metrics HTTP/1.0\r\n\r\n")?;
        self.at_most(0, "watches", metric(&metrics, "etcd_debugging_mvcc_watcher_total")?);
        let streams = metric(&metrics, "etcd_debugging_mvcc_watch_stream_total")?;
        self.at_most(0, "streams", streams);
        Ok(())
    }

    async fn zookeeper(&mut self, port: u16) -> Result<()> {
        let metrics = block_in_place(|| query(port, "mntr"))?;
        self.at_most(0, "watches", metric(&metrics, "zk_watch_count")?);
        self.at_most(self.allowed.sessions, "sessions", metric(&metrics, "zk_global_sessions")?);
        // The request for the metrics uses one connection.
        let connections = metric(&metrics, "zk_num_alive_connections")?.saturating_sub(1);
        self.at_most(self.allowed.clients, "connections", connections);

        let client = Client::connect(&format!("127.0.0.1:{port}")).await?;
        let nodes = client.list_children("/").await?;
        self.only(&["zookeeper"], "the node", nodes.iter().map(String::as_str));
        Ok(())
    }
}

/// Sends `request`, and returns all that the server sends until it closes the connection.
fn query(port: u16, request: &str) -> Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(SLACK))?;
    stream.write_all(request.as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// Returns the number after `name`, in the line of `text` that begins with it.
fn metric(text: &str, name: &str) -> Result<usize> {
    let mut lines = text.lines().map(str::split_whitespace);
    let metric =
        lines.find_map(|mut words| if words.next()? == name { words.next() } else { None });
    Ok(metric.with_context(|| format!("no {name}"))?.parse()?)
}
