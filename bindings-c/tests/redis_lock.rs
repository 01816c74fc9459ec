//! The settings of `tenure_redis_lock`, on a virtual clock.

use std::{mem, ptr::null};

use tenure_c::{tenure_action::*, tenure_result::*, *};

const TTL: u64 = 40_000_000;

struct Lock(Box<tenure_redis_lock>);

impl Lock {
    fn new() -> Self {
        // SAFETY: the lock consists of integers, and each pointer has its length.
        unsafe {
            let (mut lock, name, none) = (Self(Box::new(mem::zeroed())), c"a".as_ptr(), null());
            let at = &raw mut *lock.0;
            let result =
                tenure_redis_lock_init(at, name, 1, TTL, 0, none, 0, none, 0, 0, none, 0, 0);
            assert_eq!(result, TENURE_OK);
            lock
        }
    }

    fn set_drift(&mut self, ppm: u32) -> tenure_result {
        // SAFETY: the lock is initialised.
        unsafe { tenure_redis_lock_set_drift(&raw mut *self.0, ppm) }
    }

    /// Acquires at the instant 0, and returns the deadline.
    fn acquire(&mut self) -> u64 {
        let (lock, mut buffer) = (&raw mut *self.0, [1; TENURE_ACTION_BUFFER]);
        let (mut action, mut value, mut until) = (0, 0, 0);
        // SAFETY: the lock is initialised, and each pointer has its length.
        unsafe {
            assert_eq!(tenure_redis_lock_acquire(lock, 0, buffer.as_ptr(), 0), TENURE_OK);
            while action != TENURE_ACTION_ACQUIRED as u32 {
                let (bytes, size) = (buffer.as_mut_ptr(), buffer.len());
                let result = tenure_redis_lock_poll(
                    lock,
                    0,
                    bytes,
                    size,
                    &mut action,
                    &mut value,
                    &mut until,
                );
                assert!(result == TENURE_OK && action != TENURE_ACTION_WAIT as u32);
                if action == TENURE_ACTION_CONNECT as u32 {
                    tenure_redis_lock_connected(lock, 0, 1);
                } else if action == TENURE_ACTION_SEND as u32 {
                    let is_acquire = String::from_utf8_lossy(&buffer).contains("EVALSHA");
                    let reply = if is_acquire { "+granted 7\r\n" } else { "+OK\r\n" };
                    tenure_redis_lock_received(lock, 0, 1, reply.as_ptr(), reply.len());
                }
            }
        }
        until
    }
}

#[test]
fn the_drift_bound_moves_the_deadline_and_a_refused_one_changes_nothing() {
    let mut lock = Lock::new();
    assert_eq!(lock.set_drift(21_000), TENURE_OK);
    assert_eq!(lock.set_drift(500_000), TENURE_ERROR_NO_ROOM_TO_RENEW);
    assert_eq!(lock.set_drift(1_000_000), TENURE_ERROR_DRIFT);
    assert_eq!(Lock::new().acquire() - lock.acquire(), TTL / 50, "2% more than the default");
    assert_eq!(lock.set_drift(0), TENURE_ERROR_UNSUPPORTED);
}
