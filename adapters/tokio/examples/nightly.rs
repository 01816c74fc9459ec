//! Runs a job under a lock. Start it twice, and stop the first with Ctrl-C to see the hand-off.
//!
//!     cargo run -p tenure --example nightly

use std::{env, error::Error, time::Duration};

use tenure::Lock;
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let store = tenure::connect(env::temp_dir().join("tenure-nightly").to_string_lossy()).await?;
    let lock = Lock::builder(store, "nightly")
        .ttl(Duration::from_secs(10))
        .on_contended(|contended| println!("waiting: {contended}"))
        .build()?;
    println!("{}", lock.store().guarantees());

    lock.with(async |guard| {
        println!("running with token {}", guard.token());
        for step in 1..=20 {
            println!("step {step} of 20");
            tokio::select! {
                () = sleep(Duration::from_secs(1)) => {}
                stopping = guard.stopping() => {
                    return Err(format!("stopped with {:?} left", stopping.remaining).into());
                }
            }
        }
        Ok(())
    })
    .await?
}
