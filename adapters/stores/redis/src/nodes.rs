//! Sends each script to the node that has its keys. A standalone server is a cluster of one.
//!
//! The *seed* is the node that the URL names. The *entry* is the node that gets requests for slots
//! whose owner is unknown.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    ops::Bound::{Excluded, Unbounded},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use redis::{Cmd, Value, cmd};
use tenure_dialects::redis::{Layout, Moved, slot};
use tenure_store::StoreError;
use tenure_support::{locked, timeouts};

use crate::{
    address::Address,
    connection::{Connection, Limits},
    conversation::{Received, Route},
    failure::{before_request, error_in, server_error},
    fallback::{Request, args},
    server::Server,
    settings::text,
};

/// How many redirects one command follows while a cluster is being resharded.
const MAX_REDIRECTS: usize = 3;

/// The known nodes of a cluster, or the one standalone server.
pub(crate) struct Nodes {
    /// The node in the URL.
    seed: Arc<Server>,
    in_cluster: AtomicBool,
    /// Whether a waiter has ever asked for wake-ups.
    has_listened: AtomicBool,
    topology: Mutex<Topology>,
}

struct Topology {
    /// Gets requests for unknown slots, and delivers wake-ups, which a cluster sends to every node.
    /// It is the seed until that is unreachable or cut off from the others.
    entry: Arc<Server>,
    /// Empty outside a cluster.
    by_slot: HashMap<u16, Arc<Server>>,
    by_address: BTreeMap<String, Arc<Server>>,
}

impl Nodes {
    pub(crate) fn new(seed: Arc<Server>) -> Self {
        let topology = Mutex::new(Topology {
            entry: Arc::clone(&seed),
            by_slot: HashMap::new(),
            by_address: BTreeMap::from([(seed.address().to_string(), Arc::clone(&seed))]),
        });
        Self {
            seed,
            in_cluster: AtomicBool::new(false),
            has_listened: AtomicBool::new(false),
            topology,
        }
    }

    /// Discovers the other nodes now, and again on each new connection to the entry, so that they
    /// are known when it fails. Returns all nodes, or none if the user may not ask.
    pub(crate) async fn join_cluster(
        &self,
        connection: &Connection,
    ) -> Result<Vec<Arc<Server>>, StoreError> {
        self.in_cluster.store(true, Ordering::Relaxed);
        // Mark the connection as seen, so that the first request does not ask for the slots again.
        let _ = connection.take_new();
        self.discover(connection, None).await
    }

    /// Returns whether wake-ups have stopped, with no connection on the way that would restore
    /// them.
    pub(crate) fn needs_subscription(&self) -> bool {
        let entry = self.entry();
        self.has_listened.load(Ordering::Relaxed)
            && !entry.is_connecting()
            && entry.current().is_none_or(|open| !open.subscriber.has_started())
    }

    /// Returns whether the wake-ups of `channel` arrive at the moment.
    pub(crate) fn is_subscribed(&self, channel: &[u8]) -> bool {
        self.entry().current().is_some_and(|open| open.subscriber.is_subscribed(channel))
    }

    /// Returns the open connection to a server that is not in a cluster.
    pub(crate) fn only_connection(&self) -> Option<Arc<Connection>> {
        if self.in_cluster.load(Ordering::Relaxed) { None } else { self.seed.current() }
    }

    /// Subscribes to wake-ups. It fails only if the server cannot be reached for requests either.
    pub(crate) async fn listen(
        &self,
        channel: &[u8],
        time_left: Option<Duration>,
    ) -> Result<(), StoreError> {
        self.has_listened.store(true, Ordering::Relaxed);
        let entry = self.entry();
        let connection = self.connection(&entry, time_left).await?;

        // Allow only half the time, so that the request does not time out because of the
        // subscriber's connection.
        let limit = time_left.unwrap_or(timeouts::DEFAULT) / 2;
        entry.connector().subscriber(&connection).subscribe(channel, limit).await;
        Ok(())
    }

    /// Subscribes to wake-ups without waiting for that.
    pub(crate) fn listen_in_background(&self, channel: &[u8]) {
        self.has_listened.store(true, Ordering::Relaxed);
        let entry = self.entry();
        if let Some(connection) = entry.current() {
            entry.connector().subscriber(&connection).start(channel);
        }
    }

    /// Connects to the entry, and subscribes there for those who wait.
    pub(crate) async fn restore_subscription(&self) -> Result<(), StoreError> {
        let entry = self.entry();
        let connection = self.connection(&entry, None).await?;
        entry.connector().subscriber(&connection).restore();
        Ok(())
    }

    /// If the subscription to `channel` is being ended, returns a future that waits for that, for at
    /// most half of `time_left`.
    pub(crate) fn ending_subscription<'c>(
        &self,
        channel: &'c [u8],
        time_left: Option<Duration>,
    ) -> Option<impl Future<Output = ()> + use<'c>> {
        if !self.has_listened.load(Ordering::Relaxed) {
            return None;
        }
        let limit = time_left.unwrap_or(timeouts::DEFAULT) / 2;
        self.entry().current()?.subscriber.ending(channel, limit)
    }

    /// Returns the servers that have keys, in the order of their addresses.
    pub(crate) async fn primaries(&self, layout: Layout) -> Result<Vec<Arc<Server>>, StoreError> {
        if layout != Layout::Cluster {
            return Ok(vec![Arc::clone(&self.seed)]);
        }
        let slots = timeouts::reply(self.address(), async {
            let connection = self.connection(&self.entry(), None).await?;
            connection.session.send(cmd("CLUSTER").arg("SLOTS"), None).await
        });
        let slots = slots.await?;
        if let Some(line) = error_in(&slots) {
            return Err(server_error(self.address(), &line));
        }

        let mut topology = locked(&self.topology);
        let nodes =
            endpoints(&slots, 1).map(|(host, port)| self.node_at(&mut topology, host, port));
        let by_address: BTreeMap<_, _> = nodes.map(|it| (it.address().to_string(), it)).collect();
        Ok(by_address.into_values().collect())
    }

    fn entry(&self) -> Arc<Server> {
        Arc::clone(&locked(&self.topology).entry)
    }

    /// Connects to `node`. If that fails, the next request asks another node for its slots.
    async fn connection(
        &self,
        node: &Arc<Server>,
        time_left: Option<Duration>,
    ) -> Result<Arc<Connection>, StoreError> {
        let connection = node.get(time_left).await;
        if connection.is_err() {
            locked(&self.topology).lose(node, &self.seed);
        }
        let connection = connection?;

        if self.in_cluster.load(Ordering::Relaxed)
            && Arc::ptr_eq(node, &self.entry())
            && connection.take_new()
        {
            Box::pin(self.discover(&connection, time_left)).await.map_err(before_request)?;
        }
        Ok(connection)
    }

    /// Updates the known nodes from `CLUSTER SLOTS`, and returns them, or none if it lists none.
    async fn discover(
        &self,
        connection: &Connection,
        time_left: Option<Duration>,
    ) -> Result<Vec<Arc<Server>>, StoreError> {
        let slots = connection.session.send(cmd("CLUSTER").arg("SLOTS"), time_left).await?;
        let mut topology = locked(&self.topology);
        let listed: Vec<_> = endpoints(&slots, usize::MAX)
            .map(|(host, port)| self.node_at(&mut topology, host, port))
            .collect();
        if listed.is_empty() {
            // Keep the nodes that redirects have revealed.
            return Ok(listed);
        }

        let is_listed = |node: &Arc<Server>| listed.iter().any(|other| Arc::ptr_eq(other, node));
        topology.by_address.retain(|_, node| Arc::ptr_eq(node, &self.seed) || is_listed(node));
        Ok(topology.by_address.values().map(Arc::clone).collect())
    }

    fn node_for(&self, command: &Cmd) -> Arc<Server> {
        let topology = locked(&self.topology);
        // The first key follows the command's name, the script and the number of keys.
        let key = if topology.by_slot.is_empty() { None } else { args(command).nth(3) };
        Arc::clone(key.and_then(|key| topology.by_slot.get(&slot(key))).unwrap_or(&topology.entry))
    }

    /// Returns the node that the error `line` redirects to, and whether only for this command.
    fn redirect(&self, line: &str) -> Option<(Arc<Server>, bool)> {
        let Moved { slot, host, port, once, .. } = Moved::read(line.as_bytes())?;
        let mut topology = locked(&self.topology);
        let node = self.node_at(&mut topology, host, port);
        if !once {
            topology.by_slot.insert(slot, Arc::clone(&node));
        }
        Some((node, once))
    }

    fn node_at(&self, topology: &mut Topology, host: Option<&str>, port: u16) -> Arc<Server> {
        let address = self.address().at(host, port);
        let node = topology.by_address.entry(address.to_string());
        let new = || Arc::new(Server::new(self.seed.connector().sibling(address)));
        Arc::clone(node.or_insert_with(new))
    }
}

impl Route for Nodes {
    fn address(&self) -> &Address {
        self.seed.address()
    }

    /// A redirect says that the command was not executed, so it may be sent again.
    async fn send(&self, command: &Cmd, limits: Limits) -> Result<Received, StoreError> {
        let time_left = limits.time_left;
        let mut node = self.node_for(command);
        let mut asking = false;
        let mut redirects = 0;
        loop {
            let connection = self.connection(&node, time_left).await?;
            connection.admit(limits).await?;
            let reply = connection.run(Request { command, asking, time_left }).await?;
            let Some(line) = error_in(&reply) else { return Ok(Received { reply, connection }) };
            if line.starts_with("CLUSTERDOWN") {
                // Perhaps only for this node, which is cut off or was removed.
                locked(&self.topology).avoid(&node);
            }
            match self.redirect(&line) {
                Some(target) if redirects < MAX_REDIRECTS => (node, asking) = target,
                Some(_) | None => return Ok(Received { reply, connection }),
            }
            redirects += 1;
        }
    }
}

impl Topology {
    /// Forgets an unreachable node. After any other entry, the seed is tried again, because its
    /// name may lead to another host by now.
    fn lose(&mut self, node: &Arc<Server>, seed: &Arc<Server>) {
        let was_entry = Arc::ptr_eq(&self.entry, node);
        self.avoid(node);
        // A connection that is still being opened will serve a later request.
        if Arc::ptr_eq(node, seed) || node.is_connecting() {
            return;
        }
        if was_entry {
            self.entry = Arc::clone(seed);
        }
        self.by_address.retain(|_, other| !Arc::ptr_eq(other, node));
    }

    /// Sends the requests for the slots of `node` to the entry. If it is the entry, the next node
    /// in rotation replaces it, since several may be down.
    fn avoid(&mut self, node: &Arc<Server>) {
        self.by_slot.retain(|_, other| !Arc::ptr_eq(other, node));
        if Arc::ptr_eq(&self.entry, node) {
            let after = (Excluded(node.address().to_string()), Unbounded);
            let mut others = self.by_address.range::<String, _>(after).chain(&self.by_address);
            if let Some((_, next)) = others.find(|(_, other)| !other.is_connecting()) {
                self.entry = Arc::clone(next);
            }
        }
    }
}

/// Returns up to `limit` nodes of each range in a reply to `CLUSTER SLOTS`, the primary first.
/// `None` is the host that replied.
fn endpoints(slots: &Value, limit: usize) -> impl Iterator<Item = (Option<&str>, u16)> {
    let ranges = slots.as_sequence().unwrap_or_default().iter();
    let nodes = ranges
        .flat_map(move |range| range.as_sequence().unwrap_or_default().iter().skip(2).take(limit));
    nodes.filter_map(|node| match node.as_sequence()? {
        [host, Value::Int(port), ..] => {
            Some((text(host).filter(|host| !matches!(*host, "" | "?")), u16::try_from(*port).ok()?))
        }
        _ => None,
    })
}

impl fmt::Debug for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(locked(&self.topology).by_address.keys()).finish()
    }
}
