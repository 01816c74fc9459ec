//! Runs the shell blocks of the guide.

mod local;
mod process;
mod servers;
