//! Tests the store on Azurite, Microsoft's emulator. Where it differs from the real service,
//! Tenure follows the service's documentation:
//!
//! - On Azurite, any lease id revives an expired lease. On Azure only the same id does, and only if
//!   nobody wrote or leased the blob since. Tenure never renews a lost lease.
//! - Azurite accepts a page write of over 4 MiB. Tenure refuses it before sending.
//! - Azurite's sequence numbers are exact only up to 2^53. Tenure counts tokens from 1.
//! - On Azurite, an expired lease is free at once. On Azure that can take a minute.
//!
//! What Azurite cannot show, such as geo-redundancy, is tested with scripted responses.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod browser;
mod connecting;
mod container;
mod fence;
mod late_requests;
mod lease;

use tenure_asking as asking;
