//! On Vercel's server for Cosmos DB and on Azurite, which are laxer than the services; see
//! `docs/stores/cosmos.md`.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod connecting;
mod fence;
mod lease;
mod service;

use tenure_asking as asking;
