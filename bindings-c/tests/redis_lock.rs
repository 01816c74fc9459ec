//! Tests the names and settings of `tenure_redis_lock`, against scripted replies. The clock never
//! advances: the 0 after the lock in a call is the current time.

use std::{mem, ptr::null};

use tenure_c::{tenure_action::*, tenure_result::*, *};
use tenure_dialects::redis::resp::{self, Value};

/// 40 s, in microseconds.
const TTL: u64 = 40_000_000;
/// The acquire script's reply for a grant with token 7.
const GRANTED: &str = "+granted 7\r\n";

/// A lock, and the test's side of its connection.
struct Lock {
    object: Box<tenure_redis_lock>,
    /// The number of the current connection.
    connection: u32,
    /// The commands that it has sent, with spaces between their words.
    sent: Vec<String>,
    /// The server's `maxmemory-policy`. It hides its memory limit.
    policy: &'static str,
}

/// Calls a function on the lock.
macro_rules! call {
    ($function:ident($lock:expr $(, $argument:expr)*)) => {
        // SAFETY: the object is valid, each pointer has its length, and passwords outlive the lock.
        unsafe { $function(&raw mut *$lock.object $(, $argument)*) }
    };
}

impl Lock {
    fn new() -> Self {
        // SAFETY: the lock consists of integers.
        let object = Box::new(unsafe { mem::zeroed() });
        let mut lock = Self { object, connection: 0, sent: Vec::new(), policy: "noeviction" };
        assert_eq!(lock.init(TTL, ""), TENURE_OK);
        lock
    }

    fn init(&mut self, ttl: u64, password: &str) -> tenure_result {
        let name = c"a".as_ptr();
        let text = password.as_ptr().cast();
        let size = password.len();
        // No grace period, user, database or prefix.
        call!(tenure_redis_lock_init(self, name, 1, ttl, 0, null(), 0, text, size, 0, null(), 0, 0))
    }

    fn set_drift(&mut self, ppm: u32) -> tenure_result {
        call!(tenure_redis_lock_set_drift(self, ppm))
    }

    /// Starts to acquire the lock `name`, without a timeout.
    fn start(&mut self, name: &str) -> tenure_result {
        let text = name.as_ptr().cast();
        let size = name.len();
        let entropy = [1; 16];
        call!(tenure_redis_lock_acquire_named(self, 0, text, size, entropy.as_ptr(), TENURE_NEVER))
    }

    /// Acquires, and returns the deadline.
    fn acquire(&mut self) -> u64 {
        assert_eq!(call!(tenure_redis_lock_acquire(self, 0, [1; 16].as_ptr(), 0)), TENURE_OK);
        self.run_until(TENURE_ACTION_ACQUIRED, GRANTED)
    }

    fn release(&mut self) {
        assert_eq!(call!(tenure_redis_lock_release(self, 0)), TENURE_OK);
        self.run_until(TENURE_ACTION_FINISHED, "+released\r\n");
    }

    /// Answers each script with `reply`, and returns the `until` of the action `wanted`.
    fn run_until(&mut self, wanted: tenure_action, reply: &str) -> u64 {
        let mut buffer = [0; TENURE_ACTION_BUFFER];
        let mut input = Vec::new();
        let mut action = 0;
        let mut value = 0;
        let mut until = 0;
        while action != wanted as u32 {
            assert_ne!(action, TENURE_ACTION_WAIT as u32, "{:?}", self.sent);
            let result = call!(tenure_redis_lock_poll(
                self,
                0,
                buffer.as_mut_ptr(),
                buffer.len(),
                &mut action,
                &mut value,
                &mut until
            ));
            assert_eq!(result, TENURE_OK);

            if action == TENURE_ACTION_CONNECT as u32 {
                self.connection += 1;
                call!(tenure_redis_lock_connected(self, 0, self.connection));
            } else if action == TENURE_ACTION_SEND as u32 {
                input.extend(&buffer[..value as usize]);
            } else if action == TENURE_ACTION_WAIT as u32 && !input.is_empty() {
                self.answer(&mem::take(&mut input), reply);
                // This wait has been answered, so it does not count as reaching `wanted`.
                action = 0;
            }
        }
        until
    }

    /// Records each command in `input`. Answers a lock's script with `reply`, skips the check for a
    /// restart, shows the eviction policy, and answers anything else with OK.
    fn answer(&mut self, mut input: &[u8], reply: &str) {
        while let Some((Value::Array(words), length)) = resp::decode(input).unwrap() {
            let words: Vec<_> = words.iter().filter_map(|word| word.as_text()).collect();
            let policy = format!("*2\r\n+maxmemory-policy\r\n+{}\r\n", self.policy);
            let reply = match words[..] {
                [b"EVALSHA", ..] => reply,
                [b"EVAL", ..] => "+skipped\r\n",
                [b"CONFIG", _, b"maxmemory-policy"] => &policy,
                _ => "+OK\r\n",
            };
            call!(tenure_redis_lock_received(
                self,
                0,
                self.connection,
                reply.as_ptr(),
                reply.len()
            ));
            self.sent.push(String::from_utf8(words.join(&b' ')).unwrap());
            input = &input[length..];
        }
    }
}

#[test]
fn drift_moves_the_deadline_unless_refused() {
    let mut lock = Lock::new();

    // The drift is in parts per million, and the default is 1,000. The two refused values must
    // leave the 21,000 in place.
    assert_eq!(lock.set_drift(21_000), TENURE_OK);
    assert_eq!(lock.set_drift(500_000), TENURE_ERROR_NO_ROOM_TO_RENEW);
    assert_eq!(lock.set_drift(1_000_000), TENURE_ERROR_DRIFT);
    assert_eq!(Lock::new().acquire() - lock.acquire(), TTL / 50, "2% more than the default");

    // The drift cannot change while the lock is held.
    assert_eq!(lock.set_drift(0), TENURE_ERROR_UNSUPPORTED);
}

#[test]
fn named_acquire_costs_two_requests_and_needs_an_idle_lock() {
    let mut lock = Lock::new();
    lock.acquire();
    lock.release();
    lock.sent.clear();

    // A name must not be empty, reserved, or longer than 192 bytes.
    for invalid in ["", "__tenure:1:token", &"n".repeat(193)] {
        assert_eq!(lock.start(invalid), TENURE_ERROR_NAME);
    }

    // While one name is held, the lock cannot acquire another.
    for name in ["user:123", "user:124"] {
        assert_eq!(lock.start(name), TENURE_OK);
        lock.run_until(TENURE_ACTION_ACQUIRED, GRANTED);
        assert_eq!(lock.start("other"), TENURE_ERROR_UNSUPPORTED);
        lock.release();
    }

    // A plain acquire uses the original name again. Each earlier name took one acquire and one
    // release, whose fourth word is the key.
    lock.acquire();
    let keys: Vec<_> = lock.sent.iter().map(|it| it.split(' ').nth(3).unwrap()).collect();
    assert_eq!(keys, ["user:123", "user:123", "user:124", "user:124", "a"]);
}

#[test]
fn a_borrowed_password_of_any_length_applies_to_the_next_connection() {
    let token = "t".repeat(70_000);
    let mut lock = Lock::new();
    assert_eq!(lock.init(TTL, &token[..256]), TENURE_OK);
    lock.acquire();
    let text = token.as_ptr().cast();
    assert_eq!(call!(tenure_redis_lock_borrow_password(lock, text, token.len())), TENURE_OK);
    assert_eq!(
        call!(tenure_redis_lock_borrow_password(lock, text, usize::MAX)),
        TENURE_ERROR_LENGTH
    );
    call!(tenure_redis_lock_closed(lock, 0, 1));
    lock.release();
    let logins = lock.sent.iter().filter_map(|it| it.strip_prefix("AUTH default "));
    assert!(logins.eq([&token[..256], &token]));
}

#[test]
fn a_refused_init_leaves_the_lock_as_it_was() {
    let mut lock = Lock::new();
    lock.acquire();
    assert_eq!(lock.init(TTL, &"p".repeat(257)), TENURE_ERROR_LENGTH);
    assert_eq!(lock.init(0, ""), TENURE_ERROR_TERM);
    assert_eq!(call!(tenure_redis_lock_should_stop(lock, 0)), 0);
}

#[test]
fn the_attempt_timeout_limits_a_request() {
    let mut lock = Lock::new();
    let results =
        [123_000, 0, TTL].map(|it| call!(tenure_redis_lock_set_attempt_timeout(lock, it)));
    assert_eq!(results, [TENURE_OK, TENURE_ERROR_ATTEMPT_TIMEOUT, TENURE_ERROR_NO_ROOM_TO_RENEW]);
    lock.start("a");
    assert_eq!(lock.run_until(TENURE_ACTION_WAIT, ""), 123_000);
    assert_eq!(call!(tenure_redis_lock_set_attempt_timeout(lock, 1)), TENURE_ERROR_UNSUPPORTED);
}

#[test]
fn the_poll_pause_delays_the_next_attempt() {
    let mut lock = Lock::new();
    let results = [7_000_000, 999, 8_000_001]
        .map(|it| call!(tenure_redis_lock_set_poll_pause(lock, it, 8_000_000)));
    assert_eq!(results, [TENURE_OK, TENURE_ERROR_POLL_PAUSE, TENURE_ERROR_POLL_PAUSE]);
    lock.start("a");
    let pause = lock.run_until(TENURE_ACTION_WAIT, "+busy 30000 6\r\n");
    assert!((7_000_000..=8_000_000).contains(&pause), "{pause}");
}

#[test]
fn only_wake_ups_request_resp3() {
    for (enabled, result, hello) in [
        (0, TENURE_OK, "HELLO 2"),
        (1, TENURE_OK, "HELLO 3"),
        (2, TENURE_ERROR_NO_SUCH_VALUE, "HELLO 2"),
    ] {
        let mut lock = Lock::new();
        assert_eq!(call!(tenure_redis_lock_set_wake_ups(lock, enabled)), result);
        lock.acquire();
        assert!(lock.sent.contains(&hello.into()), "{:?}", lock.sent);
        assert_eq!(call!(tenure_redis_lock_set_wake_ups(lock, 0)), TENURE_ERROR_UNSUPPORTED);
    }
}

#[test]
fn tokens_count_only_with_the_option() {
    let mut lock = Lock::new();
    let counts = |lock: &mut Lock| {
        lock.acquire();
        assert_eq!(call!(tenure_redis_lock_set_counter_tokens(lock, 0)), TENURE_ERROR_UNSUPPORTED);
        let counts = lock.sent.last().unwrap().ends_with(" counter");
        lock.release();
        counts
    };

    // `Lock::new` has passed 0 as `clock_tokens`.
    assert!(!counts(&mut lock));
    for enabled in [1, 0] {
        assert_eq!(call!(tenure_redis_lock_set_counter_tokens(lock, enabled)), TENURE_OK);
        assert_eq!(counts(&mut lock), enabled == 1);
    }
}

#[test]
fn eviction_is_allowed_only_while_the_option_is_set() {
    let mut lock = Lock::new();
    lock.policy = "volatile-lru";
    for _ in 0..2 {
        lock.start("a");
        lock.run_until(TENURE_ACTION_DENIED, GRANTED);
        lock.run_until(TENURE_ACTION_FINISHED, "");

        assert_eq!(call!(tenure_redis_lock_set_allow_eviction(lock, 1)), TENURE_OK);
        lock.acquire();
        assert_eq!(call!(tenure_redis_lock_set_allow_eviction(lock, 0)), TENURE_ERROR_UNSUPPORTED);
        lock.release();
        assert_eq!(call!(tenure_redis_lock_set_allow_eviction(lock, 0)), TENURE_OK);
    }
}

#[test]
fn a_host_with_its_own_connection_can_choose_counter_tokens() {
    // SAFETY: a request consists of integers.
    let mut request: tenure_request = unsafe { mem::zeroed() };
    request.kind = tenure_request_kind::TENURE_REQUEST_ACQUIRE as u32;
    request.term = TTL;

    let encoders = [tenure_redis_encode, tenure_redis_encode_with_counter_tokens];
    for (encode, last_word) in encoders.into_iter().zip(["40000", "counter"]) {
        // In round 1, the command includes its script.
        for round in [0, 1] {
            request.round = round;
            let mut buffer = [0; 2_002];
            let mut length = 0;
            // SAFETY: each pointer has its length.
            let result = unsafe {
                encode(&request, c"a".as_ptr(), 1, buffer.as_mut_ptr(), buffer.len(), &mut length)
            };
            assert_eq!(result, TENURE_OK);
            assert!(buffer[..length].ends_with(format!("\n{last_word}\r\n").as_bytes()));
        }
    }
}
