//! Encodes lock requests as Redis commands, and decodes the replies.
//!
//! No state is kept between calls. A request's `round` counts its replies so far: round 1 means
//! that the server lacked the script, so that the request is sent again with its source.

use core::{ffi::c_char, fmt::Write as _};

use tenure_core::{Failure, Nonce};
use tenure_dialects::redis::{
    Answer, Ask, Conversation, DialectError, ErrorReply, Layout, Namespace, Script, Step,
    fence::key_prefix,
    quorum,
    resp::{self, Malformed, Value},
    start,
};

use crate::{
    boundary::{OutParam, bytes, call, concatenate, read, zeroed_buffer},
    input::{kinds, tenure_input, tenure_reply},
    output::{tenure_request, tenure_request_kind::*},
    sql::nul_terminated,
    tenure_result::{self, *},
    text::Text,
};

/// Encodes a request as a Redis command. `lock` is the name of a key. The server must be
/// standalone; Redis Cluster is not supported. A grant's token is raised to the server's time in
/// microseconds, so it needs 64 bits.
///
/// A command takes at most 2000 bytes plus twice the length of the name. With
/// TENURE_ERROR_BUFFER_TOO_SMALL, `length` is the required size. A `length` of 0 means that there
/// is nothing to send and no reply to wait for.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_encode(
    request: *const tenure_request,
    lock: *const c_char,
    lock_length: usize,
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        let exchange = start(Layout::Standalone, lock, request.try_into()?);
        let (_, step) = resume(&request, exchange);
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { encode(step, buffer, capacity, length) }
    })
}

/// Like tenure_redis_encode(), but tokens count from 1, like `tokens=counter` in an address. They go
/// back if the server loses data, and stay small only if every client of the database counts.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_encode_with_counter_tokens(
    request: *const tenure_request,
    lock: *const c_char,
    lock_length: usize,
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        let exchange = start(Layout::Standalone, lock, request.try_into()?);
        let (_, mut step) = resume(&request, exchange);
        if let Step::Send(command) = &mut step {
            // Without a prefix, the keys need no buffer.
            let counting = Namespace::default().with_clock_tokens(false);
            *command = counting.apply(command, &mut []).ok_or(TENURE_ERROR_UNSUPPORTED)?;
        }
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { encode(step, buffer, capacity, length) }
    })
}

/// Like tenure_redis_encode(), for a request from a tenure_quorum to one of its servers. `node`
/// points to the server's 16-byte ID, which TENURE_REDIS_CENSUS returns as 32 hexadecimal digits.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_encode_for_node(
    request: *const tenure_request,
    node: *const u8,
    lock: *const c_char,
    lock_length: usize,
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let node = Nonce::from_bytes(unsafe { read(node.cast()) }?);
        let exchange = quorum::start(node, lock, request.try_into()?);
        let (_, step) = resume(&request, exchange);
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { encode(step, buffer, capacity, length) }
    })
}

/// Decodes the reply to a request from the bytes received since it was sent.
///
/// On TENURE_OK, pass `input` to the state machine. On TENURE_INCOMPLETE, receive more bytes. On
/// TENURE_AGAIN, the server did not have the script cached: encode the request again and send it.
/// With TENURE_OK and TENURE_AGAIN, `used` is the length of the reply.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_decode(
    request: *mut tenure_request,
    received: *const u8,
    received_length: usize,
    input: *mut tenure_input,
    used: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (sent, received) = unsafe { (read(request)?, bytes(received, received_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, input, used) =
            unsafe { (OutParam::at(request)?, OutParam::at(input)?, OutParam::at(used)?) };

        let (value, length) = resp::decode(received)?.ok_or(TENURE_INCOMPLETE)?;
        let answer = Answer::from(value);
        let quorum_kinds = [TENURE_REQUEST_LOCK, TENURE_REQUEST_RAISE].map(|kind| kind as u32);
        // Decoding needs neither the node's ID nor the lock's name, so both are placeholders.
        let outcome = if quorum_kinds.contains(&sent.kind) {
            let exchange = quorum::start(Nonce::from_bytes([0; 16]), b"", sent.try_into()?);
            advance(resume(&sent, exchange), answer)?.map(|result| result.map(tenure_reply::from))
        } else {
            let exchange = start(Layout::Standalone, b"", sent.try_into()?);
            advance(resume(&sent, exchange), answer)?.map(|result| result.map(tenure_reply::from))
        };

        used.put(length);
        let Some(outcome) = outcome else {
            request.put(tenure_request { round: 1, ..sent });
            return Err(TENURE_AGAIN);
        };
        input.put(tenure_input::outcome(sent.op, outcome));
        Ok(())
    })
}

/// Returns the NUL-terminated source of a script for EVAL, or NULL if `script` is not a
/// tenure_redis_script_kind.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_redis_script(script: u32) -> *const c_char {
    macro_rules! text {
        ($script:expr) => {{
            static C_STRING: [u8; $script.source.len() + 1] = nul_terminated($script.source);
            C_STRING.as_ptr().cast()
        }};
    }
    match tenure_redis_script_kind::read(script) {
        Ok(TENURE_REDIS_INSTALL) => text!(Script::INSTALL),
        Ok(TENURE_REDIS_WRITE) => text!(Script::WRITE),
        Ok(TENURE_REDIS_CENSUS) => text!(Script::CENSUS),
        Err(_) => core::ptr::null(),
    }
}

/// Scripts that your program runs itself, outside any state machine.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_redis_script_kind {
    /// Raises the fence of data kept in Redis. A new holder runs it before its first read. Key: the
    /// fence. Argument: the token. Returns "installed", or "stale" and the highest token.
    TENURE_REDIS_INSTALL = 1,
    /// Sets a key if the fence admits the token. Keys: the fence and the key to set. Arguments: the
    /// token and the value. Returns "written", or "stale" and the highest token. To fence a script
    /// of your own, start it with the lines before the second SET.
    TENURE_REDIS_WRITE = 2,
    /// Reports a server's membership in a quorum. Key: "__tenure:1:quorum". Returns "seated", the
    /// node ID, the quorum ID and the number of nodes; any other reply means that the server does
    /// not vote. All servers must report the same quorum and its full size. A Rust client forms the
    /// quorum when it first connects.
    TENURE_REDIS_CENSUS = 3,
}
use tenure_redis_script_kind::*;

kinds!(tenure_redis_script_kind { TENURE_REDIS_INSTALL, TENURE_REDIS_WRITE, TENURE_REDIS_CENSUS });

/// Writes the key under which Tenure's clients keep the fence `name`, without a NUL, and its length.
/// After TENURE_ERROR_BUFFER_TOO_SMALL, `length` is the required size. `buffer` must not overlap `name`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_fence_key(
    name: *const c_char,
    name_length: usize,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let name = unsafe { bytes(name.cast(), name_length) }?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { concatenate(key_prefix(name).as_bytes(), name, buffer.cast(), capacity, length) }
    })
}

/// Describes an error reply from Redis and how to fix it. Writes at most `capacity` bytes to
/// `text`, including the terminating NUL. The text is empty if the reply is not an error.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_explain(
    received: *const u8,
    received_length: usize,
    text: *mut c_char,
    capacity: usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let received = unsafe { bytes(received, received_length) }?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let text = unsafe { zeroed_buffer(text.cast(), capacity) }?;
        let Some((_, rest)) = text.split_last_mut() else {
            return Err(TENURE_ERROR_BUFFER_TOO_SMALL);
        };
        if let Some((Value::Error(line), _)) = resp::decode(received)? {
            // A text that does not fit is truncated.
            let _ = write!(Text(rest), "{}", ErrorReply::read(line));
        }
        Ok(())
    })
}

/// A conversation with Redis, and its current step.
pub(crate) type Exchange<'a, A> = (Conversation<'a, A>, Step<'a, <A as Ask>::Reply>);

/// Brings a new exchange to the round that `request` has reached. Only a NOSCRIPT error leads to a
/// second round, so that error is replayed.
///
/// Each call from C starts a new exchange, so that no pointer from C has to outlive the call.
pub(crate) fn resume<'a, A: Ask>(
    request: &tenure_request,
    (mut conversation, mut step): Exchange<'a, A>,
) -> Exchange<'a, A> {
    if request.round > 0 && matches!(step, Step::Send(_)) {
        step = conversation.next(Answer::Error(b"NOSCRIPT"));
    }
    (conversation, step)
}

/// Writes the step's command to the caller's buffer, and its length even if it does not fit.
///
/// # Safety
///
/// The pointers follow the rules in tenure.h.
pub(crate) unsafe fn encode<R>(
    step: Step<'_, R>,
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> Result<(), tenure_result> {
    // SAFETY: guaranteed by the caller.
    let length = unsafe { OutParam::at(length) }?;
    let command = match step {
        Step::Send(command) => command,
        Step::Done(outcome) => {
            outcome?;
            length.put(0);
            return Ok(());
        }
    };
    let needed = resp::encoded_len(command.args());
    if needed <= capacity {
        // SAFETY: guaranteed by the caller.
        let written = resp::encode(command.args(), unsafe { zeroed_buffer(buffer, needed) }?);
        debug_assert!(written.is_ok(), "the buffer has the encoded length");
    }
    length.put(needed);
    if needed <= capacity { Ok(()) } else { Err(TENURE_ERROR_BUFFER_TOO_SMALL) }
}

/// Passes `answer` to the conversation. Returns the request's outcome, or `None` if the request
/// must be sent again.
pub(crate) fn advance<A: Ask>(
    (mut conversation, step): Exchange<'_, A>,
    answer: Answer<'_>,
) -> Result<Option<Result<A::Reply, Failure>>, tenure_result> {
    let Step::Send(_) = step else { return Err(TENURE_ERROR_UNSUPPORTED) };
    Ok(match conversation.next(answer) {
        Step::Send(_) => None,
        Step::Done(outcome) => Some(outcome.map_err(DialectError::failure)),
    })
}

impl From<Malformed> for tenure_result {
    fn from(_: Malformed) -> Self {
        TENURE_ERROR_MALFORMED
    }
}

impl From<DialectError> for tenure_result {
    fn from(error: DialectError) -> Self {
        match error {
            DialectError::ReservedName => TENURE_ERROR_NAME,
            DialectError::TermTooShort => TENURE_ERROR_TERM,
            DialectError::Garbled => TENURE_ERROR_MALFORMED,
            DialectError::Unsupported | DialectError::Answered(_) | _ => TENURE_ERROR_UNSUPPORTED,
        }
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use tenure_core::{NodeRequest, RequestKind, Token};

    use super::*;

    /// A command is longest when it carries its script, because the server has not cached it.
    #[test]
    fn commands_fit_the_documented_size() {
        let lock = [b'x'; 512];
        let nonce = Nonce::from_bytes([0xab; 16]);
        let term = Duration::from_secs(365 * 86_400);
        let assert_fits = |length: Option<usize>| {
            let length = length.unwrap_or_default();
            assert!((1..=2000 + 2 * lock.len()).contains(&length), "{length} bytes");
        };

        for request in [
            RequestKind::Acquire { nonce, term, block: false },
            RequestKind::Renew { nonce, term },
            RequestKind::Release { nonce },
        ] {
            assert_fits(length_with_script(start(Layout::Standalone, &lock, request)));
        }

        let token = Token::MAX;
        for request in
            [NodeRequest::Lock { nonce, term, guess: token }, NodeRequest::Raise { nonce, token }]
        {
            assert_fits(length_with_script(quorum::start(nonce, &lock, request)));
        }
    }

    fn length_with_script<A: Ask>((mut conversation, _): Exchange<'_, A>) -> Option<usize> {
        match conversation.next(Answer::Error(b"NOSCRIPT")) {
            Step::Send(command) => Some(resp::encoded_len(command.args())),
            Step::Done(_) => None,
        }
    }
}
