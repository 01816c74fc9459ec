//! etcd.

use std::{
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use anyhow::{Context as _, Result, anyhow};

use crate::{
    Place, Server, chosen,
    output::output,
    server::{Recipe, free_ports},
};

/// A cluster of one `etcd`, with these flags besides. With `--cert-file` among them it speaks TLS.
///
/// # Errors
///
/// It does not start.
pub fn start(flags: &[&str]) -> Result<Server> {
    Server::start(Etcd { flags: owned(flags), part: Part::Alone })
}

/// A cluster of three, with these flags besides.
///
/// # Errors
///
/// It does not start.
pub fn start_three(flags: &[&str]) -> Result<[Server; 3]> {
    let peer_ports = free_ports()?;
    // None serves before most of them do.
    let starting = [0, 1, 2].map(|number| {
        let etcd = Etcd { flags: owned(flags), part: Part::OfThree { number, peer_ports } };
        thread::spawn(|| Server::start(etcd))
    });
    let [one, two, three] = starting.map(|start| start.join().map_err(|_| anyhow!("panicked"))?);
    Ok([one?, two?, three?])
}

/// A cluster of one, restored from this snapshot.
///
/// # Errors
///
/// It does not start.
pub fn start_from(snapshot: &Path) -> Result<Server> {
    Server::start(Etcd { flags: Vec::new(), part: Part::Restored { from: snapshot.into() } })
}

/// A learner, added to the cluster of this server alone.
///
/// # Errors
///
/// It does not start.
pub fn start_learner(of: &Server) -> Result<Server> {
    let members = output(etcdctl(of.port()).args(["member", "list"]))?;
    let voter = members.split(", ").nth(3).context("no member")?.to_owned();
    let part = Part::Learner { of_port: of.port(), voter };
    Server::start(Etcd { flags: owned(&["--initial-cluster-state=existing"]), part })
}

/// Starts `etcd grpc-proxy` in front of the server on this port.
///
/// # Errors
///
/// It does not start.
pub fn start_proxy(etcd_port: u16) -> Result<Server> {
    Server::start(GrpcProxy { etcd_port })
}

/// `etcdctl`, set up for the server on this port.
#[must_use]
pub fn etcdctl(port: u16) -> Command {
    let mut etcdctl = Command::new("etcdctl");
    etcdctl.env("ETCDCTL_API", "3").arg(format!("--endpoints=127.0.0.1:{port}"));
    etcdctl
}

struct Etcd {
    flags: Vec<String>,
    part: Part,
}

/// The part that it plays in its cluster.
enum Part {
    Alone,
    OfThree {
        number: usize,
        peer_ports: [u16; 3],
    },
    Restored {
        from: PathBuf,
    },
    Learner {
        of_port: u16,
        /// Where the voting member talks to others.
        voter: String,
    },
}

impl Recipe for Etcd {
    const NAME: &'static str = "etcd";

    fn prepare(&self, place: &Place) -> Result<()> {
        let (name, peer) = (self.name(), self.peer(place));
        match &self.part {
            Part::Alone | Part::OfThree { .. } => {}
            Part::Restored { from } => {
                let mut restore = etcdctl(place.port);
                restore.args(["snapshot", "restore", "--name", &name]).arg(from);
                restore.arg("--data-dir").arg(place.folder.join("data"));
                restore.args(["--initial-advertise-peer-urls", &peer]);
                restore.args(["--initial-cluster", &self.cluster(place)]);
                output(&mut restore)?;
            }
            Part::Learner { of_port, .. } => {
                let urls = format!("--peer-urls={peer}");
                output(etcdctl(*of_port).args(["member", "add", &name, "--learner", &urls]))?;
            }
        }
        Ok(())
    }

    fn command(&self, place: &Place) -> Command {
        let tls = self.flags.iter().any(|flag| flag.starts_with("--cert-file"));
        let client = format!("{}://127.0.0.1:{}", if tls { "https" } else { "http" }, place.port);
        let peer = self.peer(place);
        let mut server = program();
        server.args(["--name", &self.name(), "--logger", "zap", "--data-dir"]);
        server.arg(place.folder.join("data"));
        server.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        server.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        server.args(["--initial-cluster", &self.cluster(place)]).args(&self.flags);
        server
    }

    fn serves(&self, _: &Place, said: &str) -> bool {
        said.contains("serving client traffic") || said.contains("serving insecure client")
    }
}

impl Etcd {
    fn name(&self) -> String {
        match &self.part {
            Part::Alone | Part::Restored { .. } => member(0),
            Part::OfThree { number, .. } => member(*number),
            Part::Learner { .. } => "learner".to_owned(),
        }
    }

    /// Where it talks to other members.
    fn peer(&self, place: &Place) -> String {
        match &self.part {
            Part::OfThree { number, peer_ports } => local(peer_ports[*number]),
            Part::Alone | Part::Restored { .. } | Part::Learner { .. } => local(place.peer_port),
        }
    }

    fn cluster(&self, place: &Place) -> String {
        let own = format!("{}={}", self.name(), self.peer(place));
        match &self.part {
            Part::Alone | Part::Restored { .. } => own,
            Part::OfThree { peer_ports, .. } => {
                let peers = peer_ports.iter().enumerate();
                let peers = peers.map(|(n, &port)| format!("{}={}", member(n), local(port)));
                peers.collect::<Vec<_>>().join(",")
            }
            Part::Learner { voter, .. } => format!("{}={voter},{own}", member(0)),
        }
    }
}

struct GrpcProxy {
    etcd_port: u16,
}

impl Recipe for GrpcProxy {
    const NAME: &'static str = "etcd grpc-proxy";

    fn command(&self, place: &Place) -> Command {
        let (mut proxy, address) = (program(), format!("127.0.0.1:{}", place.port));
        proxy.args(["grpc-proxy", "start", &format!("--endpoints=127.0.0.1:{}", self.etcd_port)]);
        proxy.args(["--listen-addr", &address, "--advertise-client-url", &address]);
        proxy.current_dir(&place.folder);
        proxy
    }

    fn serves(&self, _: &Place, said: &str) -> bool {
        said.contains("started gRPC proxy")
    }
}

fn program() -> Command {
    Command::new(chosen::folder(chosen::ETCD).unwrap_or_default().join("etcd"))
}

fn member(number: usize) -> String {
    format!("m{number}")
}

fn local(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

fn owned(flags: &[&str]) -> Vec<String> {
    flags.iter().map(|&flag| flag.to_owned()).collect()
}
