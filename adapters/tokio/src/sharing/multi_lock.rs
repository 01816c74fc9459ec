use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use tenure_core::{TimeLimit, Wait};
use tokio::time::{sleep, timeout};

use super::{forms::acquire_forms, lease, member::Member, multi_guard::MultiGuard};
use crate::{
    contention::{Epoch, Obstacle, Outcomes, correct},
    context::LockContext,
    engine::Usage,
    error::{AcquireError, LockError},
    identify::identify,
    long_wait::{LongWait, WaitWarning},
    process::thread,
    request_log::RequestLog,
};

/// Several locks that are acquired together: all of them, or none.
///
/// Members are acquired in the order of their names, so multi-locks do not deadlock each other,
/// whatever order callers give. While it waits for one member, a multi-lock holds the earlier ones.
/// Members can have different modes, stores and settings. It is cheap to clone.
///
/// After a refusal, a timeout or a cancellation, every member is released. If a member is lost
/// during the wait, all are released and the wait starts again.
///
/// ```
/// # async fn transfer(_: tenure::Token, _: tenure::Token) {}
/// # async fn example(store: tenure::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use tenure::{Lock, MultiLock};
///
/// let from = Lock::new(store.clone(), "account-7")?;
/// let to = Lock::new(store, "account-3")?;
/// let both = MultiLock::new([from.clone(), to.clone()])?;
/// both.with(async |guard| transfer(guard.token(&from), guard.token(&to)).await).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct MultiLock {
    members: Arc<[Member]>,
    /// The members' positions, sorted by name. Acquiring in this order prevents deadlocks (L11).
    order: Arc<[usize]>,
}

impl MultiLock {
    /// Creates a multi-lock of [`Lock`](crate::Lock)s, [`Semaphore`](crate::Semaphore)s or other
    /// [`Member`]s.
    ///
    /// # Errors
    ///
    /// [`LockError::NoMembers`] if there is no member, and [`LockError::DuplicateName`] if two have
    /// the same name, even in different stores.
    pub fn new(members: impl IntoIterator<Item = impl Into<Member>>) -> Result<Self, LockError> {
        let members: Arc<[Member]> = members.into_iter().map(Into::into).collect();
        if members.is_empty() {
            return Err(LockError::NoMembers);
        }

        let mut order: Vec<_> = (0..members.len()).collect();
        let name = |position: usize| members[position].name();
        order.sort_by_key(|position| name(*position));
        if let Some(pair) = order.windows(2).find(|pair| name(pair[0]) == name(pair[1])) {
            return Err(LockError::DuplicateName(name(pair[0]).clone()));
        }
        Ok(Self { members, order: order.into() })
    }

    acquire_forms!(
        "every member",
        MultiGuard,
        begin,
        [acquire, try_acquire, acquire_timeout],
        [with, try_with, with_timeout]
    );

    /// Returns the members, in the order in which they were given.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// Returns an acquire whose `timeout` counts from this call.
    pub(crate) fn begin(
        &self,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<MultiGuard, AcquireError>> + Send + use<> {
        self.begin_with(timeout, WaitWarning::AfterOneTtl)
    }

    /// Like [`begin`](Self::begin), for a caller that may wait by design.
    pub(crate) fn begin_with(
        &self,
        timeout: Option<Duration>,
        wait_warning: WaitWarning,
    ) -> impl Future<Output = Result<MultiGuard, AcquireError>> + Send + use<> {
        let once = timeout == Some(Duration::ZERO);
        let wait = |member: &Member| if once { Wait::Once } else { member.lock().wait(timeout) };
        let waits: Vec<_> = self.members.iter().map(wait).collect();
        let request = RequestLog::begin(self.members[0].lock().context());
        let locks = self.clone();

        async move {
            let result = locks.acquire_members(waits, wait_warning).await;
            if let Some(request) = request {
                request.decided(&result);
                for lease in result.iter().flat_map(|guard| &guard.view().0) {
                    lease.report_to(&request);
                }
            }
            result
        }
    }

    async fn acquire_members(
        self,
        waits: Vec<Wait>,
        wait_warning: WaitWarning,
    ) -> Result<MultiGuard, AcquireError> {
        // A plain lock needs no task of its own.
        if let [member] = &*self.members
            && member.is_plain()
        {
            let guard = member.lock().acquire_lease(waits[0], None, wait_warning).await;
            return guard.map(MultiGuard::from);
        }

        for member in self.members.iter() {
            member.lock().check_name()?;
        }

        let background = self.members.iter().all(|member| member.lock().context().background);
        let acquire = Box::pin(self.acquire_all(waits, wait_warning));
        if !background {
            return acquire.await;
        }
        // On Tenure's thread the acquire has timers, and it does not sit on some members just
        // because its caller is too busy to poll it.
        thread::run_with_leases(acquire).await.map_err(AcquireError::Failed)?
    }

    /// Acquires every member, and starts again if one is lost during the wait for a later one.
    async fn acquire_all(
        self,
        waits: Vec<Wait>,
        wait_warning: WaitWarning,
    ) -> Result<MultiGuard, AcquireError> {
        let first = self.members[0].lock().context();
        let long_wait = LongWait::watch(first, waits[0], wait_warning);
        loop {
            let last_try = lease::time_left(first, waits[0]) == Some(Duration::ZERO);
            let names = self.members.iter().map(|member| member.name().clone());
            let mut guard = MultiGuard::empty(names, Arc::clone(&self.order));
            let complete = self.fill(&mut guard, &waits, long_wait.as_ref()).await;
            if matches!(complete, Ok(true)) {
                return Ok(guard);
            }

            // Awaited, so that a caller who is refused finds the other members free.
            let _ = timeout(guard.view().attempt_timeout(), guard.clean_up()).await;
            complete?;
            if last_try {
                return Err(AcquireError::TooLate);
            }

            let time_left = lease::time_left(first, waits[0]).unwrap_or(Duration::MAX);
            sleep(random_pause(first)?.min(time_left)).await;
        }
    }

    /// Acquires the leases in order. Returns `false` if one that is held ends before the last.
    async fn fill(
        &self,
        guard: &mut MultiGuard,
        waits: &[Wait],
        long_wait: Option<&LongWait>,
    ) -> Result<bool, AcquireError> {
        let time_left = || lease::time_left(self.members[0].lock().context(), waits[0]);
        let half_timeout = time_left().map(|left| left / 2);
        let mut obstacles = Vec::new();
        // One set serves every step. A new one for each would make the acquire quadratic.
        let mut stops = FuturesUnordered::new();

        for &position in self.order.iter() {
            let member = &self.members[position];
            if let Some(long_wait) = long_wait {
                long_wait.waits_for(member.lock().context(), member.wanted());
            }

            // Waiting for one lease can leave too little time to ask for the next. If that wait
            // took half of the timeout, the error reports what delayed it.
            let has_several_leases = self.order.len() * member.steps.len() > 1;
            if matches!(waits[position], Wait::Until(_)) && has_several_leases {
                let is_early =
                    time_left().zip(half_timeout).is_some_and(|(left, half)| left > half);
                if is_early {
                    obstacles.clear();
                }
                obstacles.push((Outcomes::of(member.lock().context()), Epoch::begin()));
            }

            let needs_more = self.order.last() != Some(&position);
            for step in member.steps.iter() {
                // A store may have granted a permit's shared hold with its slot.
                if guard.holdings()[position].read_token().is_some() {
                    break;
                }
                // The time that is spent on waiting for later members is not the work's.
                if let Some(earlier) = guard.view().0.last() {
                    earlier.adjust_time_limit(TimeLimit::pause);
                }

                let part = tokio::select! {
                    biased;
                    part = step.acquire(waits[position], needs_more) => part,
                    Some(_) = stops.next() => return Ok(false),
                };
                let part = part.map_err(|error| correct(error, latest_obstacle(&obstacles)));
                let part = part.map_err(|error| of_member(error, position))?;
                let lease = guard.add(position, part).clone();
                stops.push(async move { lease.wait_stopping().await });
            }
        }

        // Every lease is held, so the work's time begins.
        let view = guard.view();
        for lease in &view.0 {
            lease.adjust_time_limit(TimeLimit::start);
        }

        let identified = view.0.iter().filter(|lease| lease.context().identity().is_some());
        let records = join_all(identified.map(identify));
        records.await;

        view.set_usage(Usage::InUse)?;
        Ok(view.0.len() == 1 || view.stopping().is_none())
    }
}

/// A multi-lock with one member, which costs no more requests than that member alone.
impl From<Member> for MultiLock {
    fn from(member: Member) -> Self {
        Self { members: Arc::new([member]), order: Arc::new([0]) }
    }
}

/// Adds to a busy error that it is about the member at `position`.
fn of_member(mut error: AcquireError, position: usize) -> AcquireError {
    if let AcquireError::Busy(contended) = &mut error {
        contended.member = position;
    }
    error
}

/// Returns what was in the way of the latest of these waits that met an obstacle.
fn latest_obstacle(waits: &[(Outcomes, Epoch)]) -> Option<Obstacle> {
    waits.iter().rev().find_map(|(outcomes, since)| outcomes.obstacle(*since))
}

/// Returns a pause of up to ten shortest polls, which keeps rivals from starting again in step.
fn random_pause(lock: &LockContext) -> Result<Duration, AcquireError> {
    let (floor, ceiling) = lock.config.poll_pause();
    Ok(floor.saturating_mul(1 + lease::random_below(lock, 10)?).min(ceiling))
}
