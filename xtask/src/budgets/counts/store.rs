//! The stores whose work is counted, and how to count it.

use anyhow::{Context as _, Result};
use tenure_servers::{Server, postgres, redis};

use super::relay::Traffic;

/// The type of PostgreSQL's reply `ReadyForQuery`, which ends each request.
const READY: u8 = b'Z';

/// The types of `CommandComplete` and `ErrorResponse`, one of which ends each statement.
const STATEMENT_ENDS: [u8; 2] = *b"CE";

#[derive(Clone, Copy)]
pub(super) enum Store {
    Redis,
    Postgres,
}

/// What a script has cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Cost {
    pub(super) requests: u64,
    /// The server's commands or statements.
    pub(super) work: u64,
}

impl Store {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Redis => "Redis",
            Self::Postgres => "PostgreSQL",
        }
    }

    /// Returns the unit of [`Cost::work`].
    pub(super) const fn unit_of_work(self) -> &'static str {
        match self {
            Self::Redis => "commands",
            Self::Postgres => "statements",
        }
    }

    pub(super) fn start(self) -> Result<Server> {
        match self {
            Self::Redis => redis::start(&[]),
            Self::Postgres => postgres::start(&[]),
        }
    }

    /// Returns the cost of `traffic`, which must be all that `server` has had since the last call.
    pub(super) fn take_cost(self, server: &Server, traffic: &[Traffic]) -> Result<Cost> {
        let mut cost = Cost::default();
        match self {
            Self::Redis => {
                for Traffic { requests, .. } in traffic {
                    cost.requests += redis_requests(requests).context("a malformed request")?;
                }
                cost.work = redis_commands(&redis::cli(server, &["INFO", "commandstats"])?);
                redis::cli(server, &["CONFIG", "RESETSTAT"])?;
            }
            Self::Postgres => {
                for Traffic { replies, .. } in traffic {
                    for kind in postgres_replies(replies).context("a malformed reply")? {
                        cost.requests += u64::from(kind == READY);
                        cost.work += u64::from(STATEMENT_ENDS.contains(&kind));
                    }
                }
            }
        }
        Ok(cost)
    }
}

/// Counts the requests in a client's stream. Each is `*N`, and then N times `$LENGTH` and the bytes.
fn redis_requests(mut stream: &[u8]) -> Option<u64> {
    let mut requests = 0;
    while !stream.is_empty() {
        for _ in 0..take_length(&mut stream, '*')? {
            let length = take_length(&mut stream, '$')?;
            stream = stream.get(length..)?.strip_prefix(b"\r\n")?;
        }
        requests += 1;
    }
    Some(requests)
}

/// Removes a line such as `*3` from the start of `stream`, and returns its number.
fn take_length(stream: &mut &[u8], kind: char) -> Option<usize> {
    let (line, rest) = stream.split_at(memchr::memmem::find(stream, b"\r\n")?);
    *stream = rest.strip_prefix(b"\r\n")?;
    str::from_utf8(line).ok()?.strip_prefix(kind)?.parse().ok()
}

/// Adds up the calls in `INFO commandstats`. A script counts as the commands that it runs.
fn redis_commands(statistics: &str) -> u64 {
    let calls = statistics.lines().filter_map(|line| {
        let (command, figures) = line.strip_prefix("cmdstat_")?.split_once(":calls=")?;
        let is_counted = !command.starts_with("eval") && command != "config|resetstat";
        figures.split(',').next()?.parse::<u64>().ok().filter(|_| is_counted)
    });
    calls.sum()
}

/// Returns the type of each message in a server's stream. A message is its type, four bytes of
/// length that count themselves, and its content.
fn postgres_replies(mut stream: &[u8]) -> Option<Vec<u8>> {
    let mut kinds = Vec::new();
    while let Some((&kind, message)) = stream.split_first() {
        let length = u32::from_be_bytes(*message.first_chunk()?);
        stream = message.get(length.try_into().ok()?..)?;
        kinds.push(kind);
    }
    Some(kinds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redis_arguments_are_not_taken_for_requests() {
        let stream = b"*2\r\n$4\r\nECHO\r\n$4\r\n*1\r\n\r\n*1\r\n$4\r\nPING\r\n";
        assert_eq!(redis_requests(stream), Some(2));
        assert_eq!(redis_requests(&stream[..stream.len() - 1]), None);
    }

    #[test]
    fn a_script_counts_as_its_commands() {
        let statistics = "# Commandstats\r\ncmdstat_evalsha:calls=2,usec=9\r\n\
                          cmdstat_get:calls=3,usec=9\r\ncmdstat_config|resetstat:calls=1,usec=9\r\n\
                          cmdstat_subscribe:calls=1,usec=9";
        assert_eq!(redis_commands(statistics), 4);
    }

    #[test]
    fn postgres_content_is_not_taken_for_messages() {
        let stream = b"D\0\0\0\x06ZZC\0\0\0\x04Z\0\0\0\x05I";
        assert_eq!(postgres_replies(stream).unwrap(), b"DCZ");
        assert_eq!(postgres_replies(&stream[..stream.len() - 1]), None);
    }
}
