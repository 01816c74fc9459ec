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

/// Starts a single `etcd` with these additional flags. It serves TLS if they include `--cert-file`.
///
/// # Errors
///
/// The server does not start.
pub fn start(flags: &[&str]) -> Result<Server> {
    Server::start(Etcd { flags: owned(flags), role: Role::Alone })
}

/// Starts a cluster of three with these additional flags.
///
/// # Errors
///
/// The server does not start.
pub fn start_three(flags: &[&str]) -> Result<[Server; 3]> {
    let peer_ports = free_ports()?;
    // Start them in parallel, because none is ready until a majority is running.
    let starting = [0, 1, 2].map(|number| {
        let etcd = Etcd { flags: owned(flags), role: Role::OfThree { number, peer_ports } };
        thread::spawn(|| Server::start(etcd))
    });
    let [one, two, three] = starting.map(|start| start.join().map_err(|_| anyhow!("panicked"))?);
    Ok([one?, two?, three?])
}

/// Starts a single `etcd` that is restored from `snapshot`.
///
/// # Errors
///
/// The server does not start.
pub fn start_from(snapshot: &Path) -> Result<Server> {
    Server::start(Etcd { flags: Vec::new(), role: Role::Restored { from: snapshot.into() } })
}

/// Starts a learner, and adds it to the cluster whose only member is `of`.
///
/// # Errors
///
/// The server does not start.
pub fn start_learner(of: &Server) -> Result<Server> {
    let members = output(etcdctl(of.port()).args(["member", "list"]))?;
    // The columns are ID, status, name and peer URL.
    let voter = members.split(", ").nth(3).context("no member")?.to_owned();
    let role = Role::Learner { of_port: of.port(), voter };
    Server::start(Etcd { flags: owned(&["--initial-cluster-state=existing"]), role })
}

/// Starts `etcd grpc-proxy` in front of the server on this port.
///
/// # Errors
///
/// The server does not start.
pub fn start_proxy(etcd_port: u16) -> Result<Server> {
    Server::start(GrpcProxy { etcd_port })
}

/// Returns an `etcdctl` command for the server on this port.
#[must_use]
pub fn etcdctl(port: u16) -> Command {
    let mut etcdctl = Command::new("etcdctl");
    etcdctl.env("ETCDCTL_API", "3").arg(format!("--endpoints=127.0.0.1:{port}"));
    etcdctl
}

struct Etcd {
    flags: Vec<String>,
    role: Role,
}

/// How a server joins its cluster.
enum Role {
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
        /// The peer URL of the voting member.
        voter: String,
    },
}

impl Recipe for Etcd {
    const NAME: &'static str = "etcd";

    fn prepare(&self, place: &Place) -> Result<()> {
        let name = self.name();
        let peer = self.peer(place);
        match &self.role {
            Role::Alone | Role::OfThree { .. } => {}
            Role::Restored { from } => {
                let mut restore = etcdctl(place.port);
                restore.args(["snapshot", "restore", "--name", &name]).arg(from);
                restore.arg("--data-dir").arg(place.folder.join("data"));
                restore.args(["--initial-advertise-peer-urls", &peer]);
                restore.args(["--initial-cluster", &self.cluster(place)]);
                output(&mut restore)?;
            }
            Role::Learner { of_port, .. } => {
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

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("serving client traffic") || log.contains("serving insecure client")
    }
}

impl Etcd {
    fn name(&self) -> String {
        match &self.role {
            Role::Alone | Role::Restored { .. } => member_name(0),
            Role::OfThree { number, .. } => member_name(*number),
            Role::Learner { .. } => "learner".to_owned(),
        }
    }

    /// Returns the URL at which other members reach this one.
    fn peer(&self, place: &Place) -> String {
        match &self.role {
            Role::OfThree { number, peer_ports } => local_url(peer_ports[*number]),
            Role::Alone | Role::Restored { .. } | Role::Learner { .. } => {
                local_url(place.peer_port)
            }
        }
    }

    /// Returns the value of `--initial-cluster`.
    fn cluster(&self, place: &Place) -> String {
        let own = format!("{}={}", self.name(), self.peer(place));
        match &self.role {
            Role::Alone | Role::Restored { .. } => own,
            Role::OfThree { peer_ports, .. } => {
                let peers = peer_ports.iter().enumerate();
                let peers =
                    peers.map(|(n, &port)| format!("{}={}", member_name(n), local_url(port)));
                peers.collect::<Vec<_>>().join(",")
            }
            Role::Learner { voter, .. } => format!("{}={voter},{own}", member_name(0)),
        }
    }
}

struct GrpcProxy {
    etcd_port: u16,
}

impl Recipe for GrpcProxy {
    const NAME: &'static str = "etcd grpc-proxy";

    fn command(&self, place: &Place) -> Command {
        let mut proxy = program();
        let address = format!("127.0.0.1:{}", place.port);
        proxy.args(["grpc-proxy", "start", &format!("--endpoints=127.0.0.1:{}", self.etcd_port)]);
        proxy.args(["--listen-addr", &address, "--advertise-client-url", &address]);
        proxy.current_dir(&place.folder);
        proxy
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("started gRPC proxy")
    }
}

fn program() -> Command {
    Command::new(chosen::folder(chosen::ETCD).unwrap_or_default().join("etcd"))
}

fn member_name(number: usize) -> String {
    format!("m{number}")
}

fn local_url(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

fn owned(flags: &[&str]) -> Vec<String> {
    flags.iter().map(|&flag| flag.to_owned()).collect()
}
