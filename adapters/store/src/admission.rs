use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// Tells a driver whether a store's admission control has held one request back.
///
/// A caller can give up before the store refuses the request. The driver then needs this to tell an
/// overloaded client from a silent server. The default value records nothing.
#[derive(Clone, Debug, Default)]
pub struct Admission(Option<Arc<AtomicBool>>);

impl Admission {
    /// Returns a value whose clones share their state.
    #[must_use]
    pub fn tracked() -> Self {
        Self(Some(Arc::default()))
    }

    /// Records that the request waits behind others.
    pub fn hold_back(&self) {
        self.set_held_back(true);
    }

    /// Records that the request has left the queue, and is being sent.
    pub fn admit(&self) {
        self.set_held_back(false);
    }

    /// Returns whether the request is still in the queue, or has ended there.
    #[must_use]
    pub fn is_held_back(&self) -> bool {
        self.0.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed))
    }

    /// Returns whether this is the only clone left, so that the request has ended.
    #[must_use]
    pub fn is_last(&self) -> bool {
        self.0.as_ref().is_none_or(|flag| Arc::strong_count(flag) == 1)
    }

    fn set_held_back(&self, is_held_back: bool) {
        if let Some(flag) = &self.0 {
            flag.store(is_held_back, Ordering::Relaxed);
        }
    }
}
