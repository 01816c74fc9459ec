//! The last attempts of scheduled jobs.

use tenure_dialects::{postgres::attempt, sql::Key};
use tenure_store::{AdminFuture, JobAttempt, JobAttempts, LockName};
use tenure_support::sql::admin;

use super::backend::Backend;

impl JobAttempts for Backend {
    fn write<'a>(&'a self, lock: &'a LockName, attempt: &'a JobAttempt) -> AdminFuture<'a, ()> {
        let key = key_of(lock);
        let text = attempt.encode();
        let write = attempt::Write { key, token: attempt.token, record: text.as_bytes() };
        let query = write.to_string();
        Box::pin(async move { self.run_simple(&query).await })
    }

    fn read<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, Option<JobAttempt>> {
        Box::pin(admin::job_attempt(self, attempt::read(key_of(lock))))
    }
}

fn key_of(lock: &LockName) -> Key {
    Key::of(&[lock.as_bytes(), attempt::ADVISORY_SUFFIX].concat())
}
