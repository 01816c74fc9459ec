//! The program for `tenure-driver-check` on `tenure-lite`. It takes the names in turn.
//!
//! Its first argument selects the client: `socket` for `Locks`, or `redis-rs` for `Client`.

use std::{cell::Cell, env, error::Error, thread, time::Duration};

use redis::aio::{ConnectionManager, ConnectionManagerConfig};
use tenure_lite::{Guard, LeaseConfigBuilder, RedisOptions, Tokio};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().collect();
    let [_, client, port, ttl, in_a_row, names @ ..] = &*args else {
        Err("give CLIENT PORT TTL_MS STEPS NAME...")?
    };
    let ttl: u64 = ttl.parse()?;
    let in_a_row: u64 = in_a_row.parse()?;

    // Neither client connects before its first call.
    let address = format!("127.0.0.1:{port}");
    let settings = |lease: LeaseConfigBuilder| lease.ttl(Duration::from_millis(ttl));
    let mut single = tenure_lite::redis(&address, RedisOptions::new())?.configure(settings)?;
    let redis = redis::Client::open(format!("redis://{address}"))?;
    let connection =
        ConnectionManager::new_lazy_with_config(redis, ConnectionManagerConfig::new())?;
    let shared = tenure_lite::redis_rs(connection, RedisOptions::new())?.configure(settings)?;

    for name in names {
        let token = Cell::new(None);
        let work = |guard: Guard<Tokio>| {
            token.set(Some(guard.token()));
            work(guard, name, ttl / 5, in_a_row)
        };
        let result = match client.as_str() {
            "socket" => single.with(name, work).await,
            "redis-rs" => shared.with(name, work).await,
            _ => Err("the client is socket or redis-rs")?,
        };

        if let Err(error) = result {
            if let Some(token) = token.get() {
                println!("stop {name} {token}");
            }
            eprintln!("{error}");
        }
    }
    Ok(())
}

async fn work(guard: Guard<Tokio>, name: &str, steps: u64, in_a_row: u64) {
    for step in 1..=steps {
        if guard.should_stop() {
            return println!("stop {name} {}", guard.token());
        }
        println!("step {name} {}", guard.token());
        thread::sleep(Duration::from_millis(10));
        if step % in_a_row == 0 {
            tokio::task::yield_now().await;
        }
    }
}
