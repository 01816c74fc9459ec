//! The Go and .NET packages, which wrap the C client.

pub(crate) mod dotnet;
pub(crate) mod go;
pub(crate) mod newcomer;
mod workplace;
