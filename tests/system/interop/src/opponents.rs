//! The other projects' locks that Tenure is tested against, and how to run each.

use std::{env, path::Path, process::Command};

use anyhow::{Context as _, Result, bail, ensure};
use tempfile::TempDir;
use tenure_dialects::{mysql::UserLock, sql::Key};
use tenure_servers::{Server, etcd, mariadb, postgres, redis, url, zookeeper};

use crate::{
    client::{Client, IfBusy},
    scenarios::Clients,
};

/// Another project's lock.
pub(crate) struct Opponent {
    pub(crate) name: &'static str,
    /// Whether its lock expires while its holder is running, because it is not renewed.
    pub(crate) expires: bool,
    /// Whether its lock is freed soon after its holder is killed.
    pub(crate) is_freed_on_kill: bool,
    /// Whether it is an election, so that Tenure campaigns too.
    pub(crate) is_election: bool,
    pub(crate) readers: Readers,
    /// Starts the servers.
    pub(crate) start: fn() -> Result<Deployment>,
    /// Returns the command of its client. The caller appends the store's location, the lock's name,
    /// the TTL in seconds, `wait` or `once`, and `read` or `write`.
    program: fn() -> Result<Command>,
    /// Converts Tenure's name of a lock to the opponent's.
    lock: fn(&str) -> String,
}

/// How an opponent works with Tenure's readers, from the least support to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Readers {
    /// Tenure has no readers on this store.
    None,
    /// The opponent has only an exclusive lock.
    Excludes,
    /// The opponent has readers too. Tenure's readers join them, but they wait for Tenure's.
    Waits,
    /// The opponent's readers and Tenure's join each other.
    Shares,
}

pub(crate) const OPPONENTS: &[Opponent] = &[
    Opponent {
        name: "redis_py",
        readers: Readers::Excludes,
        expires: true,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("redis", "", vec![redis::start(&[])?]),
        program: || python("redis_py.py"),
        lock: str::to_owned,
    },
    Opponent {
        name: "redlock",
        readers: Readers::None,
        expires: true,
        is_freed_on_kill: true,
        is_election: false,
        start: || {
            let servers = [redis::start(&[])?, redis::start(&[])?, redis::start(&[])?];
            Deployment::new("redlock", "", servers.into())
        },
        program: || Ok(with_script(Command::new("node"), "redlock.js")),
        lock: str::to_owned,
    },
    Opponent {
        name: "etcdctl",
        readers: Readers::Excludes,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("etcd", "", vec![etcd::start(&[])?]),
        program: || Ok(with_script(Command::new("sh"), "etcdctl.sh")),
        lock: str::to_owned,
    },
    Opponent {
        name: "etcdctl_elect",
        readers: Readers::None,
        expires: false,
        // Its lease always lasts a minute, whatever TTL is requested.
        is_freed_on_kill: false,
        is_election: true,
        start: || Deployment::new("etcd", "", vec![etcd::start(&[])?]),
        program: || python("etcdctl_elect.py"),
        lock: str::to_owned,
    },
    Opponent {
        name: "kazoo",
        readers: Readers::Waits,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("zookeeper", "?layout=kazoo", vec![start_zookeeper()?]),
        program: || python("kazoo_lock.py"),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "curator",
        readers: Readers::Excludes,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("zookeeper", "", vec![start_zookeeper()?]),
        program: || Ok(java(&[], "Curator.java")),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "curator_rw",
        readers: Readers::Shares,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("zookeeper", "?layout=curator-rw", vec![start_zookeeper()?]),
        program: || Ok(java(&["-Drw=true"], "Curator.java")),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "curator_latch",
        readers: Readers::None,
        expires: false,
        is_freed_on_kill: true,
        is_election: true,
        start: || Deployment::new("zookeeper", "?layout=latch", vec![start_zookeeper()?]),
        program: || Ok(java(&[], "Latch.java")),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "psycopg",
        readers: Readers::Shares,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("postgres+advisory", "", vec![postgres::start(&[])?])?.init(),
        program: || python("psycopg_advisory.py"),
        lock: |name| Key::of(name.as_bytes()).number().to_string(),
    },
    Opponent {
        name: "pymysql",
        readers: Readers::None,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || Deployment::new("mysql+getlock", "", vec![mariadb::start(&[])?])?.init(),
        program: || python("pymysql_get_lock.py"),
        lock: |name| UserLock::of(name.as_bytes()).to_string(),
    },
    Opponent {
        name: "flock",
        readers: Readers::Shares,
        expires: false,
        is_freed_on_kill: true,
        is_election: false,
        start: || {
            let folder = tempfile::tempdir()?;
            let store = format!("file://{}", folder.path().display());
            Ok(Deployment {
                location: folder.path().display().to_string(),
                store,
                folder,
                _servers: Vec::new(),
            })
        },
        program: || Ok(with_script(Command::new("sh"), "flock.sh")),
        lock: |name| format!("{name}.lock"),
    },
];

/// Curator's class path. Debian's jars name their dependencies, except for the logging backend.
const CURATOR: &str = "/usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar";

/// The exit code of `tenure leader` if there is no leader.
const NO_LEADER: i32 = 1;

/// A running store that Tenure and an opponent share.
pub(crate) struct Deployment {
    /// The store's URL.
    store: String,
    /// The store's location for the opponent: the ports of its servers, or its folder.
    location: String,
    _servers: Vec<Server>,
    /// Holds `tenure`'s state files, to keep this temporary store out of the user's own.
    folder: TempDir,
}

impl Deployment {
    fn new(scheme: &str, options: &str, servers: Vec<Server>) -> Result<Self> {
        let ports: Vec<_> = servers.iter().map(Server::port).collect();
        let location = ports.iter().map(u16::to_string).collect::<Vec<_>>().join(",");
        let store = url(scheme, &ports) + options;
        Ok(Self { store, location, _servers: servers, folder: tempfile::tempdir()? })
    }

    /// Creates the tables.
    fn init(self) -> Result<Self> {
        let status = self.tenure()?.args(["store", "init", &self.store]).status()?;
        ensure!(status.success(), "tenure store init ended with {status}");
        Ok(self)
    }

    /// Returns the output of `tenure leader`, or `None` if there is no leader.
    fn leader(&self, name: &str) -> Result<Option<String>> {
        let output = self.tenure()?.args(["leader", "--store", &self.store, name]).output()?;
        match output.status.code() {
            Some(0) => Ok(Some(String::from_utf8(output.stdout)?)),
            Some(NO_LEADER) => Ok(None),
            _ => bail!("tenure leader ended with {}", output.status),
        }
    }

    fn tenure(&self) -> Result<Command> {
        let mut tenure = program_from_env("TENURE")?;
        tenure.env("XDG_STATE_HOME", self.folder.path());
        Ok(tenure)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Read,
    Write,
}

impl Opponent {
    /// Returns both sides' clients of a lock that only the scenario `number` uses.
    pub(crate) fn clients<'a>(&'a self, deployment: &'a Deployment, number: usize) -> Clients<'a> {
        let name = format!("nightly-{number}");
        let their_name = (self.lock)(&name);
        Clients {
            ours: self.our_client(deployment, name.clone(), Mode::Write),
            our_reader: self.our_client(deployment, name.clone(), Mode::Read),
            theirs: self.their_client(deployment, their_name.clone(), Mode::Write),
            their_reader: self.their_client(deployment, their_name, Mode::Read),
            leader: Box::new(move || deployment.leader(&name)),
        }
    }

    fn our_client<'a>(
        &'a self,
        deployment: &'a Deployment,
        name: String,
        mode: Mode,
    ) -> Client<'a> {
        Client::new(move |ttl, if_busy| {
            let mut run = deployment.tenure()?;
            // A candidate always waits, so a client that must not wait asks for the leader's lock.
            run.arg(if self.is_election && if_busy == IfBusy::Wait { "elect" } else { "run" });
            run.args(["--quiet", "--store", &deployment.store, "--ttl"]);
            run.arg(format!("{}s", ttl.as_secs()));
            if if_busy == IfBusy::Exit {
                run.arg("--no-wait");
            }
            if mode == Mode::Read {
                run.arg("--shared");
            }
            run.args([&name, "--", "sh", "-c", "echo held $TENURE_TOKEN $TENURE_READ_TOKEN; cat"]);
            Ok(run)
        })
    }

    fn their_client<'a>(
        &'a self,
        deployment: &'a Deployment,
        name: String,
        mode: Mode,
    ) -> Client<'a> {
        Client::new(move |ttl, if_busy| {
            let mut program = (self.program)()?;
            program.args([&deployment.location, &name, &ttl.as_secs().to_string()]);
            program.arg(if if_busy == IfBusy::Wait { "wait" } else { "once" });
            program.arg(if mode == Mode::Read { "read" } else { "write" });
            Ok(program)
        })
    }
}

fn python(program: &str) -> Result<Command> {
    Ok(with_script(program_from_env("TENURE_PYTHON")?, program))
}

fn java(options: &[&str], program: &str) -> Command {
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", CURATOR]).args(options);
    with_script(java, program)
}

/// By default the server would cut the scenarios' long TTL to 10 s, which a busy machine can miss.
fn start_zookeeper() -> Result<Server> {
    zookeeper::start(&["maxSessionTimeout=60000"])
}

/// Returns a command for the program that the environment variable `name` points to.
fn program_from_env(name: &str) -> Result<Command> {
    let program = env::var_os(name);
    Ok(Command::new(program.with_context(|| format!("{name} is not set: `cargo xtask interop`"))?))
}

/// Adds the path of `program`, a file in the folder `opponents`, to the interpreter's arguments.
fn with_script(mut interpreter: Command, program: &str) -> Command {
    interpreter.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("opponents").join(program));
    interpreter
}
