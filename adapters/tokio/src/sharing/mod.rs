//! Reader-writer locks, semaphores and multi-locks, composed from ordinary leases.
//!
//! A [`Member`] describes the leases that one name needs, a [`MultiLock`] acquires those of its
//! members, and a [`MultiGuard`] holds them. The other types are a multi-lock with one member.

mod forms;
mod holding;
mod lease;
mod member;
mod multi_guard;
mod multi_lock;
mod named;
mod permit_queue;
mod permits;
mod readers;
mod rw_lock;
mod semaphore;
mod slots;
mod whole_permit;
mod writer;

pub use self::{
    holding::Holding,
    member::Member,
    multi_guard::{MultiGuard, Permit, ReadGuard},
    multi_lock::MultiLock,
    named::Named,
    rw_lock::RwLock,
    semaphore::Semaphore,
};
