use std::{
    fmt,
    sync::{Arc, Mutex, PoisonError},
};

use crate::ConnectError;

/// A credential that may be rotated, such as a password or a TLS configuration made from files.
/// Clones share it. Its `Debug` text shows no value.
#[derive(Clone)]
pub struct Rotating<T>(Arc<Mutex<State<T>>>);

struct State<T> {
    value: T,
    /// Returns the new value, if the source has changed and is valid.
    reload: Box<dyn FnMut() -> Option<T> + Send>,
}

impl<T: Clone> Rotating<T> {
    /// Loads the first value. `read` returns the source's contents, and `parse` is called only when
    /// they have changed.
    ///
    /// # Errors
    ///
    /// The error of `read` or `parse`.
    pub fn new<S: PartialEq + Send + 'static>(
        read: impl Fn() -> Result<S, ConnectError> + Send + 'static,
        mut parse: impl FnMut(&S) -> Result<T, ConnectError> + Send + 'static,
    ) -> Result<Self, ConnectError> {
        let mut known = read()?;
        let value = parse(&known)?;
        let reload = Box::new(move || {
            known = read().ok().filter(|contents| *contents != known)?;
            parse(&known).ok()
        });
        Ok(Self(Arc::new(Mutex::new(State { value, reload }))))
    }

    /// Returns a value that never changes.
    pub fn fixed(value: T) -> Self {
        Self(Arc::new(Mutex::new(State { value, reload: Box::new(|| None) })))
    }

    /// Reads the source again and returns its value. Call it for each new connection.
    ///
    /// A source may be missing or incomplete in the middle of a rotation, so an error yields the
    /// last valid value.
    #[must_use]
    pub fn current(&self) -> T {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = (state.reload)() {
            state.value = value;
        }
        state.value.clone()
    }
}

impl<T> fmt::Debug for Rotating<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Rotating(..)")
    }
}
