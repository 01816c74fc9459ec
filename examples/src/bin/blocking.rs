//! A job without async that runs on one machine at a time.

use std::{env, thread, time::Duration};

use tenure::{
    ErrorKind,
    blocking::{self, Guard, Lock},
};

fn main() -> anyhow::Result<()> {
    let store = blocking::connect(env::var("TENURE_STORE")?)?;
    // The lease is renewed while the job blocks, and also if it hangs. `at_most` bounds that.
    let lock = Lock::builder(store, "report").at_most(Duration::from_secs(3_600)).build()?;

    match lock.try_with(write_report) {
        Ok(pages) => println!("wrote {} pages", pages?),
        Err(error) if error.kind() == ErrorKind::Busy => println!("another instance is running"),
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

fn write_report(guard: &Guard) -> anyhow::Result<u32> {
    guard.on_lost(|reason| eprintln!("the lease was lost: {reason:?}"));
    let pages = 3;
    for page in 1..=pages {
        // Nothing interrupts a thread, so check between steps.
        anyhow::ensure!(!guard.should_stop(), "stopped before page {page}");
        println!("writing page {page} with token {}", guard.token());
        thread::sleep(Duration::from_millis(100));
    }
    Ok(pages)
}
