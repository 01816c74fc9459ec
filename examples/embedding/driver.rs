//! A complete driver on a blocking socket. Usage: `driver PORT TTL_MS STEPS NAME...`

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::{env, error::Error, thread::sleep, time::Duration};

use rustix::time::{ClockId, clock_gettime};
use tenure_core::{Event, Instant, LeaseConfig, Wait};
use tenure_dialects::redis::client::{Action, Lock, Options};

/// Unlike `std::time::Instant`, this clock keeps counting while Linux is suspended.
fn now() -> Instant {
    let time = clock_gettime(ClockId::Boottime);
    Instant::from_micros(time.tv_sec as u64 * 1_000_000 + time.tv_nsec as u64 / 1_000)
}

fn run(server: SocketAddr, ttl: u64, steps: u64, name: &str) -> Result<(), Box<dyn Error>> {
    let config = LeaseConfig::builder().term(Duration::from_millis(ttl));
    let (mut lock, mut entropy) = (Lock::new(name, config, Options::new())?, [0; 16]);
    getrandom::fill(&mut entropy).map_err(|error| error.to_string())?;
    lock.acquire(now(), entropy, Wait::Forever)?;
    let (mut socket, mut number, mut buffer) = (None::<TcpStream>, 0, [0; 4096]);
    let (mut token, mut left, mut result) = (0, 0, Ok(()));
    loop {
        match lock.poll(now()) {
            Action::Connect { connection, by } => {
                let timeout = by.saturating_since(now());
                (socket, number) = (TcpStream::connect_timeout(&server, timeout).ok(), connection);
                match socket.as_ref().map(|socket| socket.set_nodelay(true)) {
                    Some(Ok(())) => lock.connected(now(), number),
                    _ => lock.closed(now(), number),
                }
            }
            Action::Send(bytes) => {
                if socket.as_mut().is_none_or(|socket| socket.write_all(bytes).is_err()) {
                    lock.closed(now(), number);
                }
            }
            Action::Close => socket = None,
            Action::Warning(concern) => eprintln!("warning: {}", concern.text()),
            Action::Error(error) => eprintln!("{error}"),
            Action::Event(Event::Acquired { token: it, .. }) => (token, left) = (it.get(), ttl / 5),
            Action::Event(end @ (Event::Stopping { .. } | Event::Lost { .. })) => {
                println!("stop {name} {token}");
                (left, result) = (0, Err(format!("{name}: {end:?}").into()));
                lock.release(now());
            }
            Action::Event(end @ Event::Denied { .. }) => result = Err(format!("{end:?}").into()),
            Action::Event(Event::Closed) => return result,
            Action::Event(_) => {}
            Action::Wait(until) => {
                // The work. Each step checks the lease with a fresh reading of the clock.
                for _ in (0..steps.min(left)).take_while(|_| !lock.should_stop(now())) {
                    println!("step {name} {token}");
                    sleep(Duration::from_millis(10));
                    left -= 1;
                }
                if left == 0 && lock.held(now()).is_some() {
                    lock.release(now());
                }
                let longest = Duration::from_millis(if token == 0 { 1_000 } else { 1 });
                let wait = until.map_or(longest, |at| at.saturating_since(now()).min(longest));
                let Some(socket) = &mut socket else {
                    sleep(wait);
                    continue;
                };
                socket.set_read_timeout(Some(wait.max(Duration::from_micros(1))))?;
                match socket.read(&mut buffer).map_err(|error| error.kind()) {
                    Ok(length @ 1..) => lock.received(now(), number, &buffer[..length]),
                    Err(ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                    _ => lock.closed(now(), number),
                }
            }
        }
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().collect();
    let [_, port, ttl, steps, names @ ..] = &*args else { Err("give PORT TTL_MS STEPS NAME...")? };
    let server = SocketAddr::from(([127, 0, 0, 1], port.parse()?));
    names.iter().try_for_each(|name| run(server, ttl.parse()?, steps.parse()?, name))
}
