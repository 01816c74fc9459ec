//! Tells the driver that a store may have restarted, so that its holders renew at once.
//!
//! A store does not know its holders, and a list of them would slow every acquire. The driver finds
//! them by the store's [scope](tenure_store::Store::scope) instead.

use std::sync::OnceLock;

static LISTENER: OnceLock<fn(&str)> = OnceLock::new();

/// Sets the function that [`report`] calls. Only the first call has an effect.
pub fn listen(listener: fn(&str)) {
    LISTENER.get_or_init(|| listener);
}

/// Reports that a connection of the store with `scope` has ended, or was replaced.
///
/// Call it from a task of its own. The future of a request runs while its lease is locked.
pub fn report(scope: &str) {
    if let Some(listener) = LISTENER.get() {
        listener(scope);
    }
}
