use std::{error::Error, fmt, pin::Pin, time::Duration};

use tenure_core::{Failure, ReadToken, Role, StaleToken, Token};

use crate::{AdminFuture, Clock as _, ErrorKind, LockName, StoreError, SystemClock};

/// The holder of a lock, such as a `tenure::Guard`.
///
/// Tokens of different locks are not comparable, so a fence belongs to one lock. The fence calls
/// that take a `Holder` name the fence after the lock.
pub trait Holder: Sync {
    /// Returns the name of the lock.
    fn lock_name(&self) -> &LockName;

    /// Returns the holder's fencing token.
    fn token(&self) -> Token;
}

/// Fencing token checks for data that is kept in the store itself.
///
/// These methods check a token without writing any data, which suits scripts and operators. A newer
/// holder can still get in between the check and a later write. To close that gap (invariant S17),
/// use the store crate's own fence, which runs in the same transaction as the write.
pub trait Fences: Send + Sync {
    /// Raises the fence of `resource` to `token`, so that lower tokens are rejected from then on
    /// (invariant S18). Any client with permission to do this can lock others out.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the fence has seen a higher token, and [`FenceError::Store`] if the
    /// request fails.
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a>;

    /// Checks that `token` is not stale, and raises the fence of `resource` to it.
    ///
    /// # Errors
    ///
    /// The same as [`install`](Self::install).
    fn admit<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        // An admitted token is also installed, so the two are the same.
        self.install(resource, token)
    }

    /// Installs a reader's token at the fence of `resource`, so that earlier writers are rejected
    /// from then on (invariant S37). See [`SharedFence`](tenure_core::SharedFence).
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the fence has seen a later writer, and [`FenceError::Store`] if the
    /// request fails. By default the request fails with [`ErrorKind::Unsupported`].
    fn install_read<'a>(&'a self, _resource: &'a [u8], _token: ReadToken) -> Admitting<'a> {
        Box::pin(async { Err(no_read_fences()) })
    }

    /// Checks that the fence of `resource` has seen no writer after this reader. It changes nothing.
    ///
    /// # Errors
    ///
    /// The same as [`install_read`](Self::install_read).
    fn admit_read<'a>(&'a self, _resource: &'a [u8], _token: ReadToken) -> Admitting<'a> {
        Box::pin(async { Err(no_read_fences()) })
    }

    /// Sets the fence [`period_fence`] of `lock` to `new` if its token is `expected`, in one atomic
    /// step that is as durable as [`install`](Self::install). Returns whether it did. It never creates
    /// the fence.
    ///
    /// This is the only way to lower a fence, which is why it takes a lock and not a resource.
    ///
    /// # Errors
    ///
    /// The request failed; the error says whether it may have been executed. By default it fails with
    /// [`ErrorKind::Unsupported`].
    fn reset_period<'a>(
        &'a self,
        _lock: &'a LockName,
        _expected: Token,
        _new: Token,
    ) -> AdminFuture<'a, bool> {
        Box::pin(async {
            Err(StoreError::unsupported("this store cannot reset a period's record"))
        })
    }
}

/// Returns the resource whose fence records until when the scheduled job of `lock` is done. Its token
/// is a time in Unix seconds.
#[must_use]
pub fn period_fence(lock: &LockName) -> Vec<u8> {
    [lock.as_bytes(), Role::Done.to_string().as_bytes()].concat()
}

fn no_read_fences() -> FenceError {
    let advice = "this store keeps no fences for readers; keep a SharedFence with the data instead";
    StoreError::unsupported(advice).into()
}

/// The future returned by [`Fences::install`] and [`Fences::admit`].
pub type Admitting<'a> = Pin<Box<dyn Future<Output = Result<(), FenceError>> + Send + 'a>>;

/// Retries a fence check for about 5 s while the store refuses it temporarily, calling the
/// runtime's `sleep` between attempts.
///
/// A fence check has to wait until an admitted write is committed. Adapters use this function when
/// that wait must be short on the server, because renewals share the connection.
///
/// # Errors
///
/// The error of the last attempt.
pub async fn until_committed<A, S>(
    attempt: impl Fn() -> A,
    sleep: impl Fn(Duration) -> S,
) -> Result<(), FenceError>
where
    A: Future<Output = Result<(), FenceError>>,
    S: Future<Output = ()>,
{
    const RETRY_FOR: Duration = Duration::from_secs(5);
    const PAUSE: Duration = Duration::from_millis(50);
    let started = SystemClock.now();
    loop {
        let result = attempt().await;
        let is_temporary = matches!(&result, Err(FenceError::Store(error))
            if matches!(error.failure(), Failure::Refused { permanent: false, .. }));
        if !is_temporary || SystemClock.now().saturating_since(started) >= RETRY_FOR {
            return result;
        }
        sleep(PAUSE).await;
    }
}

/// The error of a fence check.
#[derive(Debug)]
#[non_exhaustive]
pub enum FenceError {
    /// The fence has seen a higher token.
    Stale(StaleToken),
    /// The store did not answer, or refused the request. No write was admitted, but the token may
    /// have been installed.
    Store(StoreError),
}

impl FenceError {
    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Stale(_) => ErrorKind::StaleToken,
            Self::Store(error) => error.kind(),
        }
    }
}

impl From<StaleToken> for FenceError {
    fn from(stale: StaleToken) -> Self {
        Self::Stale(stale)
    }
}

impl From<StoreError> for FenceError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl fmt::Display for FenceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stale(stale) => write!(
                f,
                "{stale}; either a newer holder has the lock, or two lock stores share this fence, or \
                 the store lost data and its tokens went back: in that case, raise the store's token \
                 counter above {}, or reset the fence",
                stale.highest
            ),
            Self::Store(error) => error.fmt(f),
        }
    }
}

impl Error for FenceError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Stale(stale) => stale.source(),
            Self::Store(error) => error.source(),
        }
    }
}
