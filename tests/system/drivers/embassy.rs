//! The program for `tenure-driver-check` on `tenure-embassy`, with all names on one runner. Its
//! first argument is the runner's method: `run` or `run_with`.

use std::{
    env,
    error::Error,
    io,
    sync::{LazyLock, Mutex},
    thread,
    time::{Duration, Instant},
};

use embassy_futures::select::select;
use embassy_time::MockDriver;
use embedded_io_async::{ErrorType, Read, Write};
use futures_util::future::join_all;
use tenure_embassy::{Connect, LeaseConfig, Leases, Lock, Options};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    task::yield_now,
};

/// Sets embassy's mock clock to the real time. The `std` time driver cannot be used, because a
/// build has only one driver and the tests of `tenure-embassy` enable the mock.
#[expect(clippy::disallowed_methods, reason = "the check never suspends the machine")]
fn update_clock() {
    static START: LazyLock<Mutex<Instant>> = LazyLock::new(|| Mutex::new(Instant::now()));
    let start = START.lock().expect("no thread panics");
    let now = embassy_time::Instant::from_micros(start.elapsed().as_micros() as u64);
    MockDriver::get().advance(now - embassy_time::Instant::now());
}

struct Port(u16);

impl Connect for Port {
    type Connection<'c> = Socket;

    async fn connect(&mut self) -> Option<Socket> {
        let stream = TcpStream::connect(("127.0.0.1", self.0)).await.ok()?;
        stream.set_nodelay(true).ok()?;
        Some(Socket(stream))
    }
}

struct Socket(TcpStream);

impl ErrorType for Socket {
    type Error = io::Error;
}

impl Read for Socket {
    async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).await
    }
}

impl Write for Socket {
    async fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).await
    }

    async fn flush(&mut self) -> io::Result<()> {
        self.0.flush().await
    }
}

/// Holds `lock` for `steps` steps of 10 ms, and yields to the runner after every `in_a_row` of
/// them.
async fn work(mut lock: Lock<'_>, name: &str, steps: u64, in_a_row: u64) {
    let mut entropy = [0; 16];
    getrandom::fill(&mut entropy).expect("the system has a random source");
    let guard = match lock.acquire(entropy).await {
        Ok(guard) => guard,
        Err(denied) => return eprintln!("{denied}"),
    };

    let finished = guard.run(async {
        for step in 1..=steps {
            update_clock();
            guard.held()?;
            println!("step {name} {}", guard.token());
            thread::sleep(Duration::from_millis(10));
            if step % in_a_row == 0 {
                yield_now().await;
            }
        }
        Some(())
    });
    if !matches!(finished.await, Ok(Some(()))) {
        println!("stop {name} {}", guard.token());
    }
    guard.release().await;
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().collect();
    let [_, method, port, ttl, in_a_row, names @ ..] = &*args else {
        Err("give METHOD PORT TTL_MS STEPS NAME...")?
    };
    let port = Port(port.parse()?);
    let ttl = ttl.parse()?;
    let in_a_row = in_a_row.parse()?;
    let slots = match names {
        [name] => [name, "unused"],
        [first, second] => [&**first, second],
        _ => Err("give one or two names")?,
    };

    thread::spawn(|| {
        loop {
            update_clock();
            thread::sleep(Duration::from_millis(5));
        }
    });

    let mut leases = Leases::new(LeaseConfig::builder().ttl(Duration::from_millis(ttl)), slots)?;
    let (locks, mut runner) = leases.split();
    let holders =
        locks.into_iter().zip(names).map(|(lock, name)| work(lock, name, ttl / 5, in_a_row));
    match &**method {
        "run" => drop(select(runner.run(port), join_all(holders)).await),
        "run_with" => drop(select(runner.run_with(port, Options::new()), join_all(holders)).await),
        _ => Err("the method is run or run_with")?,
    }
    Ok(())
}
