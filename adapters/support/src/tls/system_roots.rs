//! The CAs that the system trusts.

use std::{env, process, sync::OnceLock};

use rustls::pki_types::CertificateDer;

use crate::without_fork;

type Roots = Vec<CertificateDer<'static>>;

/// The ID of the process that first read the keychain, and what it found.
type Keychain = OnceLock<(u32, Roots)>;

pub(super) fn load() -> Roots {
    static KEYCHAIN: Keychain = OnceLock::new();
    let read = || rustls_native_certs::load_native_certs().certs;
    let is_unset = |name| env::var_os(name).is_none();
    if cfg!(target_os = "macos") && is_unset("SSL_CERT_FILE") && is_unset("SSL_CERT_DIR") {
        return read_or_inherit(&KEYCHAIN, process::id(), read);
    }
    read()
}

/// Reading the keychain crashes in a forked child, which therefore uses its parent's CAs.
fn read_or_inherit(keychain: &Keychain, process: u32, read: impl FnOnce() -> Roots) -> Roots {
    if let Some((_, roots)) = keychain.get().filter(|(reader, _)| *reader != process) {
        return roots.clone();
    }
    let roots = read();
    without_fork(|| keychain.get_or_init(|| (process, roots.clone())));
    roots
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_process_reads_the_keychain() {
        let keychain = Keychain::new();
        let load = |process, byte: u8| {
            read_or_inherit(&keychain, process, || vec![vec![byte].into()])[0][0]
        };
        assert_eq!([load(1, 10), load(1, 11), load(2, 12)], [10, 11, 10]);
    }
}
