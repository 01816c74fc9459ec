//! Notices every panic of a run, including those that the library or the runtime catches.

use std::{cell::RefCell, panic, sync::Once};

use crate::report::Report;

thread_local! {
    /// A run has one thread, so runs on other threads do not affect it.
    static FIRST_PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `run`, and adds the first panic during it to its report.
pub(crate) fn report_panics(run: impl FnOnce() -> Report) -> Report {
    static HOOK: Once = Once::new();
    HOOK.call_once(install_hook);

    FIRST_PANIC.set(None);
    let mut report = run();

    if let Some(panic) = FIRST_PANIC.take() {
        report.require(false, "panic", format_args!("{panic}"));
    }
    report
}

fn install_hook() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if FIRST_PANIC.with_borrow(Option::is_none) {
            FIRST_PANIC.set(Some(info.to_string()));
        }
        print(info);
    }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caught_panic_fails_only_its_own_run() {
        let report = report_panics(|| {
            panic::catch_unwind(|| panic!("planted")).unwrap_err();
            Report::default()
        });

        assert!(report.violations["panic"].contains("planted"));
        assert!(report_panics(Report::default).violations.is_empty());
    }
}
