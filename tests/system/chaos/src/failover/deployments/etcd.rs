//! Three etcd members with authentication.

use std::fs::{self, File};

use anyhow::{Context as _, Result, bail};
use tenure_servers::{Server, etcd, output, until};

use crate::failover::deployment::{
    Deployment, FIRST_PASSWORD, Operation, SECOND_PASSWORD, crash, freeze, hosts,
};

const ROOT: &str = "root:root-secret";

/// The first starts as a follower.
pub(super) struct Members([Server; 3]);

impl Members {
    pub(super) fn start() -> Result<Self> {
        // At the default cost, the logins of the short jobs would keep a processor busy.
        let mut members = Self(etcd::start_three(&["--bcrypt-cost", "4"])?);
        for args in [
            &["user", "add", ROOT][..],
            &["user", "grant-role", "root", "root"],
            &["role", "add", "app"],
            &["role", "grant-permission", "app", "readwrite", "--prefix", ""],
            &["user", "add", &format!("app:{FIRST_PASSWORD}")],
            &["user", "grant-role", "app", "app"],
            &["auth", "enable"],
        ] {
            output(etcd::etcdctl(members.0[0].port()).args(args))?;
        }
        let leader = members.primary()?;
        members.0.swap(leader, 2);
        Ok(members)
    }
}

impl Deployment for Members {
    fn url(&self, options: &str) -> String {
        format!("etcd://app@{}?{options}", hosts(&self.0))
    }

    fn operations(&self) -> &'static [Operation] {
        use Operation::{
            Crash, FrozenFirst, FrozenPrimary, NewPassword, Restart, RollingRestart, Switchover,
        };
        &[FrozenFirst, Switchover, FrozenPrimary, Crash, RollingRestart, Restart, NewPassword]
    }

    fn primary(&self) -> Result<usize> {
        let mut leader = None;
        until("a member leads", || {
            leader = self.0.iter().position(|member| status(member).is_ok_and(|(_, leads)| leads));
            Ok(leader.is_some())
        })?;
        leader.context("no leader")
    }

    fn perform(&mut self, operation: Operation, leader: usize) -> Result<()> {
        match operation {
            Operation::FrozenFirst => freeze(&self.0[0]),
            Operation::FrozenPrimary => freeze(&self.0[leader]),
            Operation::Switchover => {
                let (next, _) = status(&self.0[(leader + 1) % 3])?;
                as_root(&self.0[leader], &["move-leader", &next])?;
            }
            Operation::Crash => crash(&mut self.0[leader..=leader])?,
            Operation::Restart => crash(&mut self.0)?,
            Operation::RollingRestart => {
                for member in &mut self.0 {
                    member.shut_down()?;
                    member.restart()?;
                    wait_for_health(member)?;
                }
            }
            Operation::NewPassword => {
                // `etcdctl user passwd` reads the password only from its standard input.
                let file = self.0[leader].folder().join("password");
                fs::write(&file, format!("{SECOND_PASSWORD}\n"))?;
                let mut change = etcd::etcdctl(self.0[leader].port());
                change.args(["--user", ROOT, "user", "passwd", "app", "--interactive=false"]);
                output(change.stdin(File::open(file)?))?;
            }
            Operation::DataLoss => bail!("not for etcd"),
        }
        Ok(())
    }

    fn recover(&mut self) -> Result<()> {
        self.0.iter().try_for_each(wait_for_health)
    }
}

fn as_root(member: &Server, args: &[&str]) -> Result<String> {
    output(etcd::etcdctl(member.port()).args(["--user", ROOT]).args(args))
}

/// Returns the member's ID, and whether it leads.
fn status(member: &Server) -> Result<(String, bool)> {
    let status = as_root(member, &["endpoint", "status"])?;
    let fields: Vec<_> = status.split(", ").collect();
    let [_, id, _, _, leads, ..] = fields[..] else { bail!("not a status: {status}") };
    Ok((id.to_owned(), leads == "true"))
}

fn wait_for_health(member: &Server) -> Result<()> {
    until("the member is healthy", || Ok(as_root(member, &["get", "health"]).is_ok()))
}
