//! A device that takes one lock over a serial line, with the feature `run` or `run-with`. Without
//! either, it uses the same board without Tenure. The difference is Tenure's own share.
#![cfg_attr(target_os = "none", no_std, no_main)]

#[cfg(target_os = "none")]
#[path = "../share.rs"]
mod share;

#[cfg(not(target_os = "none"))]
fn main() {}
