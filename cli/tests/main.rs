//! The tests of the command that need no server, in one binary.

mod compatibility;
#[cfg(feature = "servers")]
mod connect_timeout;
mod elect;
mod ending;
mod look;
mod options;
#[cfg(any(not(target_os = "linux"), tenure_portable))]
mod process_group;
mod released;
mod run;
mod secrets;
mod support;
mod tickets;
mod usage;
