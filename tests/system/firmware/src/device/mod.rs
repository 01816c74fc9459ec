//! A device that keeps a valve open while it holds the lock `valve`.
//!
//! It shuts the valve when its lease is about to end, or when its shift is over. The test signals
//! the end of the shift by releasing the lock `shift`, for which the device waits.
#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

mod board;
mod clock;
mod serial;

use core::time::Duration;

use cortex_m_semihosting::hprintln;
use embassy_futures::select::{Either, select};
use panic_semihosting as _;
use static_cell::StaticCell;
use tenure_embassy::{LeaseConfig, Leases, Lock};

use self::serial::{self as link, Serial};

const INBOX_BYTES: usize = 256;

static LEASES: StaticCell<Leases<'static, 2>> = StaticCell::new();

#[cortex_m_rt::entry]
fn main() -> ! {
    board::run(live(leases()).unwrap())
}

#[embassy_executor::task]
async fn live(leases: &'static mut Leases<'static, 2>) {
    let (locks, mut runner) = leases.split();
    select(runner.run(Serial), work(locks)).await;
}

/// Creates the leases. It is not inlined, so that its stack space is free when the work begins.
#[inline(never)]
fn leases() -> &'static mut Leases<'static, 2> {
    let config =
        LeaseConfig::builder().ttl(Duration::from_secs(6)).grace(Duration::from_millis(1_500));
    LEASES.init(Leases::new(config, ["valve", "shift"]).unwrap())
}

async fn work([mut valve, mut shift]: [Lock<'_>; 2]) {
    let mut entropy = Entropy(0);
    loop {
        let guard = valve.acquire(entropy.next()).await.unwrap();
        hprintln!("opened with token {}", guard.token());
        match select(shift.acquire(entropy.next()), guard.stopping()).await {
            Either::First(_) => {
                hprintln!("shut, since the shift is over");
                guard.release().await;
            }
            Either::Second(()) => {
                hprintln!("shut, since the lease ends");
                guard.lost().await;
                hprintln!("lost");
            }
        }
        hprintln!("used {} bytes of stack", board::deepest_stack());
    }
}

/// A counter in place of random bytes. It never repeats, because the test has only one device and
/// starts it only once.
struct Entropy(u128);

impl Entropy {
    fn next(&mut self) -> [u8; 16] {
        self.0 += 1;
        self.0.to_le_bytes()
    }
}
