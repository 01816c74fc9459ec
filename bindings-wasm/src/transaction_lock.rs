//! The dialect of a transaction's lock, for `tenure/transaction`. JavaScript sends the statements.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};

use tenure_dialects::postgres::transaction_lock::{
    Evidence, InvalidKey, Key, LONG_WAIT, Refusal, Reply, Request, Round, Step,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{
        convert::{FromJs as _, ToJs as _},
        declare::{js_enum, js_struct},
    },
    vocabulary::Micros,
};

js_struct! {
    /// Without a name, the key is the `numbers`, in decimal.
    struct TransactionLockRequest: FromJs {
        name: Option<String>,
        numbers: Vec<String>,
        is_shared: bool,
        timeout: Option<Micros>,
        is_cancellable: bool,
        has_status: bool,
    }
}

js_struct! {
    /// After the step `warn`, the reply before it is given again, with `has_warned`.
    struct TransactionLockReply: FromJs {
        cell: String,
        is_first: bool,
        is_in_transaction: Option<bool>,
        elapsed: Micros,
        has_warned: bool,
    }
}

js_enum! {
    enum TransactionLockStep: ToJs {
        Send { statements: Vec<String> },
        Warn { statements: Vec<String> },
        Held,
        Busy,
        InvalidKey { message: String },
        UnsafeServer { message: String },
        Misuse { message: String },
    }
}

/// Returns the `TransactionLockStep` after a `TransactionLockReply`, or without one the first step.
#[wasm_bindgen]
pub fn transaction_lock_step(request: &JsValue, reply: &JsValue) -> Result<JsValue, JsValue> {
    let request = TransactionLockRequest::from_js(request)?;
    let reply = Option::<TransactionLockReply>::from_js(reply)?;
    let step = match to_request(&request) {
        Ok(request) => to_js_step(next(request, reply.as_ref())),
        Err(invalid) => TransactionLockStep::InvalidKey { message: invalid.to_string() },
    };
    Ok(step.to_js())
}

/// Returns the message that refuses a pool.
#[wasm_bindgen]
pub fn transaction_lock_pool() -> JsValue {
    Refusal::Pool.to_string().to_js()
}

/// Returns the message that refuses another database, up to its name.
#[wasm_bindgen]
pub fn transaction_lock_other_database() -> JsValue {
    Refusal::OtherDatabase.to_string().to_js()
}

fn to_request(request: &TransactionLockRequest) -> Result<Request, InvalidKey> {
    let key = match &request.name {
        Some(name) => Key::of_name(name.as_bytes())?,
        None => {
            // A number that does not even fit here is out of range too.
            let parse = |text: &String| text.parse::<i64>().map_or(i128::MAX, i128::from);
            Key::of_numbers(&request.numbers.iter().map(parse).collect::<Vec<_>>())?
        }
    };
    let evidence = if request.has_status { Evidence::Status } else { Evidence::Setting };
    Ok(Request {
        key,
        is_shared: request.is_shared,
        timeout: request.timeout,
        is_cancellable: request.is_cancellable,
        evidence,
        warn_after: Some(LONG_WAIT),
    })
}

fn next(mut request: Request, reply: Option<&TransactionLockReply>) -> Step {
    let Some(reply) = reply else { return Step::Send(request.first()) };
    if reply.has_warned {
        request.warn_after = None;
    }
    request.next(Reply {
        cell: &reply.cell,
        is_first: reply.is_first,
        is_in_transaction: reply.is_in_transaction,
        elapsed: reply.elapsed,
    })
}

fn to_js_step(step: Step) -> TransactionLockStep {
    match step {
        Step::Send(round) => TransactionLockStep::Send { statements: texts(round) },
        Step::Warn(round) => TransactionLockStep::Warn { statements: texts(round) },
        Step::Held => TransactionLockStep::Held,
        Step::Busy => TransactionLockStep::Busy,
        Step::Refuse(refusal @ (Refusal::Standby | Refusal::Yugabyte)) => {
            TransactionLockStep::UnsafeServer { message: refusal.to_string() }
        }
        Step::Refuse(refusal) => TransactionLockStep::Misuse { message: refusal.to_string() },
    }
}

fn texts(round: Round) -> Vec<String> {
    round.statements().map(|statement| statement.to_string()).collect()
}
