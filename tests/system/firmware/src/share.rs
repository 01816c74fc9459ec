//! The program `share`. It prints no errors or panics, so that it links none of their texts.

#[path = "device/board.rs"]
mod board;
#[path = "device/clock.rs"]
mod clock;
#[path = "device/serial.rs"]
mod link;

use core::{hint::black_box, panic::PanicInfo, time::Duration};

use cortex_m_semihosting::{debug, hprintln};
use embassy_futures::select::{Either, select};
use embassy_time::Timer;
use embedded_io_async::{Read as _, Write as _};
use tenure_embassy::{LeaseConfig, Leases};

use self::link::Serial;

/// QEMU's line has no speed limit, so all replies to the check can arrive at once.
const INBOX_BYTES: usize = 2048;

#[cortex_m_rt::entry]
fn main() -> ! {
    let Ok(task) = run() else { fail() };
    board::run(task)
}

#[embassy_executor::task]
async fn run() {
    let Ok(()) = Serial.write_all(b"PING\r\n").await;
    let Ok(_) = Serial.read(&mut [0; 8]).await;
    Timer::after_millis(1).await;
    #[cfg(any(feature = "run", feature = "run-with"))]
    lock().await.unwrap_or_else(|| fail());
    hprintln!("used {} bytes of stack", board::deepest_stack());
}

/// Acquires, renews and releases a lock.
#[cfg_attr(not(any(feature = "run", feature = "run-with")), expect(dead_code))]
async fn lock() -> Option<()> {
    let config = LeaseConfig::builder().ttl(Duration::from_secs(12));
    let mut leases = Leases::new(config, ["valve"]).ok()?;
    let ([mut valve], mut runner) = leases.split();
    #[cfg(feature = "run-with")]
    let serve = runner
        .run_with(Serial, black_box(tenure_embassy::Options::new().login("", "any").database(2)));
    #[cfg(not(feature = "run-with"))]
    let serve = runner.run(Serial);
    let work = async {
        let guard = valve.acquire(black_box([1; 16])).await.ok()?;
        select(guard.stopping(), Timer::after_secs(5)).await;
        guard.release().await.confirmed.then_some(())
    };
    let Either::First(result) = select(work, serve).await;
    result
}

fn fail() -> ! {
    loop {
        debug::exit(debug::EXIT_FAILURE);
    }
}

#[panic_handler]
fn panic(_: &PanicInfo<'_>) -> ! {
    fail()
}
