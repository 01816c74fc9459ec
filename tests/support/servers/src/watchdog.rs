use std::{
    io,
    path::Path,
    process::{Child, Command, Stdio},
};

use crate::system::{self, Signal};

/// A process that stops a server and removes its folder if the test is killed before it can do so.
///
/// It detects that when its standard input closes. It has its own process group, so that signals to
/// the test's group do not reach it.
pub(crate) struct Watchdog(Child);

impl Watchdog {
    /// Starts a watchdog that would stop `server` with the signal `end`.
    pub(crate) fn of(server: &Child, end: Signal, folder: &Path) -> io::Result<Self> {
        const SCRIPT: &str =
            "read _; kill -\"$1\" \"$2\"; kill -CONT \"$2\"; sleep 1; rm -rf \"$3\"";
        let mut watchdog = Command::new("sh");
        watchdog.args(["-c", SCRIPT, "heir", &end.as_raw().to_string(), &server.id().to_string()]);
        system::in_own_group(watchdog.arg(folder));
        watchdog.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self(watchdog.spawn()?))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
