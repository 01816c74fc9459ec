//! A complete driver on a blocking socket. Usage: `driver PORT TTL_MS STEPS NAME...`

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::{env, error::Error, thread::sleep, time::Duration};

use tenure_core::{Event, Instant, LeaseConfig, Token, Wait};
use tenure_dialects::redis::client::{Action, Lock, Options};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[cfg(target_vendor = "apple")]
const CLOCK: libc::clockid_t = libc::CLOCK_MONOTONIC_RAW;
#[cfg(not(target_vendor = "apple"))]
const CLOCK: libc::clockid_t = libc::CLOCK_BOOTTIME;

/// Unlike `std::time::Instant`, this clock keeps counting while the machine is suspended.
fn now() -> Instant {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is valid for one write of a `timespec`.
    let status = unsafe { libc::clock_gettime(CLOCK, &raw mut time) };
    assert_eq!(status, 0, "cannot read the clock");
    Instant::from_micros(time.tv_sec as u64 * 1_000_000 + time.tv_nsec as u64 / 1_000)
}

fn main() -> Result<()> {
    let args: Vec<String> = env::args().collect();
    let [_, port, ttl, steps, names @ ..] = &*args else { Err("give PORT TTL_MS STEPS NAME...")? };
    let (ttl, steps): (u64, u64) = (ttl.parse()?, steps.parse()?);
    let config = LeaseConfig::builder().ttl(Duration::from_millis(ttl)).build()?;
    let mut client = Client::new(([127, 0, 0, 1], port.parse()?).into(), config)?;
    for name in names {
        let token = client.acquire(name)?;
        let mut left = ttl / 5;
        // The work. Each step checks the lease with a fresh reading of the clock.
        while left > 0 && !client.lock.should_stop(now()) {
            println!("step {name} {token}");
            sleep(Duration::from_millis(10));
            left -= 1;
            if left.is_multiple_of(steps) {
                client.turn(Duration::ZERO, Instant::NEVER); // Renews the lease.
            }
        }
        let stop = || println!("stop {name} {token}");
        if left > 0 {
            stop();
        }
        if !client.release()? || left > 0 {
            stop();
            Err(format!("{name}: the lease was lost"))?;
        }
    }
    Ok(())
}

/// Takes one lock at a time, and keeps its connection between them.
struct Client {
    server: SocketAddr,
    config: LeaseConfig,
    lock: Lock<&'static str>,
    socket: Option<TcpStream>,
    number: u32,
    is_lost: bool,
}

impl Client {
    fn new(server: SocketAddr, config: LeaseConfig) -> Result<Self> {
        let mut lock = Lock::new("unused", config.into(), Options::new())?;
        lock.set_wake_ups(true)?;
        Ok(Self { server, config, lock, socket: None, number: 0, is_lost: false })
    }

    fn acquire(&mut self, name: &str) -> Result<Token> {
        let mut entropy = [0; 16];
        getrandom::fill(&mut entropy).map_err(|error| error.to_string())?;
        self.lock.acquire_named(now(), name, entropy, Wait::Forever)?;
        self.is_lost = false;
        loop {
            match self.turn(Duration::from_secs(1), Instant::NEVER) {
                Some(Event::Acquired { token, .. }) => return Ok(token),
                Some(end @ (Event::Denied { .. } | Event::Lost { .. })) => {
                    self.release()?;
                    Err(format!("{name}: {end:?}"))?;
                }
                _ => {}
            }
        }
    }

    /// Returns `false` if the lease was lost.
    fn release(&mut self) -> Result<bool> {
        self.lock.release(now());
        let leave_by = now().checked_add(self.config.attempt_timeout()).unwrap_or(Instant::NEVER);
        loop {
            let is_late = now() >= leave_by;
            match self.turn(Duration::from_secs(1), leave_by) {
                Some(Event::Closed) => return Ok(!self.is_lost),
                None if is_late => break,
                _ => {}
            }
        }
        // If Redis is down, the cleanup takes a TTL. Close the socket and discard the lock.
        *self = Self { is_lost: self.is_lost, ..Self::new(self.server, self.config)? };
        Ok(!self.is_lost)
    }

    /// Polls until an event, or until it has waited once for at most `longest`.
    fn turn(&mut self, longest: Duration, leave_by: Instant) -> Option<Event> {
        let time_until = |at: Instant| at.min(leave_by).saturating_since(now());
        loop {
            match self.lock.poll(now()) {
                Action::Connect { connection, by } => {
                    self.socket = TcpStream::connect_timeout(&self.server, time_until(by)).ok();
                    self.number = connection;
                    match self.socket.as_ref().map(|socket| socket.set_nodelay(true)) {
                        Some(Ok(())) => self.lock.connected(now(), connection),
                        _ => self.lock.closed(now(), connection),
                    }
                }
                Action::Send(bytes) => {
                    if self.socket.as_mut().is_none_or(|socket| socket.write_all(bytes).is_err()) {
                        self.lock.closed(now(), self.number);
                    }
                }
                Action::Close => self.socket = None,
                Action::Warning(concern) => eprintln!("warning: {}", concern.text()),
                Action::Error(error) => eprintln!("{error}"),
                Action::Event(event) => {
                    self.is_lost |= matches!(event, Event::Lost { .. });
                    return Some(event);
                }
                Action::Wait(until) => {
                    self.receive(time_until(until.unwrap_or(Instant::NEVER)).min(longest));
                    return None;
                }
            }
        }
    }

    /// Waits in `read`, where a TLS stream would first return the bytes that it has buffered.
    fn receive(&mut self, wait: Duration) {
        let Some(socket) = &mut self.socket else { return sleep(wait) };
        let mut buffer = [0; 16_384];
        let limited = socket.set_read_timeout(Some(wait.max(Duration::from_micros(1))));
        match limited.and_then(|()| socket.read(&mut buffer)).map_err(|error| error.kind()) {
            Ok(length @ 1..) => self.lock.received(now(), self.number, &buffer[..length]),
            Err(ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            _ => self.lock.closed(now(), self.number),
        }
    }
}
