//! The program for `tenure-driver-check` on the crate `tenure`, with a thread for each name.

use std::{env, error::Error, thread, time::Duration};

use tenure::blocking::{self, Lock};

fn work(lock: &Lock, name: &str, steps: u64) {
    let guard = match lock.acquire() {
        Ok(guard) => guard,
        Err(error) => return eprintln!("{error}"),
    };
    for _ in 0..steps {
        if guard.should_stop() {
            println!("stop {name} {}", guard.token());
            break;
        }
        println!("step {name} {}", guard.token());
        thread::sleep(Duration::from_millis(10));
    }
    guard.release();
}

fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().collect();
    let [_, port, ttl, _, names @ ..] = &*args else { Err("give PORT TTL_MS STEPS NAME...")? };
    let store = blocking::connect(format!("redis://127.0.0.1:{port}"))?;
    let ttl = ttl.parse()?;
    thread::scope(|scope| {
        for name in names {
            let lock =
                Lock::builder(store.clone(), name).ttl(Duration::from_millis(ttl)).build()?;
            scope.spawn(move || work(&lock, name, ttl / 5));
        }
        Ok(())
    })
}
