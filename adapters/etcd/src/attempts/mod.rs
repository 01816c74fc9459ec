pub(crate) mod leases;
mod renewals;
pub(crate) mod watches;
