//! What a store guarantees, as C enums and a struct.

use std::ffi::c_char;

use tenure::{Failover, Fairness, Fencing, Sharing, Store as _, Tenancy};

use crate::{
    boundary::{Output, call},
    error::{Error, Result},
    handles,
    status::tenure_client_status,
    store::{OpenStore, tenure_client_store},
};

/// How durable a store's fencing tokens are. In this enum and the next three, higher is stronger.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub enum tenure_client_fencing {
    /// The store has no increasing token.
    TENURE_CLIENT_FENCING_NONE = 1,
    /// Tokens increase until the store loses its data.
    TENURE_CLIENT_FENCING_LOST_WITH_DATA = 2,
    /// Tokens increase as long as the store's disk is intact.
    TENURE_CLIENT_FENCING_DURABLE = 3,
}

/// What ends a lock whose holder has failed.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub enum tenure_client_tenancy {
    /// The end of a session, which the holder learns of later than the store.
    TENURE_CLIENT_TENANCY_SESSION = 1,
    /// A TTL. The holder is told to stop before it passes.
    TENURE_CLIENT_TENANCY_TTL = 2,
}

/// What a failover does to held locks.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub enum tenure_client_failover {
    /// It may lose a held lock.
    TENURE_CLIENT_FAILOVER_MAY_LOSE = 1,
    /// There is no failover: the store is a single server, or local.
    TENURE_CLIENT_FAILOVER_IMPOSSIBLE = 2,
    /// It keeps every lease.
    TENURE_CLIENT_FAILOVER_KEEPS = 3,
}

/// The order in which waiters acquire a lock.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub enum tenure_client_fairness {
    /// No particular order.
    TENURE_CLIENT_FAIRNESS_NONE = 1,
    /// The order of arrival.
    TENURE_CLIENT_FAIRNESS_FIFO = 2,
}

// The levels of each enum above, in order: the C number of a level is its index plus 1.
// `Tenancy::Term` is a lease with a TTL.
pub(crate) const FENCING: &[Fencing] = &[Fencing::None, Fencing::LostWithData, Fencing::Durable];
pub(crate) const TENANCY: &[Tenancy] = &[Tenancy::Session, Tenancy::Term];
pub(crate) const FAILOVER: &[Failover] =
    &[Failover::MayLose, Failover::Impossible, Failover::Keeps];
pub(crate) const FAIRNESS: &[Fairness] = &[Fairness::None, Fairness::Fifo];

/// What a store guarantees, as determined when it was connected.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_guarantees {
    /// A tenure_client_fencing.
    pub fencing: u32,
    /// A tenure_client_tenancy.
    pub tenancy: u32,
    /// A tenure_client_failover.
    pub failover: u32,
    /// A tenure_client_fairness.
    pub fairness: u32,
    /// 1 if readers can share a lock, otherwise 0.
    pub shared: u32,
    /// 1 if the store keeps fences, otherwise 0.
    pub fences: u32,
    /// 1 if the store supports elections, otherwise 0.
    pub elections: u32,
    /// Warnings about the server's settings, one per line, or "". Valid until the store is closed.
    pub warnings: *const c_char,
}

/// Writes the store's guarantees. This sends no request.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_get_guarantees(
    store: tenure_client_store,
    guarantees: *mut tenure_client_guarantees,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let output = unsafe { Output::new("guarantees", guarantees) }?;
        let store = handles::get::<OpenStore>(store.id)?;
        let given = store.client.guarantees();
        output.write(tenure_client_guarantees {
            fencing: number(FENCING, &given.fencing),
            tenancy: number(TENANCY, &given.tenancy),
            failover: number(FAILOVER, &given.failover),
            fairness: number(FAIRNESS, &given.fairness),
            shared: (given.sharing != Sharing::None).into(),
            fences: store.client.fences().is_some().into(),
            elections: store.client.leaders().is_some().into(),
            warnings: store.warnings.as_ptr(),
        });
        Ok(())
    })
}

/// Returns the number of the strongest of `levels` that `given` satisfies.
fn number<T: PartialOrd>(levels: &[T], given: &T) -> u32 {
    levels.iter().map(|level| u32::from(level <= given)).sum()
}

/// Returns the level that the option `name` requires, if any.
pub(crate) fn level<T: Copy>(name: &str, levels: &[T], number: u32) -> Result<Option<T>> {
    let Some(index) = number.checked_sub(1) else { return Ok(None) };
    let invalid = || Error::argument(format!("`{name}` must be from 0 to {}", levels.len()));
    levels.get(index as usize).copied().map(Some).ok_or_else(invalid)
}
