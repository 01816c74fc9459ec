//! The self-check's warnings, and when they are shown. A run from cron shows none, because cron
//! would send each as an email.

use std::io::{IsTerminal as _, stderr};

use tenure::Store;

use super::Address;
use crate::{output::say, verbose};

/// Prints the store's warnings, for a command without JSON events. With `json`, it prints only
/// those about options that have no effect.
pub(crate) fn show(store: &dyn Store, address: &Address, json: bool) {
    for text in ignored_options(store) {
        say(text);
    }
    if !json && are_wanted(address, stderr().is_terminal()) {
        for text in about_server(store) {
            say(&text);
        }
    }
}

/// Returns whether to show the warnings about the server. `is_watching` says whether a person or a
/// program reads standard error.
///
/// The user has not chosen the default store, so its warnings are shown only with `--verbose`.
pub(crate) fn are_wanted(address: &Address, is_watching: bool) -> bool {
    verbose::is_enabled() || (is_watching && !address.is_default())
}

/// Returns a warning for each setting that weakens the guarantees.
pub(crate) fn about_server(store: &dyn Store) -> impl Iterator<Item = String> {
    let findings = store.guarantees().findings.iter();
    findings.filter(|finding| !finding.about_address).map(|finding| format!("warning: {finding}"))
}

/// Returns a warning for each option of the address that has no effect.
pub(crate) fn ignored_options(store: &dyn Store) -> impl Iterator<Item = &str> {
    let findings = store.guarantees().findings.iter();
    findings.filter(|finding| finding.about_address).map(|finding| &*finding.text)
}
