//! A device on Ethernet that keeps a valve open while it holds a lock.
#![cfg_attr(target_os = "none", no_std, no_main)]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[cfg(target_os = "none")]
#[path = "../networked/mod.rs"]
mod networked;

#[cfg(not(target_os = "none"))]
fn main() {}

#[cfg(target_os = "none")]
mod thumb {
    use cortex_m_semihosting::hprintln;
    use embassy_futures::select::select3;
    use tenure_embassy::{Leases, Lock, Tcp};

    use crate::networked::{board, client, config, network, options, server};

    #[cortex_m_rt::entry]
    fn main() -> ! {
        board::run(run().unwrap())
    }

    #[embassy_executor::task]
    async fn run() {
        let (stack, mut network) = network();
        let client = client(stack);
        let mut leases = Leases::new(config(), ["valve"]).unwrap();
        let ([valve], mut runner) = leases.split();
        let server = Tcp::new(&client, server());
        select3(network.run(), runner.run_with(server, options()), work(valve)).await;
    }

    async fn work(mut valve: Lock<'_>) {
        // A counter is enough entropy only because there is one device, which starts once.
        for count in 1_u128.. {
            let guard = valve.acquire(count.to_le_bytes()).await.unwrap();
            hprintln!("opened with token {}", guard.token());
            hprintln!("used {} bytes of stack", board::deepest_stack());
            guard.stopping().await;
            hprintln!("stopped");
            guard.lost().await;
        }
    }
}
