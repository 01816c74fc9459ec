//! Starts the user's command from the watchdog process.

use std::{
    ffi::OsString,
    io,
    os::unix::process::CommandExt,
    process::{Child, Command},
    sync::Arc,
};

use nix::{sys::signal::SigSet, unistd::getpid};

use super::terminal::Terminal;
use crate::{
    exit::{self, Failure},
    secrets,
};

/// Starts the command as the leader of a new process group, in the foreground if there is a
/// terminal, and with the signals in `mask` blocked. `enrol` adds steps to run before the exec.
pub(super) fn spawn(
    command: &[OsString],
    enrol: impl FnOnce(&mut Command),
    terminal: Option<Arc<Terminal>>,
    mask: SigSet,
) -> Result<Child, Failure> {
    let Some((program, arguments)) = command.split_first() else {
        return Err(Failure::usage("there is no command to run"));
    };
    let prepare = move || {
        if let Some(terminal) = &terminal {
            // Without the terminal the command can still run.
            let _background = terminal.give_to(getpid());
        }
        mask.thread_set_mask()?;
        Ok(())
    };
    let mut command = Command::new(program);
    command.args(arguments).process_group(0);
    enrol(&mut command);
    // SAFETY: `prepare` runs in the child between fork and exec; it only makes system calls
    // (getpid, tcgetpgrp, tcsetpgrp, pthread_sigmask), and neither allocates nor locks.
    unsafe { command.pre_exec(prepare) };
    command.spawn().map_err(|error| {
        let missing = error.kind() == io::ErrorKind::NotFound;
        let text = program.to_string_lossy();
        let needs_shell = missing && text.contains([' ', '=', '|', ';', '&', '>', '<', '$', '*']);
        let hint = "; for a shell command line, use sh -c '…' or `tenure run NAME -c '…'`";
        Failure::new(
            if missing { exit::NOT_FOUND } else { exit::NOT_EXECUTABLE },
            format!(
                "cannot run {:?}: {error}{}",
                secrets::redact(program),
                if needs_shell { hint } else { "" }
            ),
        )
    })
}
