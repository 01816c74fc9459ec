//! Writes the release files and their checksums into `target/dist`. Nothing is published.

mod archive;
pub(crate) mod c_kit;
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
    checks::{link_all_programs_but_rust, steps},
    plan::write,
};
