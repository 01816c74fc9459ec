//! Sorts jobs by what may run at the same time as them.

use super::job::Job;

#[derive(Default)]
pub(crate) struct Queues {
    /// Tests that fill the machine by themselves. Only background jobs run beside one.
    pub(crate) heavy: Vec<Job>,
    /// Tests that mostly wait for servers and TTLs.
    pub(crate) waiting: Vec<Job>,
    /// Jobs that only compute and depend on no timing.
    pub(crate) background: Vec<Job>,
    /// Jobs that need an otherwise idle machine.
    pub(crate) alone: Vec<Job>,
}

impl Queues {
    /// Adds a job that takes libtest's arguments to the `waiting` queue. It skips the tests named
    /// in `alone`, each of which becomes a separate job in the `alone` queue.
    pub(crate) fn split(&mut self, job: Job, alone: &[&str]) {
        self.alone.extend(alone.iter().map(|test| job.only(test)));
        self.waiting.push(job.select(alone.iter().flat_map(|test| ["--skip", test])));
    }

    pub(crate) fn is_empty(&self) -> bool {
        [&self.heavy, &self.waiting, &self.background, &self.alone].into_iter().all(Vec::is_empty)
    }

    pub(crate) fn into_jobs(self) -> Vec<Job> {
        [self.heavy, self.waiting, self.background, self.alone].concat()
    }
}
