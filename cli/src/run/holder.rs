use std::{ffi::OsString, sync::Arc, time::Duration};

use tenure::{AcquireError, Fencing, Guard, Lock, Released};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use super::{
    keeper::{Grant, Keeper},
    report::Report,
    signals::Signals,
    supervision::{self, Ending, Plan},
    waiting,
    wire::Leftovers,
};
use crate::{
    args,
    exit::{self, Failure},
    secrets,
    state::SeenToken,
    store::{self, Address},
};

/// Somebody who wants a lock, so that a command can run under it.
pub(crate) struct Holder<'a> {
    on_file_store: bool,
    /// The store is the one of whoever names none.
    by_default: bool,
    lock: Lock,
    /// Told whenever the store answers that somebody else has the lock.
    contended: Arc<Notify>,
    /// What the store says in place of an answer.
    trouble: watch::Receiver<String>,
    seen: Option<SeenToken>,
    signals: Signals,
    report: &'a Report,
    /// The last wait brought no grant, and may have left something in the store.
    owes: bool,
}

/// How the waiting for a lock ended.
pub(crate) enum Outcome<G> {
    Granted(G),
    Denied(AcquireError),
    /// With the exit code that says so.
    Interrupted(u8),
}

impl<'a> Holder<'a> {
    /// Opens the store, and lets whoever wants its lock `name` do their work. The exit code.
    ///
    /// `screened` is the result of checking the other arguments for secrets.
    pub(crate) async fn attend(
        args: args::Lease,
        name: OsString,
        screened: Result<(), Failure>,
        work: impl AsyncFnOnce(&mut Holder<'_>) -> Result<u8, Failure>,
    ) -> Result<u8, Failure> {
        let (json, quiet) = (args.json, args.quiet);
        if let Err(failure) = secrets::check_name(&name).and(screened) {
            return Report { name: secrets::redact(&name), json, quiet }.failed(failure);
        }
        let report = Report { name, json, quiet };
        let result = match Holder::open(args, &report).await {
            Ok(Ok(mut holder)) => {
                let result = work(&mut holder).await;
                holder.leave().await;
                result
            }
            Ok(Err(code)) => Ok(code),
            Err(failure) => Err(failure),
        };
        result.or_else(|failure| report.failed(failure))
    }

    /// The exit code, if a signal came first.
    async fn open(args: args::Lease, report: &'a Report) -> Result<Result<Self, u8>, Failure> {
        let name = store::lock_name(&report.name)?;
        let address = Address::of(args.store)?;
        let mut signals = Signals::catch().map_err(Failure::system)?;
        let store = tokio::select! {
            store = address.open() => store?,
            signal = waiting::fatal(&mut signals) => return Ok(Err(exit::heard(signal))),
        };

        let on_file_store = address.is_folder();
        store::ignored_options(&*store).for_each(|text| report.ignored_option(text));

        let contended = Arc::new(Notify::new());
        let notify = Arc::clone(&contended);
        let (said, trouble) = watch::channel(String::new());
        let mut lock = Lock::builder(store, name.as_bytes())
            .term(args.ttl)
            .on_contended(move |_| notify.notify_one())
            .on_failure(move |error| drop(said.send_replace(error.to_string())));
        if on_file_store {
            // A look at a file costs little, and nothing else tells that it was let go of.
            lock = lock.poll_pause(Duration::from_millis(20), Duration::from_millis(100));
        }
        if let Some(grace) = args.grace {
            lock = lock.grace(grace);
        }
        let lock = lock.build().map_err(Failure::usage)?;
        // The counters of a folder in memory start again at every boot, which is no news.
        let volatile = on_file_store && lock.store().guarantees().fencing != Fencing::Durable;
        let identity = address.identity().filter(|_| !volatile);
        let seen = identity.and_then(|identity| SeenToken::of(&identity, &name));
        if let Some(token) = seen.as_ref().and_then(SeenToken::recall) {
            lock.remember(token);
        }
        let by_default = address.is_default();
        let owes = false;
        Ok(Ok(Self {
            on_file_store,
            by_default,
            lock,
            contended,
            trouble,
            seen,
            signals,
            report,
            owes,
        }))
    }

    pub(crate) const fn lock(&self) -> &Lock {
        &self.lock
    }

    pub(crate) const fn report(&self) -> &'a Report {
        self.report
    }

    /// Waits for what `acquire` gives, and meanwhile says who has the lock.
    pub(crate) async fn wait<G>(
        &mut self,
        acquire: impl Future<Output = Result<G, AcquireError>>,
    ) -> Outcome<G> {
        // What the renewals of the last lease failed with has been told.
        self.trouble.mark_unchanged();
        let outcome = tokio::select! {
            biased;
            result = acquire => result.map_or_else(Outcome::Denied, Outcome::Granted),
            signal = waiting::fatal(&mut self.signals) => {
                Outcome::Interrupted(exit::heard(signal))
            }
            never = waiting::narrate(&self.lock, &self.contended, self.report) => match never {},
            never = waiting::complain(&mut self.trouble, self.report) => match never {},
        };
        self.owes = !matches!(outcome, Outcome::Granted(_));
        outcome
    }

    /// Runs `command` until it ends, or has to. Calls `started` when the command has its streams.
    pub(crate) async fn hold(
        &mut self,
        guard: &Guard,
        command: &[OsString],
        leftovers: Leftovers,
        started: impl FnOnce(),
    ) -> Result<Ending, Failure> {
        let report = self.report;
        report.acquired(guard.token(), guard.remaining());
        if let Some(seen) = &self.seen {
            seen.keep(guard.token());
        }
        if let Some(went_back) = guard.token_went_back() {
            report.token_went_back(went_back, self.seen.as_ref().map(SeenToken::path));
        }
        let grace = self.lock.config().grace();
        let plan = Plan { grace, leftovers, on_file_store: self.on_file_store };
        let Some(held) = guard.held() else {
            report.lost(plan.reported(guard.lost().await));
            return Ok(Ending::Lost);
        };
        let lock = self.lock.store().lock_descriptor(self.lock.name()).map_err(Failure::system)?;
        let (token, by_default) = (guard.token(), self.by_default);
        let grant = Grant { name: &report.name, token, lock, by_default };
        let keeper = Keeper::start(command, grant, (leftovers == Leftovers::Stop).then_some(grace))
            .map_err(|error| Failure::system(format_args!("cannot start the watchdog: {error}")))?;
        started();
        let (signals, trouble) = (&mut self.signals, &self.trouble);
        supervision::supervise(guard, held.basis, plan, keeper, signals, trouble, report).await
    }

    /// Sees a release through, when nothing of the command runs any more. A store that does not answer
    /// is not waited for: the lease ends by its term.
    pub(crate) async fn let_go(&self, release: impl Future<Output = Released>) {
        let released = timeout(self.lock.config().attempt_timeout(), release).await;
        self.report.released(released.is_ok_and(|released| released.confirmed));
    }

    /// Waits until nothing is owed to the store, if that answers: who waited in vain has a place in its queue, and
    /// those behind would wait for a term. Another signal ends it.
    async fn leave(self) {
        let Self { owes: true, lock, mut trouble, mut signals, .. } = self else { return };
        // Of several servers a dead one is owed a release for as long.
        let several = lock.store().nodes().is_some();
        let patience =
            if several { Duration::from_secs(1) } else { lock.config().attempt_timeout() };
        drop(lock);
        // The other end belongs to the lock, and is there until the last answer.
        let answered = async { while trouble.changed().await.is_ok() {} };
        tokio::select! {
            _silent = timeout(patience, answered) => {}
            _signal = waiting::fatal(&mut signals) => {}
        }
    }

    /// INT or TERM, if one came while a command ran: no other is wanted.
    pub(crate) const fn dismissed(&self) -> Option<i32> {
        self.signals.farewell()
    }

    /// What to exit with after a command that has ended so.
    pub(crate) fn code_after(&self, ending: Ending) -> u8 {
        match (ending, self.dismissed()) {
            (Ending::Interrupted, None) => exit::overheard(),
            (Ending::Interrupted, Some(signal)) => exit::heard(signal),
            // It has ended by what we had, too.
            (Ending::Exited(code), Some(signal)) if code == exit::by_signal(signal) => {
                exit::heard(signal)
            }
            (Ending::Exited(code), _) => code,
            (Ending::Lost, _) => exit::LOST,
        }
    }
}
