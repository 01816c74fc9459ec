//! A simulated Redis server that knows the lock scripts, with switches for delays and failures.

use std::{
    cell::{RefCell, RefMut},
    collections::{HashMap, HashSet, VecDeque},
    future::poll_fn,
    rc::Rc,
    task::{Poll, Waker},
};

use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{ErrorKind, ErrorType, Read, Write};
use tenure_dialects::redis::{
    Script,
    resp::{Value, decode},
};
use tenure_embassy::{Connect, Token};

/// The byte with which software flow control stops a serial line.
pub(crate) const XOFF: u8 = 0x13;

/// The TTL of another client's lock, which is longer than any test.
const FOREVER: Duration = Duration::from_secs(1_000_000);

/// A server behind a serial line, which keeps unread replies across connections.
#[derive(Clone, Default)]
pub(crate) struct Redis(Rc<RefCell<Server>>);

#[derive(Default)]
pub(crate) struct Server {
    /// Every command so far, with spaces between its arguments.
    pub(crate) commands: Vec<String>,
    pub(crate) password: &'static str,
    pub(crate) is_logged_in: bool,
    /// More lines for `INFO`.
    pub(crate) info: String,
    pub(crate) connect_time: Duration,
    /// How long each read or write takes.
    pub(crate) read_time: Duration,
    pub(crate) write_time: Duration,
    /// Replaces the reply to the next script, which still runs.
    pub(crate) next_reply: Option<String>,
    pub(crate) fails_writes: bool,
    /// The nonce and the value of each lock's last leader.
    values: HashMap<String, (String, String)>,
    locks: HashMap<String, Held>,
    /// The last token that was granted.
    tokens: u64,
    scripts: HashSet<String>,
    /// The client's bytes that do not form a whole command yet.
    received: Vec<u8>,
    /// The bytes of replies that the client has not read yet.
    pub(crate) answers: VecDeque<u8>,
    reader: Option<Waker>,
    /// The time of each connect.
    pub(crate) connects: Vec<Instant>,
    /// Set by [`Redis::hold_back`].
    holds_back: bool,
    /// Set by [`Redis::cut`], and by the byte [`XOFF`].
    is_cut: bool,
    /// Set by [`Redis::refuse`].
    refuses: bool,
    /// Set by [`Redis::fail`].
    error: &'static str,
}

struct Held {
    nonce: String,
    token: Token,
    until: Instant,
}

impl Redis {
    /// Removes the locks that have expired, and returns the server's state.
    pub(crate) fn server(&self) -> RefMut<'_, Server> {
        let mut server = self.0.borrow_mut();
        server.locks.retain(|_, held| held.until > Instant::now());
        server
    }

    async fn delay(&self, time: fn(&Server) -> Duration) {
        let time = time(&self.server());
        if time.as_ticks() > 0 {
            Timer::after(time).await;
        }
    }

    pub(crate) fn holder(&self, lock: &str) -> Option<Token> {
        self.server().locks.get(lock).map(|held| held.token)
    }

    /// Gives the lock to another client, which keeps it until it is freed.
    pub(crate) fn take(&self, lock: &str) -> Token {
        self.0.borrow_mut().acquire(lock, "somebody", FOREVER)
    }

    /// Makes another client the leader.
    pub(crate) fn elect(&self, lock: &str, value: &str) -> Token {
        let mut server = self.server();
        let nonce = "f".repeat(32);
        server.values.insert(lock.into(), (nonce.clone(), value.into()));
        server.acquire(lock, &nonce, FOREVER)
    }

    /// Counts the commands that contain `text`.
    pub(crate) fn count(&self, text: &str) -> usize {
        self.server().commands.iter().filter(|command| command.contains(text)).count()
    }

    /// Deletes the lock without telling its holder.
    pub(crate) fn free(&self, lock: &str) {
        self.server().locks.remove(lock);
    }

    pub(crate) async fn until_free(&self, lock: &str) {
        while self.holder(lock).is_some() {
            Timer::after_millis(1).await;
        }
    }

    pub(crate) fn connections(&self) -> usize {
        self.server().connects.len()
    }

    /// Sets whether replies are held back. They all arrive once this is turned off.
    pub(crate) fn hold_back(&self, holds_back: bool) {
        let mut server = self.server();
        server.holds_back = holds_back;
        server.wake();
    }

    /// Sets whether the bytes that the client sends are lost.
    pub(crate) fn cut(&self, is_cut: bool) {
        self.server().is_cut = is_cut;
    }

    /// Makes the server reply to every command with `error`. An empty one turns that off.
    pub(crate) fn fail(&self, error: &'static str) {
        self.server().error = error;
    }

    /// Sets whether the server ends the current connection, and refuses new ones.
    pub(crate) fn refuse(&self, refuses: bool) {
        let mut server = self.server();
        server.refuses = refuses;
        server.wake();
    }
}

impl Server {
    fn wake(&mut self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }

    fn acquire(&mut self, lock: &str, nonce: &str, ttl: Duration) -> Token {
        self.tokens += 1;
        let token = Token::new(self.tokens).unwrap();
        let held = Held { nonce: nonce.into(), token, until: Instant::now() + ttl };
        self.locks.insert(lock.into(), held);
        token
    }

    /// Executes the complete commands that have been received.
    fn serve(&mut self) {
        let received = std::mem::take(&mut self.received);
        let mut rest = received.as_slice();
        while let Some((value, length)) = decode(rest).unwrap() {
            let Value::Array(args) = value else { panic!("not a command") };
            let args = args.iter().map(|arg| arg.as_text().unwrap());
            let args: Vec<_> = args.map(|arg| String::from_utf8_lossy(arg)).collect();
            let args: Vec<&str> = args.iter().map(AsRef::as_ref).collect();
            self.commands.push(args.join(" "));

            let answer = self.execute(&args);
            self.answers.extend(answer);
            rest = &rest[length..];
        }

        self.received = rest.to_vec();
        self.wake();
    }

    /// Executes one command, and returns its encoded reply.
    fn execute(&mut self, command: &[&str]) -> Vec<u8> {
        match command {
            _ if !self.error.is_empty() => format!("-{}\r\n", self.error).into_bytes(),
            ["AUTH", _, password] if *password == self.password => {
                self.is_logged_in = true;
                b"+OK\r\n".to_vec()
            }
            ["AUTH", ..] => b"-WRONGPASS invalid username-password pair\r\n".to_vec(),
            _ if !self.is_logged_in && !self.password.is_empty() => {
                b"-NOAUTH Authentication required.\r\n".to_vec()
            }
            ["SELECT", "99"] => b"-ERR DB index is out of range\r\n".to_vec(),
            ["SELECT", _] => b"+OK\r\n".to_vec(),
            ["HELLO", "2"] => b"*2\r\n+mode\r\n+standalone\r\n".to_vec(),
            ["INFO", _] => {
                let safe = "connected_slaves:0\r\naof_enabled:1\r\nmaxmemory_policy:noeviction";
                let info = format!("{safe}\r\n{}", self.info);
                format!("${}\r\n{info}\r\n", info.len()).into_bytes()
            }
            ["CONFIG", _, "appendfsync"] => b"*2\r\n+appendfsync\r\n+always\r\n".to_vec(),
            ["CONFIG", ..] => b"*0\r\n".to_vec(),
            ["PUBSUB", ..] => b"*2\r\n+channel\r\n:0\r\n".to_vec(),
            ["EVAL", "return ARGV[1]", "0", marker] => {
                format!("${}\r\n{marker}\r\n", marker.len()).into_bytes()
            }
            ["EVALSHA", sha1, ..] if !self.scripts.contains(*sha1) => {
                b"-NOSCRIPT No matching script.\r\n".to_vec()
            }
            ["EVALSHA", sha1, _, args @ ..] => self.run_script(sha1, args),
            ["EVAL", source, _, args @ ..] => {
                let script = Script::ALL.into_iter().find(|script| script.source == *source);
                let sha1 = script.unwrap().sha1;
                self.scripts.insert(sha1.into());
                self.run_script(sha1, args)
            }
            _ => panic!("unexpected command: {command:?}"),
        }
    }

    fn run_script(&mut self, sha1: &str, args: &[&str]) -> Vec<u8> {
        let ttl = |millis: &str| Duration::from_millis(millis.parse().unwrap());
        let answer = match *args {
            [lock, _, nonce, millis, ..] if sha1 == Script::ACQUIRE.sha1 => {
                match self.locks.get(lock) {
                    Some(held) if held.nonce != nonce => {
                        let left = held.until - Instant::now();
                        format!("busy {} {}", left.as_millis(), held.token)
                    }
                    Some(held) => format!("granted {}", held.token),
                    None => format!("granted {}", self.acquire(lock, nonce, ttl(millis))),
                }
            }
            [lock, nonce, millis] if sha1 == Script::RENEW.sha1 => match self.locks.get_mut(lock) {
                Some(held) if held.nonce == nonce => {
                    held.until = Instant::now() + ttl(millis);
                    "renewed".into()
                }
                _ => "gone".into(),
            },
            [lock, nonce, ..] if sha1 == Script::RELEASE.sha1 => {
                let held = self.locks.get(lock).is_some_and(|held| held.nonce == nonce);
                if held {
                    self.locks.remove(lock);
                }
                if held { "released".into() } else { "gone".into() }
            }
            [lock, _, nonce, _, value] if sha1 == Script::PROCLAIM.sha1 => {
                self.values.insert(lock.into(), (nonce.into(), value.into()));
                "shown".into()
            }
            [lock, _] if sha1 == Script::LOOK.sha1 => {
                match (self.locks.get(lock), self.values.get(lock)) {
                    (Some(held), Some((nonce, value))) if held.nonce == *nonce => {
                        format!("leads 900 {} {nonce} 1 {value}", held.token)
                    }
                    _ => "nobody".into(),
                }
            }
            _ => panic!("{args:?}"),
        };
        let answer = self.next_reply.take().unwrap_or(answer);
        format!("${}\r\n{answer}\r\n", answer.len()).into_bytes()
    }
}

impl Connect for Redis {
    type Connection<'c> = Connection;

    async fn connect(&mut self) -> Option<Connection> {
        self.server().connects.push(Instant::now());
        self.delay(|server| server.connect_time).await;
        let mut server = self.server();
        server.is_logged_in = false;
        server.received.clear();
        (!server.refuses).then(|| Connection(self.clone()))
    }
}

pub(crate) struct Connection(Redis);

impl ErrorType for Connection {
    type Error = ErrorKind;
}

impl Read for Connection {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, ErrorKind> {
        self.0.delay(|server| server.read_time).await;
        poll_fn(|cx| {
            let mut server = self.0.server();
            if server.refuses {
                return Poll::Ready(Ok(0));
            }
            if server.answers.is_empty() || server.holds_back {
                server.reader = Some(cx.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(std::io::Read::read(&mut server.answers, buffer).map_err(|_| panic!()))
        })
        .await
    }
}

impl Write for Connection {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, ErrorKind> {
        self.0.delay(|server| server.write_time).await;
        let mut server = self.0.server();
        if server.fails_writes {
            return Err(ErrorKind::BrokenPipe);
        }
        let bytes = &bytes[..bytes.len().min(300)];
        // After XOFF, the line passes nothing more.
        if bytes.contains(&XOFF) {
            server.is_cut = true;
        }
        if !server.is_cut {
            server.received.extend(bytes);
        }
        Ok(bytes.len())
    }

    async fn flush(&mut self) -> Result<(), ErrorKind> {
        self.0.server().serve();
        Ok(())
    }
}
