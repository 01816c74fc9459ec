//! A Redis cluster.

use anyhow::Result;

use crate::{
    Server,
    redis::{cli, follows, start_with},
    until::until,
};

/// How many hash slots a cluster has.
const SLOTS: usize = 16_384;

/// A cluster of so many primaries, each with an equal share of the slots, in their order, and with
/// these arguments.
///
/// # Errors
///
/// A node does not start, or they do not agree.
pub fn start(nodes: usize, args: &[&str]) -> Result<Vec<Server>> {
    let nodes: Vec<Server> = (0..nodes).map(|_| start_node(args)).collect::<Result<_>>()?;
    for (index, node) in nodes.iter().enumerate() {
        let first = SLOTS * index / nodes.len();
        let last = SLOTS * (index + 1) / nodes.len() - 1;
        cli(node, &["CLUSTER", "ADDSLOTSRANGE", &first.to_string(), &last.to_string()])?;
        // Nodes that all start at epoch 0 would take their time to agree.
        cli(node, &["CLUSTER", "SET-CONFIG-EPOCH", &(index + 1).to_string()])?;
    }
    for node in nodes.iter().skip(1) {
        meet(node, &nodes[0])?;
    }
    nodes.iter().try_for_each(agrees)?;
    Ok(nodes)
}

/// Lets another server join as the replica of this primary, and returns when it has its data.
///
/// # Errors
///
/// It does not start, or does not follow.
pub fn start_replica(primary: &Server) -> Result<Server> {
    start_replica_with(primary, &[])
}

/// Like [`start_replica`], with these arguments.
///
/// # Errors
///
/// It does not start, or does not follow.
pub fn start_replica_with(primary: &Server, args: &[&str]) -> Result<Server> {
    let replica = start_node(args)?;
    meet(&replica, primary)?;
    let primary = cli(primary, &["CLUSTER", "MYID"])?;
    // It has to have heard of the primary first.
    until("the replica knows its primary", || {
        Ok(cli(&replica, &["CLUSTER", "REPLICATE", &primary]).is_ok())
    })?;
    until("the replica has the data", || follows(&replica))?;
    agrees(&replica)?;
    Ok(replica)
}

/// Moves a slot, keys and all, in the way that `redis-cli` does.
///
/// # Errors
///
/// A node is not there.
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

/// Begins to move a slot: its keys that are not there any more are asked for at the new owner (`ASK`).
///
/// # Errors
///
/// A node is not there.
pub fn begin_move(from: &Server, to: &Server, slot: u16) -> Result<()> {
    let (from_id, to_id) = (cli(from, &["CLUSTER", "MYID"])?, cli(to, &["CLUSTER", "MYID"])?);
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
    let (port, bus) = (other.port().to_string(), other.peer_port().to_string());
    cli(node, &["CLUSTER", "MEET", "127.0.0.1", &port, &bus])?;
    Ok(())
}

fn agrees(node: &Server) -> Result<()> {
    until("the nodes of the cluster agree", || {
        Ok(cli(node, &["CLUSTER", "INFO"])?.contains("cluster_state:ok"))
    })
}
