//! Tests the store on Azurite, Microsoft's emulator. It is less strict than the real service; see
//! `docs/stores/azure-blob.md`.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod browser;
mod connecting;
mod container;
mod fence;
mod late_requests;
mod lease;

use tenure_asking as asking;
