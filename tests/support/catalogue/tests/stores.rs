//! The behaviour suite on every store of the catalogue that this build has a client for.
//!
//! `TENURE_TEST_STORE` selects one configuration, and `TENURE_TEST_FEATURE` all of one store.

use std::{convert::Infallible, env, future::ready, process::ExitCode, time::Duration};

use anyhow::{Result, ensure};
use tenure::{Fencing, Tenancy, memory::MemoryStore};
use tenure_behaviour::{Subject, Traits, case_names};
use tenure_catalogue::{Entry, KVROCKS_STORES, STORES};
use tenure_servers::chosen;

/// How many cases each configuration has. A wrong trait would otherwise skip cases unnoticed.
const CASE_COUNTS: &str = include_str!("case_counts.txt");

/// The URL of a real SQL Server database, which is then tested instead of the stand-in.
const SQL_SERVER: &str = "TENURE_SQLSERVER_URL";

/// The URL of a running Redis with a password, for a system on which the tests cannot start one.
const REDIS: &str = "TENURE_TEST_REDIS_URL";

fn main() -> Result<ExitCode> {
    #[cfg(feature = "sqlserver")]
    if tenure_mock_sqlserver::served() {
        return Ok(ExitCode::SUCCESS);
    }

    let mut subjects = Vec::new();
    if is_selected("memory", "memory") {
        subjects.push(counted("memory", memory())?);
    }
    let entries = if env::var_os(chosen::KVROCKS).is_some() { KVROCKS_STORES } else { STORES };
    for entry in entries.iter().filter(|entry| entry.enabled) {
        if is_selected(entry.name, entry.feature) {
            let subject = counted(entry.name, subject(entry))?;
            subjects.push(match (env::var(SQL_SERVER), env::var(REDIS)) {
                (Ok(url), _) if entry.feature == "sqlserver" => {
                    on_real_server(subject, entry, &url)
                }
                (_, Ok(url)) if entry.name == "redis" => on_real_server(subject, entry, &url),
                _ => subject,
            });
        }
    }

    let names: Vec<_> = entries.iter().map(|entry| entry.name).collect();
    ensure!(!subjects.is_empty(), "no such store; the stores are memory, {}", names.join(", "));
    Ok(tenure_behaviour::run(&subjects))
}

/// Returns whether the environment selects this configuration.
fn is_selected(name: &str, feature: &str) -> bool {
    let allows = |variable, value| env::var(variable).ok().is_none_or(|only| only == value);
    allows("TENURE_TEST_STORE", name) && allows("TENURE_TEST_FEATURE", feature)
}

fn memory() -> Subject {
    let store = MemoryStore::new();
    let subject = Subject::new("memory", move |_| ready(Ok::<_, Infallible>(store.clone())));
    subject.tickets(true).traits(Traits {
        term: Duration::from_secs(12),
        elections: true,
        crowded: true,
        fenced: true,
        readers: true,
        read_fences: true,
        holder_info: true,
        list: true,
        break_lock: true,
        ..Traits::BASIC
    })
}

/// Returns the test subject for `entry`, which starts its own servers.
fn subject(entry: &'static Entry) -> Subject {
    let subject = Subject::new(entry.name, |url| async move { tenure::connect(&url).await });
    let tickets = ["redis", "postgres", "mysql", "sqlserver", "sqlite"].contains(&entry.feature)
        && entry.traits.tenancy == Tenancy::Term
        && entry.traits.whole;
    let mut traits = entry.traits;
    // A crash of a current release takes no revisions back.
    if entry.feature == "etcd" && env::var_os(chosen::ETCD).is_some_and(|it| !it.is_empty()) {
        traits.fencing = Fencing::Durable;
    }

    subject.tickets(tickets).traits(traits).rig(move || {
        let deployment = entry.start()?;
        init(&deployment.url())?;
        anyhow::Ok(deployment)
    })
}

/// Points `subject` at an external server, which the tests neither kill nor prune.
fn on_real_server(subject: Subject, entry: &Entry, url: &str) -> Subject {
    let url = url.replacen("sqlserver", &entry.name.replace('-', "+"), 1);
    let traits = Traits { served: false, prunes: false, ..entry.traits };
    subject.traits(traits).rig(move || init(&url).map(|()| RealServer(url.clone())))
}

/// The URL of a server on 127.0.0.1.
struct RealServer(String);

impl tenure_behaviour::Rig for RealServer {
    fn ports(&self) -> Vec<u16> {
        let port = self.0.split("@127.0.0.1:").nth(1).and_then(|rest| rest.split('/').next());
        port.and_then(|port| port.parse().ok()).into_iter().collect()
    }

    fn address(&self, ports: &[u16]) -> String {
        self.ports().iter().zip(ports).fold(self.0.clone(), |url, (own, port)| {
            url.replace(&format!("@127.0.0.1:{own}/"), &format!("@127.0.0.1:{port}/"))
        })
    }
}

fn init(url: &str) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(tenure::init(url))?)
}

/// Checks that `subject` has the expected number of cases.
fn counted(name: &str, subject: Subject) -> Result<Subject> {
    let line = format!("{name} {}", case_names(&subject).len());
    ensure!(
        CASE_COUNTS.lines().any(|expected| expected == line),
        "the number of cases has changed: if that is intended, write `{line}` into case_counts.txt"
    );
    Ok(subject)
}
