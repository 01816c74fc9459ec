//! A service of which one instance is active. On Ctrl-C or `SIGTERM`, the leader finishes its current
//! step and resigns, so that another instance takes over at once.

use std::{env, time::Duration};

use anyhow::Context as _;
use tenure::{CancellationToken, Election, Guard, Lock};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::sleep,
};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let address = env::args().nth(1).context("usage: leader ADDRESS")?;
    let shutdown = on_signal()?;
    let store = tenure::connect(env::var("TENURE_STORE")?).await?;
    let lock = Lock::builder(store, "scheduler").ttl(Duration::from_secs(15)).build()?;
    let election = Election::new(lock)?;

    // A leader can lose its lease at any time, and then becomes a candidate again.
    while let Some(elected) = shutdown.run_until_cancelled(election.campaign(&address)).await {
        let leadership = elected?;
        println!("leading with token {}", leadership.token());
        if let Err(lost) = leadership.run(lead(&leadership, &shutdown)).await {
            eprintln!("{lost}");
        }
        if leadership.resign().await.found_gone {
            eprintln!("the lease was lost before it was released");
        }
        println!("resigned");
    }
    Ok(())
}

async fn lead(guard: &Guard, shutdown: &CancellationToken) {
    // Cancelled when the lease cannot be renewed, one grace period before it ends.
    let stopping = guard.cancellation_token();
    while !shutdown.is_cancelled() && !stopping.is_cancelled() {
        // One step of the work. It must take less than the grace period, here 1.5 s.
        sleep(Duration::from_millis(200)).await;
    }
    println!("stopped cleanly");
}

fn on_signal() -> anyhow::Result<CancellationToken> {
    let (mut interrupt, mut terminate) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let shutdown = CancellationToken::new();
    let cancel = shutdown.clone();
    tokio::spawn(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        cancel.cancel();
    });
    Ok(shutdown)
}
