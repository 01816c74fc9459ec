//! Simulates several hosts that start the same scheduled job. The job must run exactly when it is
//! due (S40, S42), and a skip must cause a warning except in the documented cases (S43).
//!
//! The hosts share a *record*: a time before which all runs are done. A *period check* reads it
//! before the job and raises it after a success, or before the job with `no_retry` or `at_least`.
//!
//! Each start is a process with a real `Lease` and a real `PeriodCheck`. The record is a real
//! `Fence`. Clocks are skewed, processes crash and pause, jobs fail or are told to stop, requests
//! fail, and the schedule is edited on one machine after another.

mod network;
mod oracle;
mod seen;
mod timetable;

use std::time::Duration;

use tenure_core::{
    Event, Failure, Fence, Input, Instant, JobInput, JobProgress, Lease, LeaseConfig, OpId, Output,
    PeriodCheck, PeriodStep, RecordFailure, RequestKind, Token, Wait,
};

use self::{
    network::Network,
    oracle::{Job, Oracle},
    timetable::Timetable,
};
use crate::{
    clock::{Clock, MILLIS, Micros, SECONDS},
    event_queue::EventQueue,
    random::{Ppm, Random},
    single_lock::SingleLock,
    tally::Tally,
    violation::{Violation, require},
};

/// How long jobs keep being started.
const LENGTH: Micros = 400 * SECONDS;
/// The Unix time at which a run begins.
const EPOCH: Micros = 1_800_000_000 * SECONDS;

const REQUEST_TIMEOUT: Micros = 5 * SECONDS;

/// Runs these seeds of the simulation of periods. `outcomes_only` checks only which jobs run and
/// which skips are silent.
///
/// # Errors
///
/// The first failure, as `INVARIANT broken by seed N` and lines with the reason.
pub fn run_periods(seeds: impl Iterator<Item = u64>, outcomes_only: bool) -> Result<Tally, String> {
    Tally::of(seen::ALL, seeds, |seed, tally| {
        World::new(seed, Oracle::new(outcomes_only, tally)).run()
    })
}

/// An event for a process, or for one of its requests.
enum SimEvent {
    Lease(Input),
    /// Sends the request for the record, if this is still the current attempt.
    Send(u32),
    /// The result of the numbered attempt. It has the fence's token if that was higher than the
    /// value sent, and the record's previous value, which only the oracle sees.
    Answer(u32, Result<(Option<u64>, Micros), RecordFailure>),
    JobExits {
        success: bool,
    },
    Terminate,
    Pause,
    Crash,
    /// A lease request reaches the store.
    LockExecutes(OpId, RequestKind),
    /// A request for the record reaches the fence, with its attempt number and value in seconds.
    FenceExecutes(u32, u64),
}

/// One start of the scheduled program.
struct Process {
    clock: Clock,
    lease: Lease,
    check: PeriodCheck,
    job: JobProgress,
    /// Whether it has been granted the lock and has not released it, even if it has lost it since.
    busy: bool,
    crashed: bool,
    paused_until: Micros,
    wake_at: Option<Instant>,
    /// The number of the current attempt to read or write the record.
    attempt: u32,
    /// The number and the time of the current request's first attempt.
    first_attempt: (u32, Micros),
}

struct World<'t> {
    random: Random,
    now: Micros,
    events: EventQueue<(usize, SimEvent)>,
    processes: Vec<Process>,
    network: Network,
    ttl: Micros,
    /// The chance of each of a crash, a pause and a termination signal, at each step of a process.
    fault_chance: Ppm,
    lock: SingleLock,
    fence: Fence,
    oracle: Oracle<'t>,
}

impl<'t> World<'t> {
    fn new(seed: u64, oracle: Oracle<'t>) -> Self {
        let mut random = Random::new(seed);
        let mut world = Self {
            network: Network::new(&mut random, LENGTH),
            ttl: random.pick(&[9, 9, 45]) * SECONDS,
            fault_chance: random.pick(&[0, 30_000, 100_000]),
            random,
            now: 0,
            events: EventQueue::new(),
            processes: Vec::new(),
            lock: SingleLock::default(),
            fence: Fence::new(),
            oracle,
        };

        // The schedule before and after it is edited. Half of the runs keep it unchanged.
        let before = Timetable::random(&mut world.random);
        let after = if world.random.coin() { before } else { Timetable::random(&mut world.random) };
        let skew = world.random.pick(&[0, 2, 2, 30, 300]) * SECONDS;

        // Add two to four machines.
        for _ in 0..world.random.between(2, 4) {
            // The clock drifts by up to 400 ppm in either direction.
            let rate = world.random.between(0, 800) as i32 - 400;
            let clock = Clock::new(EPOCH + world.random.between(0, skew), rate);
            world.add_machine(&clock, [before, after]);
        }
        world
    }

    /// Plans each start on one machine: at the boundaries of its periods, or at any time.
    fn add_machine(&mut self, clock: &Clock, [before, after]: [Timetable; 2]) {
        let edited = self.random.between(LENGTH / 3, LENGTH / 2);
        let punctual = self.random.coin();
        let mut at = 0;
        while at < LENGTH {
            let timetable = if at < edited { before } else { after };
            let intended = match clock.read(at) {
                now if punctual => timetable.period(now).1,
                now => now + self.random.between(1, timetable.length),
            };
            at = clock.when(at, intended);
            let lateness = self.random.pick(&[0, SECONDS, SECONDS, timetable.length]);
            let start = at + self.random.between(0, lateness);
            self.add_process(clock, timetable, intended, start);
        }
    }

    fn add_process(
        &mut self,
        clock: &Clock,
        timetable: Timetable,
        intended: Micros,
        start: Micros,
    ) {
        let id = self.processes.len();
        let now = clock.read(start);
        let scheduled = timetable.scheduled(intended, now);
        self.oracle.launched(timetable, scheduled);
        let check = PeriodCheck::new(timetable.schedule(scheduled), Duration::from_micros(now));
        let check = check.unwrap_or_else(|error| unreachable!("{timetable:?}: {error}"));
        let pause = Duration::from_secs(1);
        let config = LeaseConfig::builder().ttl(Duration::from_micros(self.ttl));
        let config = config.poll_pause(pause, 3 * pause).build();
        self.processes.push(Process {
            clock: clock.clone(),
            lease: Lease::new(config.unwrap_or_else(|error| unreachable!("{error}")), id as u32),
            check,
            job: JobProgress::default(),
            busy: false,
            crashed: false,
            paused_until: 0,
            wake_at: None,
            attempt: 0,
            first_attempt: (0, 0),
        });
        let wait = Wait::Until(Instant::from_micros(now + self.random.between(0, 90 * SECONDS)));
        let acquire = Input::Acquire { entropy: self.random.bytes(), wait };
        self.events.add(start, (id, SimEvent::Lease(acquire)));
    }

    fn run(mut self) -> Result<(), Violation> {
        while let Some((now, (id, sim_event))) = self.events.pop() {
            self.now = now;
            // Every wait, job and retry is bounded, so every process ends.
            require(now < 4 * LENGTH, "C6", || format!("process {id} does not end"))?;
            self.dispatch(id, sim_event)?;
        }
        Ok(())
    }

    fn dispatch(&mut self, id: usize, sim_event: SimEvent) -> Result<(), Violation> {
        let process = &mut self.processes[id];
        match sim_event {
            // A request outlives its sender.
            SimEvent::LockExecutes(op, kind) => {
                let reply = self.lock.execute(self.now, kind);
                self.transmit(id, SimEvent::Lease(Input::Reply { op, reply, as_of: None }));
            }
            SimEvent::FenceExecutes(attempt, seconds) => {
                let abandoned = process.crashed || !process.busy;
                let before = self.oracle.executed(id, seconds, abandoned);
                let stale = self.fence.admit(Token::new(seconds).unwrap_or(Token::MAX)).err();
                let higher = stale.map(|stale| stale.highest.get());
                self.transmit(id, SimEvent::Answer(attempt, Ok((higher, before))));
            }
            _ if process.crashed => {}
            _ if self.now < process.paused_until => {
                self.events.add(process.paused_until, (id, sim_event));
            }
            SimEvent::Crash => {
                process.crashed = true;
                if std::mem::take(&mut process.busy) {
                    self.oracle.job_ends(id, Job::Failed);
                    self.oracle.allow_repeat(id, seen::TWICE_CRASH);
                }
            }
            SimEvent::Pause => {
                process.paused_until = self.now + self.random.between(1, 2 * self.ttl);
            }
            SimEvent::Lease(input) => self.drive(id, input)?,
            SimEvent::Send(attempt) if attempt == process.attempt => self.send(id)?,
            SimEvent::Answer(attempt, result) if attempt == process.attempt => {
                process.attempt += 1;
                self.answer(id, result)?;
            }
            SimEvent::Send(_) | SimEvent::Answer(..) => {}
            SimEvent::Terminate => {
                process.job.handle(JobInput::Stop);
                self.oracle.job_ends(id, Job::Stopped);
            }
            SimEvent::JobExits { success } => self.job_exits(id, success)?,
        }
        Ok(())
    }

    fn drive(&mut self, id: usize, input: Input) -> Result<(), Violation> {
        let now = Instant::from_micros(self.reading(id));
        self.processes[id].lease.handle(now, input);
        let mut granted = false;
        loop {
            match self.processes[id].lease.poll() {
                Output::Request { op, kind, .. } => {
                    if self.network.refusal(&mut self.random, self.now, true).is_some() {
                        let refused = Failure::Refused { permanent: false, retry_after: None };
                        let failure = self.random.pick(&[Failure::NotSent, refused]);
                        self.within(MILLIS, id, SimEvent::Lease(Input::Failed { op, failure }));
                    } else {
                        self.transmit(id, SimEvent::LockExecutes(op, kind));
                    }
                }
                Output::Event { event: Event::Acquired { .. }, .. } => granted = true,
                Output::Event { event, .. } => {
                    self.processes[id].job.handle(JobInput::Lease(event));
                    if matches!(event, Event::Stopping { .. } | Event::Lost { .. }) {
                        self.oracle.job_ends(id, Job::Stopped);
                    }
                }
                Output::Wait(next) => {
                    let Process { clock, wake_at, .. } = &mut self.processes[id];
                    if let Some(next) = next
                        && *wake_at != Some(next)
                    {
                        *wake_at = Some(next);
                        let at = clock.when(self.now + 1, next.as_micros());
                        self.events.add(at, (id, SimEvent::Lease(Input::Tick)));
                    }
                    return if granted { self.granted(id) } else { Ok(()) };
                }
            }
        }
    }

    fn granted(&mut self, id: usize) -> Result<(), Violation> {
        for other in (0..self.processes.len()).filter(|other| self.processes[*other].busy) {
            require(!self.holds(other), "S1", || format!("{id} and {other} hold the lock"))?;
            self.oracle.allow_repeat(other, seen::TWICE_LOST);
        }
        self.processes[id].busy = true;
        self.oracle.granted(id);
        self.proceed(id)
    }

    /// Performs the next step of the period check.
    fn proceed(&mut self, id: usize) -> Result<(), Violation> {
        let now = self.reading(id);
        let step = self.processes[id].check.poll();
        let starts_job = step == PeriodStep::Run && self.holds(id);
        let span = if starts_job { self.random.pick(&[1, 10, 30]) * SECONDS } else { 40 * MILLIS };
        for fault in [SimEvent::Crash, SimEvent::Pause, SimEvent::Terminate] {
            if self.random.chance(self.fault_chance) {
                self.within(span, id, fault);
            }
        }
        match step {
            PeriodStep::Raise { .. } => {
                let process = &mut self.processes[id];
                process.first_attempt = (process.attempt, now);
                return self.send(id);
            }
            PeriodStep::Run if starts_job => {
                self.processes[id].job = JobProgress::default();
                let success = self.random.chance(700_000);
                self.within(span, id, SimEvent::JobExits { success });
                return self.oracle.job_starts(id);
            }
            PeriodStep::Run => self.oracle.tally.count(seen::LOST_BEFORE_JOB),
            PeriodStep::Recorded => {}
            skip => self.oracle.skips(id, skip, now)?,
        }
        self.release(id)
    }

    fn send(&mut self, id: usize) -> Result<(), Violation> {
        let Process { check, attempt, .. } = &self.processes[id];
        let attempt = *attempt;
        let PeriodStep::Raise { seconds } = check.poll() else {
            unreachable!("only an answer changes the step");
        };
        if let Some(failure) = self.network.refusal(&mut self.random, self.now, false) {
            self.within(50 * MILLIS, id, SimEvent::Answer(attempt, Err(failure)));
        } else {
            self.transmit(id, SimEvent::FenceExecutes(attempt, seconds));
            let timeout = SimEvent::Answer(attempt, Err(RecordFailure::Temporary));
            self.events.add(self.now + REQUEST_TIMEOUT, (id, timeout));
        }
        self.oracle.sends(id, seconds)
    }

    fn answer(
        &mut self,
        id: usize,
        result: Result<(Option<u64>, Micros), RecordFailure>,
    ) -> Result<(), Violation> {
        let now = self.reading(id);
        let holds = self.holds(id);
        let Process { check, attempt, first_attempt: (first, since), .. } = &mut self.processes[id];
        let failure = match result {
            Ok((higher, before)) => {
                if self.oracle.job(id) == Job::Succeeded {
                    self.oracle.tally.count_if(*attempt > *first + 1, seen::RECORD_RETRIED);
                    self.oracle.tally.count_if(!holds, seen::RECORD_AFTER_LOSS);
                }
                self.oracle.answered(id, before, now);
                check.handle(Duration::from_micros(now), higher);
                return self.proceed(id);
            }
            Err(failure) => failure,
        };
        let elapsed = Duration::from_micros(now - *since);
        if let Some(pause) = check.retry(failure, elapsed, Duration::from_micros(self.ttl)) {
            self.events.add(self.now + pause.as_micros() as Micros, (id, SimEvent::Send(*attempt)));
            return Ok(());
        }
        self.oracle.gave_up(id, failure, now - *since, self.ttl);
        self.release(id)
    }

    fn job_exits(&mut self, id: usize, success: bool) -> Result<(), Violation> {
        self.oracle.job_ends(id, if success { Job::Succeeded } else { Job::Failed });
        let Process { check, job, .. } = &mut self.processes[id];
        job.handle(JobInput::Ended);
        if success && !job.was_told_to_stop() {
            check.succeeded();
            return self.proceed(id);
        }
        self.release(id)
    }

    fn release(&mut self, id: usize) -> Result<(), Violation> {
        self.processes[id].busy = false;
        self.drive(id, Input::Release)
    }

    fn transmit(&mut self, id: usize, message: SimEvent) {
        if let Some(delay) = self.network.delay(&mut self.random) {
            self.events.add(self.now + delay, (id, message));
        }
    }

    fn within(&mut self, longest: Micros, id: usize, sim_event: SimEvent) {
        self.events.add(self.now + self.random.between(1, longest), (id, sim_event));
    }

    fn holds(&self, id: usize) -> bool {
        self.processes[id].lease.held(Instant::from_micros(self.reading(id))).is_some()
    }

    fn reading(&self, id: usize) -> Micros {
        self.processes[id].clock.read(self.now)
    }
}
