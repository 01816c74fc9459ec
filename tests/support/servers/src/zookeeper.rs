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

/// A single ZooKeeper, with these lines of configuration besides (`key=value`).
///
/// # Errors
///
/// It does not start.
pub fn start(lines: &[&str]) -> Result<Server> {
    ZooKeeper::with(lines).start()
}

/// Three that keep a majority, with these lines of configuration besides. All of them serve.
///
/// # Errors
///
/// They do not start, or do not find each other.
pub fn ensemble(lines: &[&str]) -> Result<[Server; 3]> {
    ZooKeeper::with(lines).start_three()
}

/// Waits until it is the leader or a follower of its ensemble.
///
/// # Errors
///
/// It does not find the others.
pub fn wait_for_quorum(server: &Server) -> Result<()> {
    until("the servers have found each other", || Ok(mode(server).is_some()))
}

/// Whether it leads, of several.
#[must_use]
pub fn leads(server: &Server) -> bool {
    mode(server).as_deref() == Some("leader")
}

/// Returns the version that the server reports.
///
/// # Errors
///
/// It does not answer.
pub fn version(server: &Server) -> Result<String> {
    let mut version = None;
    until("ZooKeeper reports its version", || {
        version = reported(server, "Zookeeper version: ");
        Ok(version.is_some())
    })?;
    Ok(version.unwrap_or_default())
}

/// A ZooKeeper to be.
#[derive(Clone, Debug)]
#[must_use = "it runs from `start` on"]
pub struct ZooKeeper {
    lines: Vec<String>,
    options: Vec<String>,
    files: Vec<(String, String)>,
    is_secure: bool,
}

impl ZooKeeper {
    /// One with these lines of configuration besides.
    pub fn with(lines: &[&str]) -> Self {
        let lines = lines.iter().map(|&line| line.to_owned()).collect();
        Self { lines, options: Vec::new(), files: Vec::new(), is_secure: false }
    }

    /// With an option for its Java.
    pub fn option(mut self, option: &str) -> Self {
        self.options.push(option.to_owned());
        self
    }

    /// With a file in its folder, where it runs.
    pub fn file(mut self, name: &str, content: &str) -> Self {
        self.files.push((name.to_owned(), content.to_owned()));
        self
    }

    /// It speaks TLS.
    pub fn secure(mut self) -> Self {
        self.is_secure = true;
        self
    }

    /// Starts it.
    ///
    /// # Errors
    ///
    /// It does not start.
    pub fn start(self) -> Result<Server> {
        Server::start(self)
    }

    /// Starts an ensemble of three like it.
    ///
    /// # Errors
    ///
    /// They do not start, or do not find each other.
    pub fn start_three(mut self) -> Result<[Server; 3]> {
        let [a, b, c, d, e, f] = free_ports()?;
        // The last value of a setting counts.
        self.lines.splice(..0, ["initLimit=20", "syncLimit=5"].map(String::from));
        let others = [(1, a, b), (2, c, d), (3, e, f)]
            .map(|(id, quorum, election)| format!("server.{id}=127.0.0.1:{quorum}:{election}"));
        self.lines.extend(others);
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
        // The last line of a key counts.
        text.push_str("4lw.commands.whitelist=*\nmaxClientCnxns=0\ntickTime=500\n");
        self.lines.iter().for_each(|line| {
            text.push_str(line);
            text.push('\n');
        });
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

    fn serves(&self, place: &Place, _: &str) -> bool {
        let port = if self.is_secure { place.peer_port } else { place.port };
        // `ruok` is answered as soon as the port is open, before clients are accepted. A member of
        // an ensemble gets no further until the others have started.
        if self.lines.iter().any(|line| line.starts_with("server.")) {
            ask(port, b"ruok").is_ok_and(|answer| answer == "imok")
        } else {
            ask(port, b"srvr").is_ok_and(|answer| answer.contains("Mode: "))
        }
    }
}

/// In the server's folder.
const CONFIGURATION: &str = "zoo.cfg";

/// What it is to the others; `None` while it is nothing.
fn mode(server: &Server) -> Option<String> {
    reported(server, "Mode: ")
}

fn reported(server: &Server, label: &str) -> Option<String> {
    let answer = ask(server.port(), b"srvr").ok()?;
    Some(answer.lines().find_map(|line| line.strip_prefix(label))?.to_owned())
}

/// A server that has only begun to listen may never answer.
fn ask(port: u16, question: &[u8]) -> io::Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(1)))?;
    stream.write_all(question)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}
