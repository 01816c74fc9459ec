//! It holds the valve open while it has the lock `valve`, until its shift is over: until it gets the lock
//! `shift`, which somebody else has so far.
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

/// Not inlined, so that the stack that it takes is free again when the work begins.
#[inline(never)]
fn leases() -> &'static mut Leases<'static, 2> {
    let config =
        LeaseConfig::builder().term(Duration::from_secs(6)).grace(Duration::from_millis(1_500));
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

/// This device is the only one of its kind, and is started once: a counter does not repeat itself.
struct Entropy(u128);

impl Entropy {
    fn next(&mut self) -> [u8; 16] {
        self.0 += 1;
        self.0.to_le_bytes()
    }
}
