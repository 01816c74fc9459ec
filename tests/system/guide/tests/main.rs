//! Runs the shell blocks and the recipes of the guide.

mod fenced_lock;
mod flash;
mod local;
mod process;
mod readme;
mod servers;
