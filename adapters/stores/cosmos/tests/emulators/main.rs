//! Tests the store on Vercel's Cosmos DB server and on Azurite. Both are less strict than the real
//! services; see `docs/stores/cosmos.md`.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod connecting;
mod fence;
mod lease;
mod service;

use tenure_asking as asking;
