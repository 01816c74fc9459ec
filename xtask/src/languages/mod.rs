//! The Go and .NET packages, which wrap the C client.

pub(crate) mod callers;
pub(crate) mod dotnet;
pub(crate) mod go;
mod go_databases;
pub(crate) mod go_toolchain;
pub(crate) mod newcomer;
mod postgres_servers;
mod workplace;
