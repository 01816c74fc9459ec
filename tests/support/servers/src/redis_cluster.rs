//! A Redis cluster.

use anyhow::Result;

use crate::{
    Server,
    redis::{cli, follows, start_with},
    until::until,
};

/// The number of hash slots in a cluster.
const SLOTS: usize = 16_384;

/// Starts a cluster of `nodes` primaries with the arguments `args`. Each owns an equal range of the
/// slots, in order.
///
/// # Errors
///
/// A node does not start, or the cluster does not become healthy.
pub fn start(nodes: usize, args: &[&str]) -> Result<Vec<Server>> {
    let nodes: Vec<Server> = (0..nodes).map(|_| start_node(args)).collect::<Result<_>>()?;
    for (index, node) in nodes.iter().enumerate() {
        let first = SLOTS * index / nodes.len();
        let last = SLOTS * (index + 1) / nodes.len() - 1;
        cli(node, &["CLUSTER", "ADDSLOTSRANGE", &first.to_string(), &last.to_string()])?;
        // Nodes that all start at epoch 0 take a long time to agree.
        cli(node, &["CLUSTER", "SET-CONFIG-EPOCH", &(index + 1).to_string()])?;
    }

    for node in nodes.iter().skip(1) {
        meet(node, &nodes[0])?;
    }
    nodes.iter().try_for_each(wait_until_healthy)?;
    Ok(nodes)
}

/// Adds a replica of `primary` to the cluster, and waits until it has the primary's data.
///
/// # Errors
///
/// The replica does not start, or does not synchronise.
pub fn start_replica(primary: &Server) -> Result<Server> {
    start_replica_with(primary, &[])
}

/// Like [`start_replica`], with these arguments.
///
/// # Errors
///
/// The replica does not start, or does not synchronise.
pub fn start_replica_with(primary: &Server, args: &[&str]) -> Result<Server> {
    let replica = start_node(args)?;
    meet(&replica, primary)?;
    let primary = cli(primary, &["CLUSTER", "MYID"])?;
    // This fails until the replica has learned of the primary.
    until("the replica knows its primary", || {
        Ok(cli(&replica, &["CLUSTER", "REPLICATE", &primary]).is_ok())
    })?;
    until("the replica has the data", || follows(&replica))?;
    wait_until_healthy(&replica)?;
    Ok(replica)
}

/// Moves a slot and its keys to another node, as `redis-cli` does.
///
/// # Errors
///
/// A node is unreachable.
pub fn move_slot(nodes: &[Server], from: &Server, to: &Server, slot: u16) -> Result<()> {
    begin_move(from, to, slot)?;
    let keys = cli(from, &["CLUSTER", "GETKEYSINSLOT", &slot.to_string(), "1000"])?;
    for key in keys.lines().filter(|key| !key.is_empty()) {
        let port = to.port().to_string();
        cli(from, &["MIGRATE", "127.0.0.1", &port, key, "0", "5000"])?;
    }
    let new_owner = cli(to, &["CLUSTER", "MYID"])?;
    for node in [to, from].into_iter().chain(nodes) {
        cli(node, &["CLUSTER", "SETSLOT", &slot.to_string(), "NODE", &new_owner])?;
    }
    Ok(())
}

/// Begins to move a slot. The old owner then redirects requests for keys that it lacks (`ASK`).
///
/// # Errors
///
/// A node is unreachable.
pub fn begin_move(from: &Server, to: &Server, slot: u16) -> Result<()> {
    let from_id = cli(from, &["CLUSTER", "MYID"])?;
    let to_id = cli(to, &["CLUSTER", "MYID"])?;
    let slot = slot.to_string();
    cli(to, &["CLUSTER", "SETSLOT", &slot, "IMPORTING", &from_id])?;
    cli(from, &["CLUSTER", "SETSLOT", &slot, "MIGRATING", &to_id])?;
    Ok(())
}

fn start_node(args: &[&str]) -> Result<Server> {
    let cluster = ["--cluster-enabled", "yes", "--cluster-node-timeout", "2000"];
    start_with(Some("--cluster-port"), &[&cluster, args].concat())
}

fn meet(node: &Server, other: &Server) -> Result<()> {
    let port = other.port().to_string();
    let bus = other.peer_port().to_string();
    cli(node, &["CLUSTER", "MEET", "127.0.0.1", &port, &bus])?;
    Ok(())
}

fn wait_until_healthy(node: &Server) -> Result<()> {
    until("the nodes of the cluster agree", || {
        Ok(cli(node, &["CLUSTER", "INFO"])?.contains("cluster_state:ok"))
    })
}
