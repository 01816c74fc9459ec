//! The *marks* by which PostgreSQL's waiters ask releases to notify them. JavaScript keeps each
//! session's state, and passes it to every call.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};
use core::time::Duration;

use tenure_dialects::postgres::marks::{Bucket, Buckets, Marks};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::{
    conversation::dialect,
    js::{
        convert::{FromJs, ToJs},
        declare::{js_struct, typescript},
        host::Key,
    },
};

type Micros = Duration;

typescript!("export type Buckets = number[];");

js_struct! {
    /// The marks of one session.
    Marks: FromJs, ToJs { held: Buckets, in_doubt: Buckets, missing: Buckets, failures: u32 }
}

js_struct! {
    struct MarksQuestion: FromJs { marks: Option<Marks>, wanted: Buckets }
}

js_struct! {
    /// The session's marks, the buckets whose waiters must be woken, and when to call again.
    struct MarksChanged: ToJs { marks: Marks, late: Buckets, retry_after: Option<Micros> }
}

dialect! {
    /// Changes a session's marks towards those that are wanted. The answer is the statement's one
    /// cell, or empty if the statement has failed.
    fn change_marks(
        question: MarksQuestion,
        exchange: Exchange<String, String>,
    ) -> Result<MarksChanged, Stop> {
        let mut marks = question.marks.unwrap_or_default();
        let change = marks.plan(question.wanted);
        let reply = if change.is_empty() { None } else { Some(exchange.send(|| change.to_string())?) };

        let settled = marks.settle(&change, reply.as_ref().map(String::as_bytes));
        Ok(MarksChanged { marks, late: settled.late, retry_after: settled.retry_after })
    }
}

/// Returns the bucket whose mark covers `lock`.
#[wasm_bindgen]
pub fn mark_bucket(lock: &str) -> u32 {
    Bucket::of(lock.as_bytes()).number().into()
}

impl FromJs for Buckets {
    #[inline(never)]
    fn read(key: Key) -> Self {
        Vec::<u32>::read(key).into_iter().filter_map(Bucket::new).collect()
    }
}

impl ToJs for Buckets {
    #[inline(never)]
    fn write(&self, key: Key) {
        let numbers: Vec<u32> = self.iter().map(|bucket| bucket.number().into()).collect();
        numbers.write(key);
    }
}
