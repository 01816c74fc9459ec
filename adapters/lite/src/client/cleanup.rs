//! Releases a call's lock in the background, after its caller has gone.

use alloc::boxed::Box;
use core::{
    fmt,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tenure_core::LeaseConfig;

use super::place::Place;
use crate::{
    alarm::Alarm,
    backend::Backend,
    call::{Call, Driver},
    host::Host,
    requests::Requests,
};

/// How long the next caller of the same name waits for a cleanup. It would find the lock taken if
/// it asked the store before the cleanup has ended.
const LONGEST_HOLD_UP: Duration = Duration::from_secs(1);

pub(super) type Spawn<H, B> = dyn Fn(Cleanup<H, B>) + Send + Sync;

/// The parts of a call that can outlive it.
pub(super) struct CallState<H: Host, B: Backend> {
    pub(super) driver: Driver<H, Requests<B>>,
    pub(super) config: LeaseConfig,
    pub(super) place: Place<H>,
}

impl<H: Host, B: Backend> CallState<H, B> {
    pub(super) fn call(&mut self) -> Call<'_, H, Requests<B>, &Place<H>> {
        Call::new(&mut self.driver, self.config, &self.place)
    }
}

/// Spawns a [`Cleanup`] when it is dropped, if the store may still have the call's lease or
/// reservation.
pub(super) struct SpawnOnDrop<'a, H: Host, B: Backend> {
    pub(super) spawn: &'a Spawn<H, B>,
    pub(super) state: Option<Box<CallState<H, B>>>,
}

impl<H: Host, B: Backend> Drop for SpawnOnDrop<'_, H, B> {
    fn drop(&mut self) {
        let Some(mut state) = self.state.take() else { return };
        if state.driver.is_active() {
            state.call().release();
            state.place.expire_after(LONGEST_HOLD_UP);
            (self.spawn)(Cleanup { state: Some(state), alarm: Alarm::new() });
        }
    }
}

/// Releases the lock of a call that was dropped, or that returned before the store confirmed its
/// release.
///
/// A [`Client`](crate::Client) passes it to its spawn function, after the work has been dropped. It
/// gives up after about one TTL. If it is dropped instead, the lease expires.
#[must_use = "the lock is released only if this is polled"]
pub struct Cleanup<H: Host, B: Backend> {
    state: Option<Box<CallState<H, B>>>,
    alarm: Alarm<H>,
}

impl<H: Host, B: Backend> Future for Cleanup<H, B> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let Self { state: Some(state), alarm } = &mut *self else { return Poll::Ready(()) };

        let until = state.call().drive(cx);
        if state.driver.is_active() {
            alarm.wake_by(until, &state.driver.host, cx);
            return Poll::Pending;
        }

        self.state = None;
        Poll::Ready(())
    }
}

impl<H: Host, B: Backend> fmt::Debug for Cleanup<H, B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cleanup").finish_non_exhaustive()
    }
}
