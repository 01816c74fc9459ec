//! Decides where and when each engine is stepped. An engine runs one acquire, and a *step* lets it
//! handle replies and send requests.
//!
//! A [`Driver`] owns one lease, a [`LeaseView`] reads it, a [`GroupView`] reads several as one,
//! and a scheduler steps all the leases of one runtime.

mod batch;
#[cfg(feature = "testing")]
mod catch_up;
mod closing;
mod detach;
mod group;
mod handle;
mod scheduler;
mod schedulers;
mod stop_signal;
mod task;
mod timers;
mod view;
mod waker;

#[cfg(feature = "testing")]
pub(crate) use self::catch_up::notices_handled;
pub(crate) use self::{
    closing::end_leases_of_closed_stores,
    group::GroupView,
    handle::{Driver, Purpose},
    stop_signal::JobPart,
    view::LeaseView,
};
