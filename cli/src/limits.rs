//! Turns an exhausted resource limit into an exit code, so that it causes no panic and leaves no lock
//! behind.

use std::{fs::File, io, panic, process, thread};

use nix::{
    errno::Errno,
    libc::c_int,
    sys::{
        resource::{RLIM_INFINITY, Resource, getrlimit},
        signal::{SigHandler, Signal, signal},
    },
};

use crate::{
    exit::{self, Failure},
    output::say,
};

/// How many more open files a run needs to start its command.
const FILES_NEEDED: usize = 3;

/// Installs the handlers for SIGXFSZ and for panics. Call it before any thread is started.
pub(crate) fn prepare() {
    // SIGXFSZ would end this process while it holds the lock. With a handler the write fails instead,
    // and the command still starts with the default action, unless our caller ignores the signal.
    extern "C" fn nothing(_: c_int) {}
    // SAFETY: the handler does nothing, and ignoring a signal runs no code.
    unsafe {
        if let Ok(SigHandler::SigIgn) = signal(Signal::SIGXFSZ, SigHandler::Handler(nothing)) {
            let _best_effort = signal(Signal::SIGXFSZ, SigHandler::SigIgn);
        }
    }

    // tokio panics if it cannot start its first blocking thread or create its signal pipe, and the
    // standard library if it cannot map a thread's signal stack. They offer no other way to find out.
    let default = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let text = panic.payload().downcast_ref::<String>().map_or("", String::as_str);
        let Some(failure) = explain(text) else { return default(panic) };
        say(&failure.text);
        process::exit(exit::SYSTEM.into());
    }));
}

/// Returns a failure if a limit of this process may be the cause of the store's `failure`. Waiting for
/// the store would then never end.
pub(crate) fn reached(failure: &Failure) -> Option<Failure> {
    // SQLite does not report which system error occurred.
    let limits_files =
        getrlimit(Resource::RLIMIT_FSIZE).is_ok_and(|(soft, _)| soft != RLIM_INFINITY);
    if limits_files && failure.text.contains("disk I/O error") {
        let advice = "raise the limit of a file's size (ulimit -f, LimitFSIZE)";
        return Some(Failure::system(format_args!("{}; {advice}", failure.text)));
    }

    // Tests whether this process can still open files and start a thread.
    let files: io::Result<Vec<_>> = (0..FILES_NEEDED).map(|_| File::open("/dev/null")).collect();
    let error = files.and_then(|_| thread::Builder::new().spawn(|| ())).err()?;
    explain(&error.to_string())
}

/// Returns a failure with the remedy if `error` quotes the system's code for an exhausted resource.
fn explain(error: &str) -> Option<Failure> {
    [
        (Errno::EAGAIN, "raise the limit of processes and threads (ulimit -u, TasksMax, pids.max)"),
        (Errno::EMFILE, "raise the limit of open files (ulimit -n, LimitNOFILE)"),
        (Errno::ENOMEM, "raise the limit of memory (ulimit -v, LimitAS)"),
    ]
    .into_iter()
    .find_map(|(errno, advice)| {
        let code = errno as i32;
        let quoted = [format!("(os error {code})"), format!("Os {{ code: {code},")];
        let text = format!("this process has reached a resource limit: {advice}");
        quoted.iter().any(|form| error.contains(form)).then(|| Failure::system(text))
    })
}
