//! A scenario's own Redis server.

use std::{
    ffi::OsStr,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    thread::sleep,
    time::Duration,
};

use tenure_dialects::redis::RESERVED;

use crate::process::Process;

const TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(10);
const START_RETRIES: u32 = 4;

/// The counter's first value. Neither 32 bits nor a double can hold the tokens that follow it.
const COUNTER: u64 = 10_u64.pow(18);

pub(crate) struct Server {
    pub(crate) port: u16,
    control: BufReader<TcpStream>,
    _process: Process,
}

impl Server {
    pub(crate) fn start() -> io::Result<Self> {
        // Another process can take the port before the server does, so a failed start is retried.
        let mut result = Self::try_start();
        for _ in 0..START_RETRIES {
            if result.is_ok() {
                break;
            }
            result = Self::try_start();
        }

        let mut server = result?;
        server.run(&format!("SET {RESERVED}1:token {COUNTER}"))?;
        Ok(server)
    }

    fn try_start() -> io::Result<Self> {
        // The server writes no file. It needs the empty folder only at its start, to load no data.
        let folder = tempfile::tempdir()?;
        let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
        let number = port.to_string();
        let words =
            ["redis-server", "--bind", "127.0.0.1", "--port", &number, "--save", "", "--dir"];
        let mut process =
            Process::start(words.map(OsStr::new).into_iter().chain([folder.path().as_os_str()]))?;

        let mut log = Vec::new();
        for _ in 0..TIMEOUT.as_millis() / POLL.as_millis() {
            let has_ended = process.status()?.is_some();
            let (output, _) = process.stdout.read()?;
            let (errors, _) = process.stderr.read()?;
            log.extend(output);
            log.extend(errors);
            if has_ended {
                break;
            }
            if log.iter().any(|line| line.contains("Ready to accept connections")) {
                let control = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
                control.set_read_timeout(Some(TIMEOUT))?;
                return Ok(Self { port, control: BufReader::new(control), _process: process });
            }
            sleep(POLL);
        }
        let log = log.join("\n");
        Err(io::Error::other(format!(
            "cannot start redis-server, which must be on the PATH:\n{log}"
        )))
    }

    /// Runs an inline command whose reply is a status or a number.
    pub(crate) fn run(&mut self, command: &str) -> io::Result<()> {
        self.control.get_mut().write_all(format!("{command}\r\n").as_bytes())?;
        let mut reply = String::new();
        self.control.read_line(&mut reply)?;
        if reply.starts_with(['+', ':']) {
            return Ok(());
        }
        Err(io::Error::other(format!("redis-server replied {reply:?} to `{command}`")))
    }
}
