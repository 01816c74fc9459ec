//! Runs one transaction of a *fenced call* on PostgreSQL: a call that runs the user's code (the
//! *block*) in a transaction that also checks fencing tokens.
//!
//! A *claim* is a resource and the token to check for it. A call may need several transactions,
//! which JavaScript begins and ends on the user's client.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};
use core::time::Duration;

use tenure_core::Token;
use tenure_dialects::fenced::{
    self, Answer, Attempt, Call, Claim, Error, Progress, Server, Stage, Statement, Step,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    conversation::FenceOffer,
    js::{
        convert::FromJs as _,
        declare::{js_enum, js_struct},
    },
    resumable::{RawOperation, send},
};

js_enum!(Stage: FromJs, ToJs { Probe, Install, Work, WorkAfterInstall });

js_struct! {
    /// What one transaction of a call passes on to the next.
    struct FencedProgress: FromJs, ToJs {
        stage: Stage,
        blocked_at: Option<u32>,
        advisory_setbacks: Option<u32>,
    }
}

js_struct! {
    struct FencedQuestion: FromJs {
        claims: Vec<FenceOffer>,
        progress: FencedProgress,
        newest_token: Option<Token>,
        remaining: Micros,
        idle_timeout: Option<Micros>,
        enclosing: Vec<u32>,
        sends_opening: bool,
    }
}

js_struct! {
    struct FencedStatement: ToJs { text: String, values: Vec<String> }
}

js_enum! {
    enum FencedMessage: ToJs {
        Opening { statements: Vec<FencedStatement>, commits: bool },
        Statement { statement: FencedStatement },
        Block { transaction: u32 },
    }
}

js_struct! {
    /// The first row, or else an SQLSTATE, which is empty if the server sent none.
    struct FencedResponse: FromJs { row: Vec<String>, error: Option<String> }
}

js_enum! {
    enum FencedOutcome: ToJs {
        Commit,
        CommitAndContinue { progress: FencedProgress },
        RollBackAndContinue { progress: FencedProgress },
        Stale { offered: Token, highest: Token },
        Timeout { claim: u32, message: String },
        Misuse { message: String },
        NotCommitted { message: String },
        NotInitialised { message: String },
        Permission { message: String },
        ClientError,
    }
}

type Micros = Duration;

/// Starts one transaction. It takes a `FencedQuestion`, sends each `FencedMessage` for a
/// `FencedResponse`, and ends with a `FencedOutcome`.
#[wasm_bindgen]
pub fn new_fenced_attempt(question: &JsValue) -> Result<RawOperation, JsValue> {
    Ok(RawOperation::new(run(FencedQuestion::from_js(question)?)))
}

/// Returns whether a `COMMIT` that failed with this SQLSTATE may have taken effect.
#[wasm_bindgen]
pub fn fenced_commit_is_unknown(state: &str) -> bool {
    fenced::leaves_commit_unknown(Server::Postgres, state)
}

async fn run(question: FencedQuestion) -> FencedOutcome {
    let claims: Vec<_> = question.claims.iter().map(to_claim).collect();
    let call = Call {
        dialect: const { Server::Postgres.dialect() },
        claims: &claims,
        isolation: None,
        idle_timeout: question.idle_timeout,
        enclosing: &question.enclosing,
        is_in_test_transaction: false,
    };
    let progress = to_progress(&question);

    let (mut attempt, mut step) = Attempt::start(&call, progress, question.remaining);
    if question.sends_opening
        && let Some(opening) = attempt.opening(&call)
    {
        let message = FencedMessage::Opening {
            statements: opening.statements.iter().flatten().map(to_js_statement).collect(),
            commits: opening.commits,
        };
        let response: FencedResponse = send(&message).await;
        step = attempt.opened(&call, &response.cells(), response.error.as_deref());
    }

    loop {
        step = match step {
            Step::Send(statement) => {
                let message = FencedMessage::Statement { statement: to_js_statement(&statement) };
                let response: FencedResponse = send(&message).await;
                let done = Answer::Done { row: &response.cells(), is_autocommit: false };
                attempt.next(&call, response.error.as_deref().map_or(done, Answer::Error))
            }
            Step::RunBlock(transaction) => {
                send::<()>(&FencedMessage::Block { transaction }).await;
                attempt.after_block(&call)
            }
            Step::Commit => return FencedOutcome::Commit,
            Step::CommitAndContinue(next) => {
                return FencedOutcome::CommitAndContinue { progress: to_js_progress(next) };
            }
            Step::RollBackAndContinue(next) => {
                return FencedOutcome::RollBackAndContinue { progress: to_js_progress(next) };
            }
            Step::Fail(error) => return failure(error),
        };
    }
}

impl FencedResponse {
    fn cells(&self) -> Vec<&str> {
        self.row.iter().map(String::as_str).collect()
    }
}

fn to_js_statement(statement: &Statement<'_>) -> FencedStatement {
    FencedStatement {
        text: statement.to_string(),
        values: statement.values().map(|value| value.to_string()).collect(),
    }
}

fn to_claim(offer: &FenceOffer) -> Claim<'_> {
    Claim { name: offer.resource.as_bytes(), token: offer.token }
}

fn to_progress(FencedQuestion { progress, newest_token, .. }: &FencedQuestion) -> Progress {
    Progress {
        stage: progress.stage,
        blocked_at: progress.blocked_at.map(|index| index as usize),
        advisory_setbacks: progress.advisory_setbacks.unwrap_or(0),
        newest_token: *newest_token,
    }
}

fn to_js_progress(progress: Progress) -> FencedProgress {
    FencedProgress {
        stage: progress.stage,
        blocked_at: progress.blocked_at.map(|index| index as u32),
        advisory_setbacks: Some(progress.advisory_setbacks),
    }
}

fn failure(error: Error) -> FencedOutcome {
    let message = error.to_string();
    match error {
        Error::Stale { stale, .. } => {
            FencedOutcome::Stale { offered: stale.offered, highest: stale.highest }
        }
        Error::Blocked { claim, .. } => FencedOutcome::Timeout { claim: claim as u32, message },
        Error::Aborted | Error::Ended => FencedOutcome::NotCommitted { message },
        Error::NotInitialised => FencedOutcome::NotInitialised { message },
        Error::Permission => FencedOutcome::Permission { message },
        Error::Client => FencedOutcome::ClientError,
        Error::NameTooLong { .. }
        | Error::Nested
        | Error::AlreadyOpen
        | Error::NoTransaction
        | Error::InstallUndone
        | Error::Garbled => FencedOutcome::Misuse { message },
    }
}
