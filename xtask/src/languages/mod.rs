//! The Go and .NET packages, which wrap the C client.

pub(crate) mod dotnet;
pub(crate) mod go;
mod newcomer;
mod workplace;
