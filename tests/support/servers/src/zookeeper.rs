//! ZooKeeper.

use std::{
    fs, io,
    io::{Read as _, Write as _},
    net::{Ipv4Addr, TcpStream},
    process::Command,
    time::Duration,
};

use anyhow::Result;

use crate::{
    Place, Server,
    server::{Recipe, free_ports},
    until::until,
};

/// The Debian packages' jars that the server needs.
const JARS: [&str; 14] = [
    "zookeeper",
    "zookeeper-jute",
    "slf4j-api",
    "slf4j-nop",
    "netty-all",
    "netty-handler",
    "netty-common",
    "netty-buffer",
    "netty-transport",
    "netty-codec",
    "netty-resolver",
    "metrics-core",
    "snappy-java",
    "log4j-1.2",
];

/// Starts a standalone ZooKeeper with these additional configuration lines (`key=value`).
///
/// # Errors
///
/// The server does not start.
pub fn start(lines: &[&str]) -> Result<Server> {
    ZooKeeper::with(lines).start()
}

/// Starts an ensemble of three with these additional configuration lines, and waits for all three.
///
/// # Errors
///
/// They do not start, or do not find each other.
pub fn ensemble(lines: &[&str]) -> Result<[Server; 3]> {
    ZooKeeper::with(lines).start_three()
}

/// Waits until `server` is the leader or a follower of its ensemble.
///
/// # Errors
///
/// It does not find the others.
pub fn wait_for_quorum(server: &Server) -> Result<()> {
    until("the servers have found each other", || Ok(mode(server).is_some()))
}

/// Returns whether `server` is the leader of its ensemble.
#[must_use]
pub fn leads(server: &Server) -> bool {
    mode(server).as_deref() == Some("leader")
}

/// Returns the version that the server reports.
///
/// # Errors
///
/// The server does not answer.
pub fn version(server: &Server) -> Result<String> {
    let mut version = None;
    until("ZooKeeper reports its version", || {
        version = reported(server, "Zookeeper version: ");
        Ok(version.is_some())
    })?;
    Ok(version.unwrap_or_default())
}

/// A builder for a ZooKeeper server.
#[derive(Clone, Debug)]
#[must_use = "call `start` to run the server"]
pub struct ZooKeeper {
    lines: Vec<String>,
    options: Vec<String>,
    files: Vec<(String, String)>,
    is_secure: bool,
}

impl ZooKeeper {
    /// Creates a builder with these additional configuration lines.
    pub fn with(lines: &[&str]) -> Self {
        let lines = lines.iter().map(|&line| line.to_owned()).collect();
        Self { lines, options: Vec::new(), files: Vec::new(), is_secure: false }
    }

    /// Adds an option for the JVM.
    pub fn option(mut self, option: &str) -> Self {
        self.options.push(option.to_owned());
        self
    }

    /// Adds a file to the server's folder, which is its working directory.
    pub fn file(mut self, name: &str, content: &str) -> Self {
        self.files.push((name.to_owned(), content.to_owned()));
        self
    }

    /// Serves TLS on the client port, and plain text on the peer port.
    pub fn secure(mut self) -> Self {
        self.is_secure = true;
        self
    }

    /// Starts a standalone server.
    ///
    /// # Errors
    ///
    /// The server does not start.
    pub fn start(self) -> Result<Server> {
        Server::start(self)
    }

    /// Starts an ensemble of three servers with this configuration.
    ///
    /// # Errors
    ///
    /// They do not start, or do not find each other.
    pub fn start_three(mut self) -> Result<[Server; 3]> {
        let [a, b, c, d, e, f] = free_ports()?;
        // These go first, so that the caller's lines override them.
        self.lines.splice(..0, ["initLimit=20", "syncLimit=5"].map(String::from));
        let members = [(1, a, b), (2, c, d), (3, e, f)]
            .map(|(id, quorum, election)| format!("server.{id}=127.0.0.1:{quorum}:{election}"));
        self.lines.extend(members);

        let member = |id: &str| self.clone().file("data/myid", id).start();
        let servers = [member("1")?, member("2")?, member("3")?];
        servers.iter().try_for_each(wait_for_quorum)?;
        Ok(servers)
    }

    fn configuration(&self, place: &Place) -> String {
        let data = place.folder.join("data");
        let (kind, plain) = if self.is_secure {
            ("secureClientPort", Some(place.peer_port))
        } else {
            ("clientPort", None)
        };
        let mut text = format!("dataDir={}\n{kind}={}\n", data.display(), place.port);
        if let Some(plain) = plain {
            text.push_str(&format!("clientPort={plain}\nsecureClientPortAddress=127.0.0.1\n"));
        }
        text.push_str("clientPortAddress=127.0.0.1\nadmin.enableServer=false\n");
        text.push_str("4lw.commands.whitelist=*\nmaxClientCnxns=0\ntickTime=500\n");

        // The caller's lines go last, because the last line for a key wins.
        for line in &self.lines {
            text.push_str(line);
            text.push('\n');
        }
        text
    }
}

impl Recipe for ZooKeeper {
    const NAME: &'static str = "ZooKeeper";

    fn prepare(&self, place: &Place) -> Result<()> {
        fs::create_dir(place.folder.join("data"))?;
        for (name, content) in &self.files {
            fs::write(place.folder.join(name), content)?;
        }
        Ok(fs::write(place.folder.join(CONFIGURATION), self.configuration(place))?)
    }

    fn command(&self, place: &Place) -> Command {
        let jars = JARS.map(|jar| format!("/usr/share/java/{jar}.jar")).join(":");
        let mut server = Command::new("java");
        // The optimising compiler costs a short-lived server more than it gains.
        server.arg("-XX:TieredStopAtLevel=1");
        server.args(["-Xmx256m", "-XX:+UseSerialGC"]).args(&self.options).args(["-cp", &jars]);
        server.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain");
        server.arg(CONFIGURATION).current_dir(&place.folder);
        server
    }

    fn is_ready(&self, place: &Place, _: &str) -> bool {
        let port = if self.is_secure { place.peer_port } else { place.port };
        // `ruok` is answered as soon as the port is open, before clients are accepted. A member of
        // an ensemble gets no further until the others have started.
        if self.lines.iter().any(|line| line.starts_with("server.")) {
            send_command(port, b"ruok").is_ok_and(|answer| answer == "imok")
        } else {
            send_command(port, b"srvr").is_ok_and(|answer| answer.contains("Mode: "))
        }
    }
}

/// The name of the configuration file in the server's folder.
const CONFIGURATION: &str = "zoo.cfg";

/// Returns the server's role, such as `leader` or `follower`, or `None` while it has none.
fn mode(server: &Server) -> Option<String> {
    reported(server, "Mode: ")
}

/// Returns the text after `label` in the server's reply to `srvr`.
fn reported(server: &Server, label: &str) -> Option<String> {
    let answer = send_command(server.port(), b"srvr").ok()?;
    Some(answer.lines().find_map(|line| line.strip_prefix(label))?.to_owned())
}

/// Sends a four-letter command. It times out, since a server that is starting may never answer.
fn send_command(port: u16, command: &[u8]) -> io::Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(1)))?;
    stream.write_all(command)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}
