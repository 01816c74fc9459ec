/// Defines the six ways to acquire `$what`, which are those of a plain lock. `$begin` names a
/// method that takes an optional timeout, and returns a future for the guard.
macro_rules! acquire_forms {
    (
        $what:literal, $guard:ty, $begin:ident,
        [$acquire:ident, $try_acquire:ident, $acquire_timeout:ident],
        [$with:ident, $try_with:ident, $with_timeout:ident]
    ) => {
        #[doc = concat!("Acquires ", $what, ", waiting as long as necessary.")]
        ///
        /// This method is cancel-safe. After an error or a cancellation, whatever was acquired is
        /// released.
        ///
        /// # Errors
        ///
        /// The same as [`Lock::acquire`](crate::Lock::acquire).
        ///
        /// # Panics
        ///
        /// Panics outside a tokio runtime with time enabled, unless every store is from
        /// [`connect`](crate::connect). So do the other ways to acquire.
        pub async fn $acquire(&self) -> Result<$guard, $crate::AcquireError> {
            self.$begin(None).await
        }

        #[doc = concat!("Acquires ", $what, " without waiting for other holders.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::try_acquire`](crate::Lock::try_acquire).
        pub async fn $try_acquire(&self) -> Result<$guard, $crate::AcquireError> {
            self.$begin(Some(Duration::ZERO)).await
        }

        #[doc = concat!("Acquires ", $what, ", waiting at most `timeout` in total.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::acquire_timeout`](crate::Lock::acquire_timeout).
        pub async fn $acquire_timeout(
            &self,
            timeout: Duration,
        ) -> Result<$guard, $crate::AcquireError> {
            self.$begin(Some(timeout)).await
        }

        #[doc = concat!("Acquires ", $what, ", runs `work`, and awaits the release.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::with`](crate::Lock::with).
        pub async fn $with<T>(
            &self,
            work: impl AsyncFnOnce(&$guard) -> T,
        ) -> Result<T, $crate::WithError<T>> {
            $crate::scoped::run_and_release(self.$acquire().await?, work).await
        }

        #[doc = concat!("Like [`Self::", stringify!($with), "`], but does not wait for other holders.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::try_with`](crate::Lock::try_with).
        pub async fn $try_with<T>(
            &self,
            work: impl AsyncFnOnce(&$guard) -> T,
        ) -> Result<T, $crate::WithError<T>> {
            $crate::scoped::run_and_release(self.$try_acquire().await?, work).await
        }

        #[doc = concat!("Like [`Self::", stringify!($with), "`], but waits at most `timeout`.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::with_timeout`](crate::Lock::with_timeout).
        pub async fn $with_timeout<T>(
            &self,
            timeout: Duration,
            work: impl AsyncFnOnce(&$guard) -> T,
        ) -> Result<T, $crate::WithError<T>> {
            $crate::scoped::run_and_release(self.$acquire_timeout(timeout).await?, work).await
        }
    };
}

pub(super) use acquire_forms;
