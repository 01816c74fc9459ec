use std::{
    io,
    path::Path,
    process::{Child, Command, Stdio},
};

use crate::system::{self, Signal};

/// Ends a server and removes its folder if whoever started it is killed, and so cannot.
///
/// It hears of that by its standard input, and is in a group of its own: what is meant for us does not reach it.
pub(crate) struct Heir(Child);

impl Heir {
    pub(crate) fn of(server: &Child, end: Signal, folder: &Path) -> io::Result<Self> {
        const WILL: &str = "read _; kill -\"$1\" \"$2\"; kill -CONT \"$2\"; sleep 1; rm -rf \"$3\"";
        let mut heir = Command::new("sh");
        heir.args(["-c", WILL, "heir", &end.as_raw().to_string(), &server.id().to_string()]);
        system::in_own_group(heir.arg(folder));
        heir.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self(heir.spawn()?))
    }
}

impl Drop for Heir {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
