//! A mutex for short sections that run none of the application's code.

use core::ops::DerefMut;
// Where threads can be preempted, spinning would waste their time slices.
#[cfg(feature = "tokio")]
use std::sync::Mutex as Inner;

#[cfg(not(feature = "tokio"))]
use spin::mutex::SpinMutex as Inner;

#[derive(Default)]
pub(crate) struct Mutex<T>(Inner<T>);

impl<T> Mutex<T> {
    #[cfg(feature = "tokio")]
    pub(crate) fn lock(&self) -> impl DerefMut<Target = T> {
        self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    #[cfg(not(feature = "tokio"))]
    pub(crate) fn lock(&self) -> impl DerefMut<Target = T> {
        self.0.lock()
    }
}
