use std::{env, path::Path, process::Command};

use anyhow::{Context as _, Result, bail, ensure};
use tempfile::TempDir;
use tenure_dialects::{mysql::UserLock, sql::Key};
use tenure_servers::{Server, etcd, mariadb, postgres, redis, url, zookeeper};

use crate::{
    attempt::Attempt,
    scenarios::{Client, Meeting},
};

/// Somebody else's lock, and where Tenure meets it.
pub(crate) struct Opponent {
    pub(crate) name: &'static str,
    /// Whether its lock ends by itself though its holder lives.
    pub(crate) expires: bool,
    /// Whether its lock ends soon after its process was killed.
    pub(crate) dies: bool,
    /// Whether it is a leader, and so is Tenure.
    pub(crate) leads: bool,
    pub(crate) readers: Readers,
    /// Starts the servers.
    pub(crate) start: fn() -> Result<Ground>,
    /// Its program; place, lock, seconds, patience and mode follow.
    program: fn() -> Result<Command>,
    /// What it calls the lock that Tenure knows by this name.
    lock: fn(&str) -> String,
}

/// How an opponent relates to Tenure's readers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Readers {
    /// Tenure has none there.
    None,
    /// It has only an exclusive lock.
    Excludes,
    /// It has readers too. Tenure's join them, but they wait for Tenure's.
    Waits,
    /// Its readers and Tenure's join each other.
    Shares,
}

pub(crate) const OPPONENTS: &[Opponent] = &[
    Opponent {
        name: "redis_py",
        readers: Readers::Excludes,
        expires: true,
        dies: true,
        leads: false,
        start: || Ground::of("redis", "", vec![redis::start(&[])?]),
        program: || python("redis_py.py"),
        lock: str::to_owned,
    },
    Opponent {
        name: "redlock",
        readers: Readers::None,
        expires: true,
        dies: true,
        leads: false,
        start: || {
            let servers = [redis::start(&[])?, redis::start(&[])?, redis::start(&[])?];
            Ground::of("redlock", "", servers.into())
        },
        program: || Ok(with(Command::new("node"), "redlock.js")),
        lock: str::to_owned,
    },
    Opponent {
        name: "etcdctl",
        readers: Readers::Excludes,
        expires: false,
        dies: true,
        leads: false,
        start: || Ground::of("etcd", "", vec![etcd::start(&[])?]),
        program: || Ok(with(Command::new("sh"), "etcdctl.sh")),
        lock: str::to_owned,
    },
    Opponent {
        name: "etcdctl_elect",
        readers: Readers::None,
        expires: false,
        // Its lease is one of a minute, whatever it is told.
        dies: false,
        leads: true,
        start: || Ground::of("etcd", "", vec![etcd::start(&[])?]),
        program: || python("etcdctl_elect.py"),
        lock: str::to_owned,
    },
    Opponent {
        name: "kazoo",
        readers: Readers::Waits,
        expires: false,
        dies: true,
        leads: false,
        start: || Ground::of("zookeeper", "?layout=kazoo", vec![start_zookeeper()?]),
        program: || python("kazoo_lock.py"),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "curator",
        readers: Readers::Excludes,
        expires: false,
        dies: true,
        leads: false,
        start: || Ground::of("zookeeper", "", vec![start_zookeeper()?]),
        program: || Ok(java(&[], "Curator.java")),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "curator_rw",
        readers: Readers::Shares,
        expires: false,
        dies: true,
        leads: false,
        start: || Ground::of("zookeeper", "?layout=curator-rw", vec![start_zookeeper()?]),
        program: || Ok(java(&["-Drw=true"], "Curator.java")),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "curator_latch",
        readers: Readers::None,
        expires: false,
        dies: true,
        leads: true,
        start: || Ground::of("zookeeper", "?layout=latch", vec![start_zookeeper()?]),
        program: || Ok(java(&[], "Latch.java")),
        lock: |name| format!("/{name}"),
    },
    Opponent {
        name: "psycopg",
        readers: Readers::Shares,
        expires: false,
        dies: true,
        leads: false,
        start: || Ground::of("postgres+advisory", "", vec![postgres::start(&[])?])?.init(),
        program: || python("psycopg_advisory.py"),
        lock: |name| Key::of(name.as_bytes()).number().to_string(),
    },
    Opponent {
        name: "pymysql",
        readers: Readers::None,
        expires: false,
        dies: true,
        leads: false,
        start: || Ground::of("mysql+getlock", "", vec![mariadb::start(&[])?])?.init(),
        program: || python("pymysql_get_lock.py"),
        lock: |name| UserLock::of(name.as_bytes()).to_string(),
    },
    Opponent {
        name: "flock",
        readers: Readers::Shares,
        expires: false,
        dies: true,
        leads: false,
        start: || {
            let folder = tempfile::tempdir()?;
            let store = format!("file://{}", folder.path().display());
            Ok(Ground {
                place: folder.path().display().to_string(),
                store,
                folder,
                _servers: Vec::new(),
            })
        },
        program: || Ok(with(Command::new("sh"), "flock.sh")),
        lock: |name| format!("{name}.lock"),
    },
];

/// Debian's packages name the other jars that they need, but for one that logs.
const CURATOR: &str = "/usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar";

/// The exit code of `tenure leader` if nobody leads.
const NOBODY: i32 = 1;

/// Where the two meet.
pub(crate) struct Ground {
    /// The store's URL.
    store: String,
    /// The ports of its servers, or its folder.
    place: String,
    _servers: Vec<Server>,
    /// What `tenure` notes of a store that ends with the test is nothing to whoever runs it.
    folder: TempDir,
}

impl Ground {
    fn of(scheme: &str, options: &str, servers: Vec<Server>) -> Result<Self> {
        let ports: Vec<_> = servers.iter().map(Server::port).collect();
        let place = ports.iter().map(u16::to_string).collect::<Vec<_>>().join(",");
        let store = url(scheme, &ports) + options;
        Ok(Self { store, place, _servers: servers, folder: tempfile::tempdir()? })
    }

    /// Creates the tables.
    fn init(self) -> Result<Self> {
        let done = self.tenure()?.args(["store", "init", &self.store]).status()?;
        ensure!(done.success(), "tenure store init ended with {done}");
        Ok(self)
    }

    fn tenure(&self) -> Result<Command> {
        let mut tenure = variable("TENURE")?;
        tenure.env("XDG_STATE_HOME", self.folder.path());
        Ok(tenure)
    }
}

impl Opponent {
    /// Both, at a lock that no other scenario uses.
    pub(crate) fn meet<'a>(&'a self, ground: &'a Ground, number: usize) -> Meeting<'a> {
        let name = format!("nightly-{number}");
        let lock = (self.lock)(&name);
        Meeting {
            leader: Box::new({
                let name = name.clone();
                move || {
                    let mut leader = ground.tenure()?;
                    let leader =
                        leader.args(["leader", "--store", &ground.store, &name]).output()?;
                    match leader.status.code() {
                        Some(0) => Ok(Some(String::from_utf8(leader.stdout)?)),
                        Some(NOBODY) => Ok(None),
                        _ => bail!("tenure leader ended with {}", leader.status),
                    }
                }
            }),
            us: self.us(ground, name.clone(), false),
            our_reader: self.us(ground, name, true),
            them: self.them(ground, lock.clone(), "write"),
            their_reader: self.them(ground, lock, "read"),
        }
    }

    fn us<'a>(&'a self, ground: &'a Ground, name: String, reads: bool) -> Client<'a> {
        Box::new(move |term, waits| {
            let mut run = ground.tenure()?;
            // A candidate always waits, so a client that must not wait asks for the leader's lock.
            run.arg(if self.leads && waits { "elect" } else { "run" });
            run.args(["--quiet", "--store", &ground.store, "--ttl"]);
            run.arg(format!("{}s", term.as_secs()));
            run.args((!waits).then_some("--no-wait")).args(reads.then_some("--shared"));
            run.args([&name, "--", "sh", "-c", "echo held $TENURE_TOKEN $TENURE_READ_TOKEN; cat"]);
            Attempt::start(run)
        })
    }

    fn them<'a>(&'a self, ground: &'a Ground, lock: String, mode: &'a str) -> Client<'a> {
        Box::new(move |term, waits| {
            let mut program = (self.program)()?;
            program.args([&ground.place, &lock, &term.as_secs().to_string()]);
            program.args([if waits { "wait" } else { "once" }, mode]);
            Attempt::start(program)
        })
    }
}

fn python(program: &str) -> Result<Command> {
    Ok(with(variable("TENURE_PYTHON")?, program))
}

fn java(options: &[&str], program: &str) -> Command {
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", CURATOR]).args(options);
    with(java, program)
}

/// By default the server would cut the scenarios' long TTL to 10 s, which a busy machine can miss.
fn start_zookeeper() -> Result<Server> {
    zookeeper::start(&["maxSessionTimeout=60000"])
}

fn variable(name: &str) -> Result<Command> {
    let program = env::var_os(name);
    Ok(Command::new(program.with_context(|| format!("{name} is not set: `cargo xtask interop`"))?))
}

fn with(mut interpreter: Command, program: &str) -> Command {
    interpreter.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("opponents").join(program));
    interpreter
}
