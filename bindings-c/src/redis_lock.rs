//! A complete Redis lock for C. The caller supplies only a socket, a clock and random bytes.

use core::{ffi::c_char, time::Duration};

use tenure_core::{Drift, Event, Instant, LeaseConfig, LeaseConfigBuilder};
use tenure_dialects::redis::client::{Action, Lock, Options, UsageError};

use crate::{
    TENURE_NEVER,
    boundary::{OutParam, bytes, call, read, zeroed_buffer},
    input::{unless_never, wait},
    opaque::{Opaque, init_in_place, open},
    tenure_event,
    tenure_result::{self, *},
};
use tenure_action::*;

/// The size of the buffer that tenure_redis_lock_poll() needs.
pub const TENURE_ACTION_BUFFER: usize = 512;

/// An exclusive lock with its own connection to one Redis server. It logs in, selects the database,
/// checks the server, loads scripts, matches replies to requests, retries, and says when to reconnect.
/// Your program supplies a socket, a clock and random bytes.
///
/// Its functions take only numbers and byte buffers. A cluster is refused. Except in firmware, it holds
/// acquires back after the server has restarted, until the uptime reaches their TTL or 30 s.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_redis_lock {
    opaque: [u64; 384],
}

impl Opaque for tenure_redis_lock {
    type Inner = Lock<Field>;

    const MARK: u64 = u64::from_be_bytes(*b"tnrRLock");
}

/// What tenure_redis_lock_poll() asks for. `value` and `until` are 0 where they are not mentioned.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_action {
    /// Poll again after any other call, and no later than `until`, which may be TENURE_NEVER.
    /// Meanwhile, pass whatever the socket receives to tenure_redis_lock_received().
    TENURE_ACTION_WAIT = 1,
    /// Open a new socket, whose number is `value`. Then call tenure_redis_lock_connected(), or
    /// tenure_redis_lock_closed() if it fails. A connect that blocks must give up at `until`.
    TENURE_ACTION_CONNECT = 2,
    /// Write all `value` bytes of the buffer to the socket, or call tenure_redis_lock_closed(). They
    /// may contain the password. The next poll overwrites them.
    TENURE_ACTION_SEND = 3,
    /// Close the socket or abandon the connect, and discard anything unwritten. This comes once between
    /// any two connects, also after tenure_redis_lock_closed().
    TENURE_ACTION_CLOSE = 4,
    /// Log the text in the buffer, which has `value` bytes and a NUL: a weakened guarantee.
    TENURE_ACTION_WARNING = 5,
    /// The same for a failure, with the server's own text if it sent one. Continue to poll.
    TENURE_ACTION_ERROR = 6,
    /// The lock is acquired. `value` is the fencing token, and `until` the first deadline.
    TENURE_ACTION_ACQUIRED = 7,
    /// The lease could not be renewed. Stop the work before `until`, and release the lock.
    TENURE_ACTION_STOPPING = 8,
    /// The lease was lost, or its release found it gone. `value` is a tenure_loss_reason.
    TENURE_ACTION_LOST = 9,
    /// The lock is released. `value` is 1 if the server confirmed that; otherwise the lease expires.
    TENURE_ACTION_RELEASED = 10,
    /// The lock was not acquired. `value` is a tenure_deny_reason.
    TENURE_ACTION_DENIED = 11,
    /// The cleanup after LOST, RELEASED or DENIED has ended. Acquire again, or close the socket and
    /// discard the object. If the server is down, this can take a TTL, so wait for at most one attempt
    /// timeout. Then close the socket, and discard the object or initialise it again.
    TENURE_ACTION_FINISHED = 12,
}

/// Returns `sizeof(tenure_redis_lock)`, for a language that cannot read this header. The memory must
/// be aligned to 8 bytes.
#[unsafe(no_mangle)]
pub const extern "C" fn tenure_redis_lock_size() -> usize {
    size_of::<tenure_redis_lock>()
}

/// Initialises a lock, and copies the texts into it. `ttl` and `grace` are as in tenure_config, so a
/// `grace` of TENURE_NEVER is the default. Each later argument may be 0 or NULL.
///
/// An empty `user` is `default`. `prefix` is the address option of that name. It and `database` must be
/// the same for all clients of the lock. `clock_tokens` (0 or 1) has no effect: tokens follow the server's
/// clock unless you call tenure_redis_lock_set_counter_tokens().
///
/// Returns TENURE_ERROR_NAME if the name is empty or reserved, the prefix is invalid, or both together
/// exceed 192 bytes, and TENURE_ERROR_LENGTH if the user or the password exceeds 256.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_init(
    lock: *mut tenure_redis_lock,
    name: *const c_char,
    name_length: usize,
    ttl: u64,
    grace: u64,
    user: *const c_char,
    user_length: usize,
    password: *const c_char,
    password_length: usize,
    database: u32,
    prefix: *const c_char,
    prefix_length: usize,
    clock_tokens: u32,
) -> tenure_result {
    call(|| {
        let field = |text: *const c_char, length, if_too_long| {
            // SAFETY: the caller follows the pointer rules in tenure.h.
            let text = unsafe { bytes(text.cast(), length) }?;
            if length <= Field::CAPACITY { Ok(text) } else { Err(if_too_long) }
        };
        let user = field(user, user_length, TENURE_ERROR_LENGTH)?;
        let options = Options::new()
            .login(user, field(password, password_length, TENURE_ERROR_LENGTH)?)
            .database(database)
            .prefix(field(prefix, prefix_length, TENURE_ERROR_NAME)?)
            .or(Err(TENURE_ERROR_NAME))?;
        flag(clock_tokens)?;

        let mut config = LeaseConfig::builder().ttl(Duration::from_micros(ttl));
        if let Some(grace) = unless_never(grace) {
            config = config.grace(Duration::from_micros(grace));
        }

        let name = field(name, name_length, TENURE_ERROR_NAME)?;
        // SAFETY: the caller follows tenure.h, and `new_in` writes the place only if it succeeds.
        unsafe {
            init_in_place(lock, |place| {
                Lock::new_in(place, name, config, options, Field::copy).map_err(result_of)
            })
        }
    })
}

/// Sets how much slower than the server's your clock may run, in parts per million. The default of 1000
/// suits a crystal. An RC oscillator needs the worst case of its data sheet, such as 50000 for 5%.
///
/// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED, and
/// TENURE_ERROR_DRIFT or TENURE_ERROR_NO_ROOM_TO_RENEW if the bound leaves too little of the TTL. The
/// lock then keeps its previous bound.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_set_drift(
    lock: *mut tenure_redis_lock,
    ppm: u32,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    unsafe { reconfigure(lock, &|config| config.drift(Drift::from_ppm(ppm))) }
}

/// Sets how long to wait for the reply to one request. The default is a sixth of the TTL, up to 5 s.
/// tenure_redis_lock_init() checks the grace period against that default.
///
/// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED,
/// TENURE_ERROR_ATTEMPT_TIMEOUT for 0, and TENURE_ERROR_NO_ROOM_TO_RENEW if two attempts to renew would
/// not fit into the TTL. Nothing changes then.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_set_attempt_timeout(
    lock: *mut tenure_redis_lock,
    timeout: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    unsafe { reconfigure(lock, &|config| config.attempt_timeout(Duration::from_micros(timeout))) }
}

/// Sets the shortest and the longest pause between a waiter's polls. The defaults are 20 ms and 1 s.
///
/// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED, and
/// TENURE_ERROR_POLL_PAUSE unless 1 ms <= `shortest` <= `longest`. Nothing changes then.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_set_poll_pause(
    lock: *mut tenure_redis_lock,
    shortest: u64,
    longest: u64,
) -> tenure_result {
    let shortest = Duration::from_micros(shortest);
    let longest = Duration::from_micros(longest);
    // SAFETY: the caller follows the pointer rules in tenure.h.
    unsafe { reconfigure(lock, &|config| config.poll_pause(shortest, longest)) }
}

/// Sets whether a release wakes this lock while it waits (1), or it only polls (0, the default), so
/// that two busy clients can starve it. With wake-ups, its socket is subscribed to the lock's own
/// channel while it waits. If the server refuses RESP3 or SUBSCRIBE, it polls.
///
/// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_set_wake_ups(
    lock: *mut tenure_redis_lock,
    enabled: u32,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(lock) }?.set_wake_ups(flag(enabled)?).map_err(result_of))
}

/// Sets whether tokens count from 1 (1), like `tokens=counter` in an address, or are raised to the
/// server's time in microseconds (0, the default). Counted tokens go back if the server loses data, and
/// stay small only if every client of the database and the prefix counts.
///
/// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_set_counter_tokens(
    lock: *mut tenure_redis_lock,
    enabled: u32,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(lock) }?.set_counter_tokens(flag(enabled)?).map_err(result_of))
}

/// Sets whether to accept a server that evicts held locks (1), like `allow_eviction=true` in an address.
/// A lock can then have two holders. With 0, the default, acquires are denied on a server that has a
/// `maxmemory-policy` of `volatile-*` and a memory limit. `allkeys-*` is refused in any case.
///
/// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_set_allow_eviction(
    lock: *mut tenure_redis_lock,
    enabled: u32,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(lock) }?.set_allow_eviction(flag(enabled)?).map_err(result_of))
}

/// Replaces the password for later connections, at any time. It may have any length, as a cloud's
/// login token needs. A handshake in progress starts again, and a connection that is ready stays.
///
/// The password is NOT copied. Keep its bytes valid and unchanged until the next call of this function
/// or of tenure_redis_lock_init() has returned TENURE_OK, or you have discarded the lock.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_borrow_password(
    lock: *mut tenure_redis_lock,
    password: *const c_char,
    password_length: usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (lock, password) = unsafe { (open(lock)?, bytes(password.cast(), password_length)?) };
        lock.set_password(Field::Borrowed(password));
        Ok(())
    })
}

/// Starts to acquire the lock. `entropy` points to 16 fresh random bytes; all zeros is refused with
/// TENURE_ERROR_NO_SUCH_VALUE. `until` is the instant at which to stop waiting: 0 to try once, or
/// TENURE_NEVER. Returns TENURE_ERROR_UNSUPPORTED until TENURE_ACTION_FINISHED has ended the last acquire.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_acquire(
    lock: *mut tenure_redis_lock,
    now: u64,
    entropy: *const u8,
    until: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (entropy, lock) = unsafe { (read(entropy.cast())?, open(lock)?) };
        lock.acquire(Instant::from_micros(now), entropy, wait(until)).map_err(result_of)
    })
}

/// Like tenure_redis_lock_acquire(), but for the lock `name`, which is copied and applies to this
/// acquire only. The connection stays. Returns TENURE_ERROR_NAME as tenure_redis_lock_init() does.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_acquire_named(
    lock: *mut tenure_redis_lock,
    now: u64,
    name: *const c_char,
    name_length: usize,
    entropy: *const u8,
    until: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (name, entropy, lock) =
            unsafe { (bytes(name.cast(), name_length)?, read(entropy.cast())?, open(lock)?) };
        lock.acquire_named(Instant::from_micros(now), name, entropy, wait(until)).map_err(result_of)
    })
}

/// Releases the lock, or stops waiting for it. Then poll, as TENURE_ACTION_FINISHED describes. It
/// does nothing if the lease has already ended.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_release(
    lock: *mut tenure_redis_lock,
    now: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(lock) }.map(|lock| lock.release(Instant::from_micros(now))))
}

/// Reports that the socket numbered `connection` is ready for writing.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_connected(
    lock: *mut tenure_redis_lock,
    now: u64,
    connection: u32,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(lock) }.map(|lock| lock.connected(Instant::from_micros(now), connection)))
}

/// Takes bytes from the socket numbered `connection`, in pieces of any size. Those of an earlier
/// socket are ignored.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_received(
    lock: *mut tenure_redis_lock,
    now: u64,
    connection: u32,
    data: *const u8,
    length: usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (lock, data) = unsafe { (open(lock)?, bytes(data, length)?) };
        lock.received(Instant::from_micros(now), connection, data);
        Ok(())
    })
}

/// Reports that the socket numbered `connection` has ended or failed, or could not be opened. An
/// earlier socket is ignored.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_closed(
    lock: *mut tenure_redis_lock,
    now: u64,
    connection: u32,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(lock) }.map(|lock| lock.closed(Instant::from_micros(now), connection)))
}

/// Writes the next tenure_action, with its `value`, its `until` and any bytes. Call it after each of
/// the functions above, until the action is TENURE_ACTION_WAIT. Returns TENURE_ERROR_LENGTH if
/// `capacity` is less than TENURE_ACTION_BUFFER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_poll(
    lock: *mut tenure_redis_lock,
    now: u64,
    buffer: *mut u8,
    capacity: usize,
    action: *mut u32,
    value: *mut u64,
    until: *mut u64,
) -> tenure_result {
    call(|| {
        if capacity < TENURE_ACTION_BUFFER {
            return Err(TENURE_ERROR_LENGTH);
        }
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (action, value, until) =
            unsafe { (OutParam::at(action)?, OutParam::at(value)?, OutParam::at(until)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (lock, buffer) = unsafe { (open(lock)?, zeroed_buffer(buffer, TENURE_ACTION_BUFFER)?) };

        // Skip the events that have no action in C.
        let (next_action, next_value, next_until) = loop {
            if let Some(next) = translate(lock.poll(Instant::from_micros(now)), buffer) {
                break next;
            }
        };
        action.put(next_action as u32);
        value.put(next_value);
        until.put(next_until);
        Ok(())
    })
}

/// Writes the fencing token if the lease is valid at `now`, which it still is during the grace period.
/// Otherwise returns TENURE_NOT_HELD.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_held(
    lock: *const tenure_redis_lock,
    now: u64,
    token: *mut u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows tenure.h, and the lock is only read.
        let (place, lock) = unsafe { (OutParam::at(token)?, open(lock.cast_mut())?) };
        place.put(lock.held(Instant::from_micros(now)).ok_or(TENURE_NOT_HELD)?.token.get());
        Ok(())
    })
}

/// Returns 0 if the work may take another step. Returns 1 if the grace period has begun at `now`, the
/// lease is not held, or `lock` is invalid. Call it before each step, with a fresh reading of the clock.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_lock_should_stop(
    lock: *const tenure_redis_lock,
    now: u64,
) -> u32 {
    let result = call(|| {
        // SAFETY: the caller follows tenure.h, and the lock is only read.
        let lock = unsafe { open(lock.cast_mut()) }?;
        if lock.should_stop(Instant::from_micros(now)) { Err(TENURE_NOT_HELD) } else { Ok(()) }
    });
    (result != TENURE_OK).into()
}

/// Applies `change` to the lock's configuration.
///
/// # Safety
///
/// As for [`open`].
unsafe fn reconfigure(
    lock: *mut tenure_redis_lock,
    change: &dyn Fn(LeaseConfigBuilder) -> LeaseConfigBuilder,
) -> tenure_result {
    // SAFETY: guaranteed by the caller.
    call(|| unsafe { open(lock) }?.reconfigure(change).map_err(result_of))
}

/// Converts a C flag, which must be 0 or 1.
const fn flag(value: u32) -> Result<bool, tenure_result> {
    if value <= 1 { Ok(value == 1) } else { Err(TENURE_ERROR_NO_SUCH_VALUE) }
}

/// Returns the C action with its `value` and its `until`, or `None` for an event that C does not
/// see. Any bytes or text go to `buffer`, which must be zeroed.
fn translate(action: Action<'_, Event>, buffer: &mut [u8]) -> Option<(tenure_action, u64, u64)> {
    let event = match action {
        Action::Wait(until) => {
            return Some((TENURE_ACTION_WAIT, 0, until.map_or(TENURE_NEVER, Instant::as_micros)));
        }
        Action::Connect { connection, by } => {
            return Some((TENURE_ACTION_CONNECT, connection.into(), by.as_micros()));
        }
        Action::Send(bytes) => {
            buffer.iter_mut().zip(bytes).for_each(|(place, byte)| *place = *byte);
            return Some((TENURE_ACTION_SEND, bytes.len() as u64, 0));
        }
        Action::Close => return Some((TENURE_ACTION_CLOSE, 0, 0)),
        Action::Warning(warning) => {
            return Some((TENURE_ACTION_WARNING, print(&[warning.text()], buffer), 0));
        }
        Action::Error(error) => {
            return Some((TENURE_ACTION_ERROR, print(&error.message_parts(), buffer), 0));
        }
        Action::Event(event) => event,
    };
    let tenure_event { token, until, reason, confirmed, .. } = event.into();
    Some(match event {
        Event::Acquired { .. } => (TENURE_ACTION_ACQUIRED, token, until),
        Event::Stopping { .. } => (TENURE_ACTION_STOPPING, 0, until),
        Event::Lost { .. } => (TENURE_ACTION_LOST, reason.into(), 0),
        Event::Released { .. } => (TENURE_ACTION_RELEASED, confirmed.into(), 0),
        Event::Denied { .. } => (TENURE_ACTION_DENIED, reason.into(), 0),
        Event::Closed => (TENURE_ACTION_FINISHED, 0, 0),
        Event::TokenWentBack { .. } => {
            let cause = "the token is not higher than an earlier one, so the server has lost data";
            // As in the warnings about settings, firmware gets only the cause.
            let explanation = if cfg!(target_os = "none") {
                ""
            } else {
                ": a fence cannot tell two holders of one token apart, and rejects a lower token"
            };
            (TENURE_ACTION_WARNING, print(&[cause, explanation], buffer), 0)
        }
        // A failed renewal has been reported as an error.
        Event::AtRisk | Event::Recovered { .. } | _ => return None,
    })
}

/// Writes as much of `parts` as leaves room for a NUL, and returns that length.
fn print(parts: &[&str], buffer: &mut [u8]) -> u64 {
    let [space @ .., _] = buffer else { return 0 };
    let mut length = 0;
    for (place, byte) in space.iter_mut().zip(parts.iter().flat_map(|part| part.bytes())) {
        *place = byte;
        length += 1;
    }
    length
}

fn result_of(error: UsageError) -> tenure_result {
    match error {
        UsageError::NameLength | UsageError::ReservedName => TENURE_ERROR_NAME,
        UsageError::Config(error) => error.into(),
        UsageError::ZeroEntropy => TENURE_ERROR_NO_SUCH_VALUE,
        UsageError::Busy | UsageError::Unsupported | _ => TENURE_ERROR_UNSUPPORTED,
    }
}

/// The lock's name, user, password or prefix. It never points into the lock itself, because the
/// caller may move the lock.
#[expect(clippy::large_enum_variant, reason = "there is no heap")]
pub(crate) enum Field {
    Copied { bytes: [u8; Self::CAPACITY], length: u16 },
    Borrowed(*const [u8]),
}

impl Field {
    const CAPACITY: usize = 256;

    /// Copies `text`, which must have at most [`Self::CAPACITY`] bytes.
    fn copy(text: &[u8]) -> Self {
        let mut bytes = [0; Self::CAPACITY];
        bytes.iter_mut().zip(text).for_each(|(place, byte)| *place = *byte);
        Self::Copied { bytes, length: text.len().try_into().unwrap_or_default() }
    }
}

impl AsRef<[u8]> for Field {
    fn as_ref(&self) -> &[u8] {
        match self {
            Self::Copied { bytes, length } => bytes.get(..usize::from(*length)).unwrap_or_default(),
            // SAFETY: the caller of `tenure_redis_lock_borrow_password` keeps the bytes valid.
            Self::Borrowed(bytes) => unsafe { &**bytes },
        }
    }
}
