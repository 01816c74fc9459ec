//! Runs a workload with another library, in its own language.

use std::process::{Command, Stdio};

use anyhow::{Result, bail, ensure};

use crate::{
    grants::Grant,
    workload::{LIMIT, WRITE_EVERY, Workload},
};

/// Another project's library, and its program in `bench/peers`.
pub(crate) struct Peer {
    pub(crate) name: &'static str,
    interpreter: &'static str,
    options: &'static [&'static str],
    program: &'static str,
}

pub(crate) const NPM: Peer =
    Peer { name: "npm redis-semaphore", interpreter: "node", options: &[], program: "sharing.cjs" };

pub(crate) const CURATOR: Peer = Peer {
    name: "Curator",
    interpreter: "java",
    options: &["-cp", "/usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar"],
    program: "Sharing.java",
};

impl Peer {
    /// Runs a workload whose clients are all alike. The program prints one line for each grant.
    pub(crate) fn run(&self, port: u16, workload: &Workload) -> Result<Vec<Grant>> {
        let [clients] = workload.clients[..] else { bail!("a peer runs one kind of client") };
        let limit = if clients.kind.has_limit() { LIMIT } else { 0 };
        let numbers = [port.into(), clients.count, limit as usize, WRITE_EVERY];

        // The run lasts twice the measured time, because its first half is the warm-up.
        let times = [clients.hold, clients.pause, 2 * workload.duration];
        let output = Command::new(self.interpreter)
            .args(self.options)
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/peers/").to_owned() + self.program)
            .args(numbers.map(|number| number.to_string()))
            .args(times.map(|time| time.as_millis().to_string()))
            .stderr(Stdio::inherit())
            .output()?;
        ensure!(output.status.success(), "{}: {}", self.name, output.status);
        str::from_utf8(&output.stdout)?.lines().map(parse_grant).collect()
    }
}

fn parse_grant(line: &str) -> Result<Grant> {
    let [client, writes, requested, granted, ended] = line.split(' ').collect::<Vec<_>>()[..]
    else {
        bail!("cannot parse the grant {line:?}")
    };
    Ok(Grant {
        client: client.parse()?,
        writes: writes.parse()?,
        requested: requested.parse()?,
        granted: granted.parse()?,
        ended: ended.parse()?,
    })
}
