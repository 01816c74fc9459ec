//! Keeps a credential, such as an access token, fresh for the requests that use it.

use std::{
    fmt,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{FutureExt as _, future::BoxFuture};
use tenure_store::{ErrorKind, StoreError};
use tokio::time::{Instant, timeout};

use super::response::Response;
use crate::mutex::locked;

/// The earliest that a credential is refreshed before it expires.
const MAX_LEAD: Duration = Duration::from_secs(300);

/// How often a credential that does not expire is read from its file.
const REREAD_INTERVAL: Duration = Duration::from_secs(60);

/// The shortest time between two loads.
const PAUSE: Duration = Duration::from_secs(1);

/// How long a rejected request waits for a new credential.
const RESEND_TIMEOUT: Duration = Duration::from_secs(1);

/// A load that takes longer is abandoned, so that another can start.
const LOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// A credential that is refreshed in a task of its own, because its source may be slower than a
/// request's timeout. Requests use the old one until it expires. An idle client loads nothing.
///
/// The refresh starts 5 minutes before the expiry, or after a third of the lifetime if that is
/// later. If the credential expires, a holder retries while its lease lasts.
pub struct Credentials<T>(Arc<Shared<T>>);

/// How long a credential can be used. One that the server rejects is always loaded again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Validity {
    /// It expires after this time.
    For(Duration),
    /// It is in a file that may be replaced.
    UntilChanged,
    /// Its source gave no expiry.
    UntilRejected,
}

type Load<T> = dyn Fn() -> BoxFuture<'static, Result<(T, Validity), StoreError>> + Send + Sync;

struct Shared<T> {
    load: Box<Load<T>>,
    state: Mutex<State<T>>,
    /// Held by the task that loads.
    loading: Arc<tokio::sync::Mutex<()>>,
    /// Whether the server has accepted a request.
    has_worked: AtomicBool,
}

struct State<T> {
    value: Arc<T>,
    refresh_at: Option<Instant>,
    expires_at: Option<Instant>,
    /// When the last load ended, and its error.
    loaded_at: Instant,
    error: Option<String>,
}

impl<T: PartialEq + Send + Sync + 'static> Credentials<T> {
    /// Starts with the credential `first`, and calls `load` for later ones. `load` must use the
    /// same source as `first`, since another source may have other rights.
    pub fn new<F>(first: (T, Validity), load: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<(T, Validity), StoreError>> + Send + 'static,
    {
        Self(Arc::new(Shared {
            load: Box::new(move || load().boxed()),
            state: State::new(Arc::new(first.0), first.1).into(),
            loading: Arc::default(),
            has_worked: false.into(),
        }))
    }

    /// Calls `send` with the current credential. If a server that has accepted a request before
    /// now rejects this one, the credential is loaded again. If that quickly gives a different one,
    /// `send` is called once more, so `is_rejection` must imply that nothing was executed.
    ///
    /// # Errors
    ///
    /// The error of `send`, or a temporary one if the credential has expired and cannot be loaded.
    pub async fn send<F>(
        &self,
        send: impl Fn(Arc<T>) -> F,
        is_rejection: impl Fn(&Response) -> bool,
    ) -> Result<Response, StoreError>
    where
        F: Future<Output = Result<Response, StoreError>>,
    {
        // A request's future is large, and each caller up the stack would hold copies of it.
        let send = move |credential| Box::pin(send(credential));
        let used = self.current().await?;
        let outcome = send(Arc::clone(&used)).await;
        match &outcome {
            Ok(response) if response.status < 300 => {
                self.0.has_worked.store(true, Ordering::Relaxed)
            }
            Ok(response) if self.has_worked() && is_rejection(response) => {
                // Load a new credential, unless another request has already done so.
                if Arc::ptr_eq(&used, &self.latest()) {
                    self.start_loading();
                    let _ = timeout(RESEND_TIMEOUT, self.0.loading.lock()).await;
                }
                let latest = self.latest();
                if !Arc::ptr_eq(&used, &latest) {
                    return send(latest).await;
                }
            }
            // The credential may be a client certificate.
            Err(error) if self.has_worked() && error.kind() == ErrorKind::Tls => {
                self.start_loading()
            }
            Ok(_) | Err(_) => {}
        }
        outcome
    }

    /// Returns whether a request has succeeded, after which a rejection may be only an expiry.
    #[must_use]
    pub fn has_worked(&self) -> bool {
        self.0.has_worked.load(Ordering::Relaxed)
    }

    /// Returns the credential that was loaded last, even if it has expired.
    #[must_use]
    pub fn latest(&self) -> Arc<T> {
        Arc::clone(&locked(&self.0.state).value)
    }

    async fn current(&self) -> Result<Arc<T>, StoreError> {
        let has_passed = |time: Option<Instant>| time.is_some_and(|time| time <= Instant::now());
        if has_passed(locked(&self.0.state).refresh_at) {
            self.start_loading();
        }
        if has_passed(locked(&self.0.state).expires_at) {
            // Wait for the load in progress.
            drop(self.0.loading.lock().await);
            // If the load succeeded, the credential is sent even if it seems expired. Its source's
            // clock may differ from this one, so the server decides.
            if let Some(error) = &locked(&self.0.state).error {
                let text = format!("the credentials have expired: {error}");
                return Err(StoreError::refused_for_now(text).with_kind(ErrorKind::Authentication));
            }
        }
        Ok(self.latest())
    }

    fn start_loading(&self) {
        let Ok(loading) = Arc::clone(&self.0.loading).try_lock_owned() else { return };
        if locked(&self.0.state).loaded_at.elapsed() < PAUSE {
            return;
        }
        let shared = Arc::clone(&self.0);
        tokio::spawn(async move {
            let loaded = timeout(LOAD_TIMEOUT, (shared.load)()).await.unwrap_or_else(|_| {
                Err(StoreError::not_sent(format!("loading them took more than {LOAD_TIMEOUT:?}")))
            });
            locked(&shared.state).update(loaded);
            drop(loading);
        });
    }
}

impl<T: PartialEq> State<T> {
    fn new(value: Arc<T>, validity: Validity) -> Self {
        let now = Instant::now();
        let (refresh, expiry) = match validity {
            Validity::For(time) => {
                (Some((time / 3).max(time.saturating_sub(MAX_LEAD))), Some(time))
            }
            Validity::UntilChanged => (Some(REREAD_INTERVAL), None),
            Validity::UntilRejected => (None, None),
        };
        let [refresh_at, expires_at] = [refresh, expiry].map(|time| now.checked_add(time?));
        Self { value, refresh_at, expires_at, loaded_at: now, error: None }
    }

    fn update(&mut self, loaded: Result<(T, Validity), StoreError>) {
        match loaded {
            Ok((value, validity)) => {
                let is_same = value == *self.value;
                let value = if is_same { Arc::clone(&self.value) } else { Arc::new(value) };
                *self = Self::new(value, validity);
            }
            Err(error) => {
                self.loaded_at = Instant::now();
                self.error = Some(error.to_string());
            }
        }
    }
}

impl<T> fmt::Debug for Credentials<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU32;

    use tokio::time::sleep;

    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);
    const fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    /// Returns credentials numbered from 0, whose source takes `delay`.
    fn numbered(validity: Validity, delay: Duration) -> Credentials<u32> {
        let count = AtomicU32::new(1);
        Credentials::new((0, validity), move || {
            let number = count.fetch_add(1, Ordering::Relaxed);
            sleep(delay).map(move |()| Ok((number, validity)))
        })
    }

    /// Sends to a server that accepts numbers from `oldest`, and returns the last one that it saw.
    async fn ask(credentials: &Credentials<u32>, oldest: u32) -> Result<u32, StoreError> {
        let send = async |number: Arc<u32>| {
            Ok(Response::new(if *number < oldest { 401 } else { 200 }, number.to_string(), ""))
        };
        let response = credentials.send(send, |response| response.status == 401).await?;
        Ok(response.headers.parse().unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_starts_when_it_is_due_and_delays_no_request() {
        for (validity, due) in [
            (Validity::For(HOUR), 3_300),
            (Validity::For(seconds(90)), 30),
            (Validity::UntilChanged, 60),
        ] {
            let credentials = numbered(validity, seconds(3));
            for (pause, number) in [(due - 5, 0), (5, 0), (2, 0), (2, 1)] {
                sleep(seconds(pause)).await;
                assert_eq!(ask(&credentials, 0).await.unwrap(), number, "{validity:?}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_outlives_the_request_that_waits_for_it() {
        let credentials = numbered(Validity::For(HOUR), seconds(3));
        sleep(HOUR).await;
        timeout(seconds(2), ask(&credentials, 0)).await.unwrap_err();
        assert_eq!(timeout(seconds(2), ask(&credentials, 0)).await.unwrap().unwrap(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_source_that_hangs_matters_only_after_the_expiry() {
        let credentials = numbered(Validity::For(HOUR), 2 * HOUR);
        for pause in [3_300, 299] {
            sleep(seconds(pause)).await;
            assert_eq!(ask(&credentials, 0).await.unwrap(), 0);
        }
        sleep(seconds(1)).await;
        let error = ask(&credentials, 0).await.unwrap_err();
        assert_eq!(error.failure(), StoreError::refused_for_now("").failure());
        assert!(error.to_string().contains("took more than 60s"), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_rejection_after_a_success_is_sent_again_and_loads_at_most_once_a_second() {
        let credentials = numbered(Validity::UntilRejected, Duration::ZERO);
        sleep(HOUR).await;
        for (oldest, last_sent) in [(1, 0), (0, 0), (1, 1), (2, 1)] {
            assert_eq!(ask(&credentials, oldest).await.unwrap(), last_sent);
        }
        sleep(PAUSE).await;
        assert_eq!(ask(&credentials, 2).await.unwrap(), 2);
    }
}
