//! The steps of a run: connecting to the store, waiting for the locks, holding and releasing them.

use std::{ffi::OsString, time::Duration};

use tenure::{
    Access, AcquireError, Clock as _, Due, ErrorKind, Instant, Lock, LockBuilder, LossReason,
    MultiGuard, ReadToken, Released, StoreAddress, StoreError, SystemClock,
};
use tenure_core::TimeLimit;
use tokio::{sync::watch, time::timeout};

use super::{
    ancestors::StoreIdentity,
    grant::Grant,
    invocation::Invocation,
    keeper::{Inheritance, Keeper},
    release::Releases,
    report::Report,
    request::Request,
    schedule,
    signals::Signals,
    supervision::{self, Ending, Plan, Work},
    target::{self, Target},
    waiting::{self, SHORT_WAIT},
    wire::Leftovers,
};
use crate::{
    args::Timeouts,
    exit::{self, Failure},
    platform, secrets,
    seen::SeenToken,
    store::{self, Address},
    variables,
};

/// A client that wants locks, so that a command can run under them.
pub(crate) struct Holder<'a> {
    address: Address,
    store_identity: StoreIdentity,
    /// The main lock comes first.
    targets: Vec<Target>,
    /// What is left of `--wait` after connecting.
    wait: Option<Duration>,
    /// The timeout for reading a period's record after a short `--wait`. A short wait begins with a
    /// single attempt, after which that read would otherwise be allowed half the TTL.
    check_limit: Option<Duration>,
    /// The value of `--at-most`, and the time limit for it, which starts at the grant.
    at_most: Option<(Duration, TimeLimit)>,
    granted_at: Instant,
    /// The index of the target that the store has last refused.
    contended: watch::Receiver<usize>,
    /// The last failure of a request.
    last_failure: watch::Receiver<Failure>,
    releases: Releases,
    signals: Signals,
    report: &'a Report,
    /// Whether the last wait ended without a grant, and may have left an entry in the store.
    needs_clean_up: bool,
    /// Whether that clean-up is retried like a release.
    retries_clean_up: bool,
    request: &'a Request,
}

/// How a wait ended.
pub(crate) enum Outcome<G> {
    Granted(G),
    Denied(AcquireError),
    /// This process could not run the command even with the lock.
    Failed(Failure),
    /// The caller's own process tree holds the lock. That has been reported.
    SelfDeadlock,
    /// A signal ended the wait. This is the exit code for it.
    Interrupted(u8),
}

impl<'a> Holder<'a> {
    /// Opens the store, calls `work`, and reports its failure. Returns the exit code.
    pub(crate) async fn run<C>(
        request: Request,
        command: Result<C, Failure>,
        work: impl AsyncFnOnce(&mut Holder<'_>, &C) -> Result<u8, Failure>,
    ) -> Result<u8, Failure> {
        let also: Vec<_> = request.locks.iter().skip(1).map(|(name, _)| &**name).collect();
        let report = |name, also| Report::new(name, also, request.lease.json, request.lease.quiet);
        let command = match request.check().and(command) {
            Ok(command) => command,
            Err(failure) => return report(secrets::redact(request.name()), &[]).failed(failure),
        };
        let report = report(request.name().clone(), &also);
        let result = match Holder::open(&request, &report).await {
            Ok(Ok(mut holder)) => {
                let result = work(&mut holder, &command).await;
                holder.clean_up().await;
                result
            }
            Ok(Err(code)) => Ok(code),
            Err(failure) => Err(failure),
        };
        result.or_else(|failure| report.failed(failure))
    }

    /// Connects to the store, and configures the locks. Returns the exit code instead if a signal
    /// comes first.
    async fn open(request: &'a Request, report: &'a Report) -> Result<Result<Self, u8>, Failure> {
        for (name, _) in &request.locks {
            store::lock_name(name)?;
        }
        let address = Address::of(request.lease.store.clone())?;
        report.set_store(address.to_string());
        for (name, _) in &request.locks {
            if let Some(warning) = store::name_warning(name) {
                report.advice(&warning);
            }
        }

        let mut signals = Signals::catch().map_err(Failure::system)?;
        let Timeouts { attempt_timeout, release_timeout } = request.lease.timeouts;
        let (store, wait) = tokio::select! {
            connected = waiting::connect(&address, request.wait, attempt_timeout, report) => connected?,
            signal = waiting::fatal(&mut signals) => return Ok(Err(exit::after_signal(signal))),
        };
        report.self_check(&*store, &address);

        // The locks report refusals and failures through these channels.
        let (contended_sender, contended) = watch::channel(0);
        let (failure_sender, last_failure) =
            watch::channel(Failure::unavailable("the store did not answer"));
        let (release_failure_sender, release_failure) =
            watch::channel(last_failure.borrow().clone());
        let targets = request.locks.iter().cloned().enumerate().map(|(index, lock)| {
            let contended_sender = contended_sender.clone();
            let failure_sender = failure_sender.clone();
            let release_failure_sender = release_failure_sender.clone();
            Target::new(lock, request, &address, &store, |builder: LockBuilder| {
                builder
                    .on_contended(move |_| contended_sender.send_modify(|last| *last = index))
                    .on_failure(move |error| {
                        failure_sender.send_replace(error.into());
                    })
                    .on_release_failure(move |error| {
                        release_failure_sender.send_replace(error.into());
                    })
            })
        });
        let targets = targets.collect::<Result<Vec<_>, _>>()?;

        let time_limit = |length| {
            target::time_limit(length, request.lease.grace, targets[0].lock.config())
                .map(|limit| (length, limit))
        };
        let is_short =
            wait.is_some_and(|left| left < SHORT_WAIT) && request.wait != Some(Duration::ZERO);
        Ok(Ok(Self {
            check_limit: is_short.then_some(SHORT_WAIT),
            store_identity: StoreIdentity::of(&address, &*store),
            at_most: request.at_most.map(time_limit).transpose()?,
            granted_at: Instant::NEVER,
            address,
            targets,
            wait,
            contended,
            last_failure,
            releases: Releases { timeout: release_timeout, failure: release_failure },
            signals,
            report,
            needs_clean_up: false,
            retries_clean_up: false,
            request,
        }))
    }

    /// Returns the main lock.
    pub(crate) fn lock(&self) -> &Lock {
        &self.targets[0].lock
    }

    /// Returns all locks, each in its mode.
    pub(super) fn request(&self) -> Result<tenure::Request, Failure> {
        target::request(&self.targets)
    }

    pub(crate) const fn report(&self) -> &'a Report {
        self.report
    }

    /// Calls `acquire` with the time to wait, and meanwhile reports who holds the lock.
    pub(crate) async fn wait<G>(
        &mut self,
        acquire: impl AsyncFn(Option<Duration>) -> Result<G, AcquireError>,
    ) -> Outcome<G> {
        // What happened during an earlier lease has been reported.
        self.last_failure.mark_unchanged();
        self.contended.mark_unchanged();
        self.report.start_waiting();

        let Self { targets, store_identity, report, .. } = self;
        let may_wait = self.wait != Some(Duration::ZERO);
        let acquire = waiting::retry_refused_logins(self.wait, acquire);
        let holders = waiting::report_holders(targets, &mut self.contended, store_identity, report);
        let failures = waiting::report_failures(&mut self.last_failure, report);
        let outcome = tokio::select! {
            biased;
            result = acquire => result.map_or_else(Outcome::Denied, Outcome::Granted),
            signal = waiting::fatal(&mut self.signals) => {
                Outcome::Interrupted(exit::after_signal(signal))
            }
            () = holders, if may_wait => Outcome::SelfDeadlock,
            failure = failures => Outcome::Failed(failure),
        };

        self.granted_at = SystemClock::default().now();
        self.needs_clean_up = !matches!(outcome, Outcome::Granted(_));
        // A login that was refused for the wait is refused for its clean-up too, but a password
        // file may soon be updated.
        let was_refused = matches!(&outcome, Outcome::Denied(AcquireError::Failed(error))
            if matches!(error.kind(), ErrorKind::Authentication | ErrorKind::Permission));
        self.retries_clean_up =
            was_refused || (self.request.for_ticket && matches!(outcome, Outcome::Denied(_)));
        outcome
    }

    /// Waits for `locks`, and announces the grant. Returns the exit code instead if a lock stays held,
    /// which is `if_busy`, or if a signal comes first.
    pub(super) async fn acquire(
        &mut self,
        locks: &tenure::Request,
        if_busy: u8,
    ) -> Result<Result<(MultiGuard, Option<Due>), u8>, Failure> {
        match self.wait(async |wait| waiting::acquire(locks, wait).await).await {
            Outcome::Granted(granted) => {
                self.announce(&granted.0);
                Ok(Ok(granted))
            }
            Outcome::Denied(AcquireError::Busy(_)) => {
                self.report_busy().await;
                Ok(Err(if_busy))
            }
            Outcome::Denied(error) => Err(error.into()),
            Outcome::Failed(failure) => Err(failure),
            Outcome::SelfDeadlock => Ok(Err(if_busy)),
            Outcome::Interrupted(code) => Ok(Err(code)),
        }
    }

    /// Reports who holds the lock that was refused.
    async fn report_busy(&self) {
        let target = &self.targets[*self.contended.borrow()];
        let holders = target.holders().await;
        let behind_writer = target.access == Access::Shared && holders.has_readers();
        self.report.busy(&target.name, &holders, behind_writer);
    }

    /// Awaits the `check` of a period. Returns the exit code instead if a signal comes first.
    pub(super) async fn check<T>(
        &mut self,
        check: impl Future<Output = Result<T, Failure>>,
    ) -> Result<Result<T, Failure>, u8> {
        let check = timeout(self.check_limit.unwrap_or(Duration::MAX), check);
        let late =
            |_| Err(schedule::unchecked(&StoreError::unknown("the store did not answer in time")));
        let failures =
            waiting::each_failure(&mut self.last_failure, |it| self.report.not_checked_yet(it));
        tokio::select! {
            biased;
            output = check => Ok(output.unwrap_or_else(late)),
            signal = waiting::fatal(&mut self.signals) => Err(exit::after_signal(signal)),
            never = failures => match never {},
        }
    }

    /// Records a success. Giving up would repeat the job, so that takes two signals.
    pub(super) async fn record(&mut self, due: &Due) {
        let report = self.report;
        let failures =
            waiting::each_failure(&mut self.last_failure, |it| report.not_recorded_yet(it));
        let notice = || report.advice("still recording the run; another signal gives up");
        let outcome = tokio::select! {
            biased;
            outcome = due.finish() => outcome.map_err(Failure::from),
            () = waiting::fatal_twice(&mut self.signals, notice) => {
                Err(Failure::unavailable("tenure was interrupted"))
            }
            never = failures => match never {},
        };
        match outcome {
            Ok(()) => report.recorded(due.end()),
            Err(failure) => report.not_recorded(&failure),
        }
    }

    /// Reports a grant, and remembers its tokens for the next run.
    pub(crate) fn announce(&self, grant: &dyn Grant) {
        let locks: Vec<_> = self.targets.iter().map(|it| &*it.name).zip(grant.tokens()).collect();
        self.report.acquired(&locks, grant.remaining());
        for (Target { seen, .. }, (name, tokens)) in self.targets.iter().zip(locks) {
            if let Some((seen, token)) = seen.as_ref().zip(tokens.shown()) {
                seen.keep(token);
            }
            if let Some(went_back) = tokens.went_back {
                self.report.token_went_back(name, went_back, seen.as_ref().map(SeenToken::path));
            }
        }
    }

    /// Runs `command`, with these `variables` besides those of the grant, until it ends or must be
    /// stopped. Calls `started` once it has its streams.
    pub(crate) async fn hold(
        &mut self,
        grant: &dyn Grant,
        command: &Invocation,
        variables: Vec<(String, OsString)>,
        leftovers: Leftovers,
        started: impl FnOnce(),
    ) -> Result<(Ending, Work), Failure> {
        let grace = self.lock().config().grace();
        let mut at_most = self.at_most;
        if let Some((_, limit)) = &mut at_most {
            limit.start(self.granted_at);
        }
        let plan = Plan { grace, leftovers, at_most, on_file_store: self.address.is_folder() };
        let Some(basis) = grant.basis() else {
            self.report.lost(plan.reported(grant.loss().unwrap_or(LossReason::Expired)));
            return Ok((Ending::Lost, Work::Failed));
        };

        let inheritance = self.inheritance(grant, variables)?;
        if let Some(program) = command.words().first() {
            tracing::debug!("executing {:?}", secrets::redact(program));
        }
        if let Some(warning) = platform::limitation() {
            self.report.advice(warning);
        }
        let keeper = Keeper::start(command.words(), inheritance, leftovers, grace)
            .map_err(|error| Failure::system(format_args!("cannot start the watchdog: {error}")))?;
        started();

        let signals = &mut self.signals;
        supervision::supervise(grant, basis, plan, keeper, signals, &self.last_failure, self.report)
            .await
    }

    /// Collects what the watchdog and the command inherit: descriptors, variables and marks.
    fn inheritance(
        &self,
        grant: &dyn Grant,
        variables: Vec<(String, OsString)>,
    ) -> Result<Inheritance, Failure> {
        let descriptors = grant.descriptors(self.lock()).map_err(Failure::system)?;
        let mut inheritance = Inheritance { descriptors, variables, marks: Vec::new() };
        for (index, (target, tokens)) in self.targets.iter().zip(grant.tokens()).enumerate() {
            let number = |number: u64| OsString::from(number.to_string());
            for (variable, value) in [
                (variables::NAME, Some(target.name.clone())),
                (variables::TOKEN, tokens.token.map(|token| number(token.get()))),
                (variables::READ_TOKEN, tokens.read_token.map(ReadToken::get).map(number)),
                (variables::SLOT, tokens.slot.map(u64::from).map(number)),
            ] {
                if let Some(value) = value {
                    inheritance.variables.push((variables::numbered(variable, index), value));
                }
            }
            inheritance.marks.push(self.store_identity.mark(target, &tokens));
        }
        if !self.address.is_default() {
            inheritance.variables.push((store::VARIABLE.to_owned(), StoreAddress::WITHHELD.into()));
        }
        Ok(inheritance)
    }

    /// Starts the release of a lease that has `remaining` time left, and waits for it. Returns the
    /// signal that ended the wait, if any.
    pub(crate) async fn release<F: Future<Output = Released>>(
        &mut self,
        remaining: Option<Duration>,
        start: impl FnOnce() -> F,
    ) -> Option<i32> {
        let config = self.targets[0].lock.config();
        // One attempt is enough for a session lock, which ends with this process, and for a caller
        // who has asked it to end.
        let retry = config.worst_case().is_some()
            && self.stop_signal().is_none()
            && !exit::is_interrupted();
        let remaining = if retry { remaining.unwrap_or_default() } else { Duration::ZERO };
        self.releases.wait(start, remaining, config, &mut self.signals, self.report).await
    }

    /// Waits until a failed wait has left the store's queue, where it would block others for a TTL.
    /// Another signal ends this.
    async fn clean_up(self) {
        let Self {
            needs_clean_up: true,
            targets,
            mut last_failure,
            mut signals,
            releases,
            report,
            ..
        } = self
        else {
            return;
        };
        let lock = &targets[0].lock;
        // In a quorum, a dead server would be retried for the whole timeout.
        let is_quorum = lock.store().nodes().is_some();
        let limit =
            if is_quorum { Duration::from_secs(1) } else { lock.config().attempt_timeout() };
        let limit = self.request.lease.timeouts.attempt_timeout.unwrap_or(limit);
        let ttl = lock.config().ttl();
        let may_stay_taken = lock.config().worst_case().is_some() && !is_quorum;
        let should_retry = self.retries_clean_up && !is_quorum;
        let refusal = last_failure.borrow().clone();
        drop(targets);

        // The sender belongs to the locks, which live until their last request is answered.
        let answered = async { while last_failure.changed().await.is_ok() {} };
        let left = async {
            if should_retry {
                releases.leave_queue(answered, ttl, &refusal, report).await
            } else {
                timeout(limit, answered).await.is_ok()
            }
        };
        let has_left = tokio::select! {
            has_left = left => has_left,
            _signal = waiting::fatal(&mut signals) => false,
        };
        if may_stay_taken && !has_left {
            report.may_stay_taken(ttl);
        }
    }

    /// Returns INT or TERM, if one came while a command ran. No other command should start then.
    pub(crate) const fn stop_signal(&self) -> Option<i32> {
        self.signals.stop_signal()
    }

    /// Returns the exit code for `ending`.
    pub(crate) fn code_after(&self, ending: Ending) -> u8 {
        match (ending, self.stop_signal()) {
            (Ending::Interrupted, None) => exit::after_command_ctrl_c(),
            (Ending::Interrupted, Some(signal)) => exit::after_signal(signal),
            // The command ended by the signal that was passed on to it.
            (Ending::Exited(code), Some(signal)) if code == exit::by_signal(signal) => {
                exit::after_signal(signal)
            }
            (Ending::Exited(code), _) => code,
            (Ending::Lost, _) => exit::LOST,
            (Ending::TimedOut, _) => exit::TIMED_OUT,
        }
    }
}
