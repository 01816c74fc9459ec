//! Uses the release files in the folder `TENURE_DIST` as their users do. `cargo xtask long dist`
//! builds them and runs these tests, which every other run ignores.

mod release;
mod root;
#[path = "../../../../cli/tests/support/mod.rs"]
mod support;
mod tls;

mod c_libraries;
mod command;
mod containers;
mod files;
mod manifests;
