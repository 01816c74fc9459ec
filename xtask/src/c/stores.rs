//! Starts the servers for the examples' tests, and inspects or frees a lock on them.

use std::{io::Write as _, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::{Server, postgres, redis};

use crate::shell::command;

/// What an example takes as its first argument.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Address {
    RedisPort,
    RedisUrl,
    Libpq,
}

/// A running server, and the form of address that the example under test needs.
pub(super) struct Store {
    pub(super) server: Server,
    form: Address,
}

impl Store {
    pub(super) fn start(form: Address) -> Result<Self> {
        let server = if form == Address::Libpq { postgres::start(&[]) } else { redis::start(&[]) };
        Ok(Self { server: server?, form })
    }

    pub(super) fn address(&self) -> String {
        let port = self.server.port();
        match self.form {
            Address::RedisPort => port.to_string(),
            Address::RedisUrl => format!("redis://127.0.0.1:{port}"),
            Address::Libpq => format!("host=127.0.0.1 port={port} user=postgres"),
        }
    }

    pub(super) fn is_held(&self, lock: &str) -> Result<bool> {
        let held = "SELECT count(*) FROM tenure_v1_lease \
                    WHERE name = :'lock' AND nonce IS NOT NULL AND expires_at > clock_timestamp()";
        Ok(self.ask(held, "EXISTS", lock)? == "1")
    }

    /// Frees the lock without telling its holder.
    pub(super) fn free(&self, lock: &str) -> Result<()> {
        self.ask("UPDATE tenure_v1_lease SET nonce = NULL WHERE name = :'lock'", "DEL", lock)
            .map(drop)
    }

    /// Returns the result of an SQL statement about `:'lock'`, or of a Redis command.
    fn ask(&self, statement: &str, redis_command: &str, lock: &str) -> Result<String> {
        if self.form != Address::Libpq {
            return redis::cli(&self.server, &[redis_command, lock]);
        }
        let mut psql = command("psql");
        psql.args([&self.address(), "-qAt", "-v", "ON_ERROR_STOP=1", "-v"]);
        psql.arg(format!("lock={lock}")).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = psql.spawn()?;
        process.stdin.take().context("no standard input")?.write_all(statement.as_bytes())?;
        let output = process.wait_with_output()?;
        ensure!(output.status.success(), "psql ended with {}", output.status);
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }
}
