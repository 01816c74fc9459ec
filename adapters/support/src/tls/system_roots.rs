//! The CAs that the system trusts.

use std::{collections::BTreeSet, env, fs, process, sync::OnceLock};

use rustls::pki_types::CertificateDer;
use tenure_store::{ConnectError, TlsFile};

use super::reader::Contents;
use crate::without_fork;

type Roots = Vec<CertificateDer<'static>>;

/// The ID of the process that first read the keychain, and what it found.
type Keychain = OnceLock<(u32, Roots)>;

/// Returns the CAs in `SSL_CERT_FILE` and `SSL_CERT_DIR`, or without these the platform's. An unusable
/// file is an error only if that leaves no CA.
pub fn system_roots() -> Result<Roots, ConnectError> {
    let folders = env::var_os("SSL_CERT_DIR").unwrap_or_default();
    let folders: Vec<_> =
        env::split_paths(&folders).filter(|it| !it.as_os_str().is_empty()).collect();
    if folders.is_empty() && env::var_os("SSL_CERT_FILE").is_none() {
        return Ok(of_platform());
    }
    // A certificate folder has several links to each file, so the paths are deduplicated. As in
    // OpenSSL, only PEM files count there.
    let entries = folders.iter().flat_map(fs::read_dir).flatten().flatten();
    let paths: BTreeSet<_> = entries.flat_map(|entry| entry.path().canonicalize()).collect();
    let files = paths.iter().filter(|path| path.is_file()).flat_map(fs::read);
    let files = files.map(|bytes| Contents::new("", bytes)).filter(|file| !file.is_der());
    let mut roots = in_named_file();
    roots.extend(files.flat_map(|file| file.intact_authorities()));
    if roots.is_empty()
        && let Some(file) = named_file()
    {
        return file?.authorities();
    }
    roots.sort_unstable_by(|a, b| a.cmp(b));
    roots.dedup();
    Ok(roots)
}

/// Returns the CAs in `SSL_CERT_FILE`.
pub(super) fn in_named_file() -> Roots {
    named_file().and_then(Result::ok).map(|file| file.intact_authorities()).unwrap_or_default()
}

fn named_file() -> Option<Result<Contents, ConnectError>> {
    Some(Contents::read(&TlsFile::new("SSL_CERT_FILE", env::var_os("SSL_CERT_FILE")?)))
}

fn of_platform() -> Roots {
    static KEYCHAIN: Keychain = OnceLock::new();
    let read = || {
        let all = rustls_native_certs::load_native_certs().certs.into_iter();
        all.filter(|der| webpki::anchor_from_trusted_cert(der).is_ok()).collect()
    };
    if cfg!(target_os = "macos") { read_or_inherit(&KEYCHAIN, process::id(), read) } else { read() }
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
        // Loads the CAs as `process`, while the keychain holds one certificate that is just `byte`.
        let load = |process, byte: u8| {
            read_or_inherit(&keychain, process, || vec![vec![byte].into()])[0][0]
        };
        // Process 1 reads the keychain each time. Its child, process 2, gets what 1 first read.
        assert_eq!([load(1, 10), load(1, 11), load(2, 12)], [10, 11, 10]);
    }
}
