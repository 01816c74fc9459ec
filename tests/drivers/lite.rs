//! The program for `tenure-driver-check` on `tenure-lite`. It takes the names in turn.

use std::{env, error::Error, thread, time::Duration};

use tenure_lite::RedisOptions;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().collect();
    let [_, port, ttl, steps, names @ ..] = &*args else { Err("give PORT TTL_MS STEPS NAME...")? };
    let (ttl, in_a_row): (u64, u64) = (ttl.parse()?, steps.parse()?);
    let mut locks = tenure_lite::redis(&format!("127.0.0.1:{port}"), RedisOptions::new())?
        .configure(|lease| lease.ttl(Duration::from_millis(ttl)))?;
    for name in names {
        let mut token = None;
        let call = locks.with(name, async |guard| {
            token = Some(guard.token());
            for step in 1..=ttl / 5 {
                if guard.should_stop() {
                    return println!("stop {name} {}", guard.token());
                }
                println!("step {name} {}", guard.token());
                thread::sleep(Duration::from_millis(10));
                if step % in_a_row == 0 {
                    tokio::task::yield_now().await;
                }
            }
        });
        if let Err(error) = call.await {
            token.iter().for_each(|token| println!("stop {name} {token}"));
            eprintln!("{error}");
        }
    }
    Ok(())
}
