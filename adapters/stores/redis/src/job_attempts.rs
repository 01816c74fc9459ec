//! The last attempts of scheduled jobs.

use tenure_dialects::redis::{Answer, Ask, attempt};
use tenure_store::{AdminFuture, JobAttempt, JobAttempts, LockName};

use crate::client::Client;

impl JobAttempts for Client {
    fn write<'a>(&'a self, lock: &'a LockName, attempt: &'a JobAttempt) -> AdminFuture<'a, ()> {
        Box::pin(async move {
            let key = key_of(lock);
            let text = attempt.encode();
            self.run_once(attempt::write(&key, attempt.token, text.as_bytes())).await.map(drop)
        })
    }

    fn read<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, Option<JobAttempt>> {
        Box::pin(async move { self.run_once(attempt::read(&key_of(lock), ReadAttempt)).await })
    }
}

fn key_of(lock: &LockName) -> Vec<u8> {
    [attempt::key_prefix(lock.as_bytes()).as_bytes(), lock.as_bytes()].concat()
}

struct ReadAttempt;

impl Ask for ReadAttempt {
    type Reply = Option<JobAttempt>;

    fn read(&self, answer: Answer<'_>) -> Option<Self::Reply> {
        let Answer::Text(stored) = answer else { return None };
        Some(JobAttempt::decode_with_token(stored))
    }
}
