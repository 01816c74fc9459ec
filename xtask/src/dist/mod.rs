//! Writes the release files and their checksums into `target/dist`. Nothing is published.

mod archive;
mod c_kit;
mod c_libraries;
mod checks;
mod checksums;
mod command;
mod compiler;
mod folders;
mod licences;
pub(crate) mod nuget;
mod packages;
mod plan;
mod platform;

pub(crate) use self::{
    checks::{build_and_unpack_kit, link_all_programs_but_rust, steps},
    plan::write,
};
