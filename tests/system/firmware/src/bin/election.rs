//! A device on Ethernet that reads an election's leader, and then campaigns to succeed it.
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
    use embassy_time::Timer;
    use tenure_embassy::{Elections, Tcp};

    use crate::networked::{board, client, config, network, options, server};

    #[cortex_m_rt::entry]
    fn main() -> ! {
        board::run(run().unwrap())
    }

    #[embassy_executor::task]
    async fn run() {
        let (stack, mut network) = network();
        let client = client(stack);
        let mut elections = Elections::<1, 64>::new(config(), ["gateway"]).unwrap();
        let ([(mut candidate, mut observer)], mut runner) = elections.split();
        let server = Tcp::new(&client, server());
        select3(network.run(), runner.run_with(server, options()), async {
            // A counter is enough entropy only because there is one device, which starts once.
            for count in 1_u128.. {
                let Ok(Some(leader)) = observer.leader().await else {
                    Timer::after_millis(500).await;
                    continue;
                };
                let value = str::from_utf8(leader.value()).unwrap();
                hprintln!("{} leads with token {}", value, leader.token());
                hprintln!("used {} bytes of stack", board::deepest_stack());
                let guard = candidate.campaign(count.to_le_bytes(), b"device").await.unwrap();
                hprintln!("elected with token {}", guard.token());
                guard.stopping().await;
                hprintln!("stopped");
                guard.lost().await;
            }
        })
        .await;
    }
}
