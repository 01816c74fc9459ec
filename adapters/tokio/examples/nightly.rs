//! Runs a job under a lock. Start it twice, and stop the first with Ctrl-C to see the hand-off.
//!
//!     cargo run -p tenure --example nightly

use std::{env, error::Error, time::Duration};

use tenure::{Lock, file::FileStore};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let store = FileStore::open(env::temp_dir().join("tenure-nightly"))?;
    let lock = Lock::builder(store, "nightly")
        .term(Duration::from_secs(10))
        .on_contended(|contended| println!("waiting: {contended}"))
        .build()?;
    println!("{}", lock.store().guarantees());

    let guard = lock.acquire().await?;
    println!("running with token {}", guard.token());
    let work = async {
        for step in 1..=20 {
            println!("step {step} of 20");
            sleep(Duration::from_secs(1)).await;
        }
    };
    let outcome = tokio::select! {
        outcome = guard.run(work) => outcome.map_err(Into::into),
        stopping = guard.stopping() => {
            Err(format!("stopped early: the lease ends in {:?}", stopping.remaining).into())
        }
    };
    let released = guard.release().await;
    println!("released: {}", if released.confirmed { "yes" } else { "it had ended before" });
    outcome
}
