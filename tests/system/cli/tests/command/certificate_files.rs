//! Certificate and key files in the forms that tools and editors give them.

use std::{fs, path::Path};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::{sql_clients::succeed, support::Home};

/// Writes a new CA to `ca.pem`, and its certificates to `server.pem` and `app.pem` with their keys.
pub(crate) fn issue(folder: &Path) {
    let write = |name: &str, contents: &str| fs::write(folder.join(name), contents).unwrap();
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    write("ca.pem", &ca.pem());
    for name in ["server", "app"] {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        let certificate = params.signed_by(&key, &ca).unwrap().pem();
        let key = key.serialize_pem();
        write(&format!("{name}.pem"), &certificate);
        write(&format!("{name}.key"), &key);
        write(&format!("{name}.both"), &format!("{key}{certificate}"));
    }
}

/// Copies the files of [`issue`] to a folder for each form, and returns the folders' names.
pub(crate) fn in_each_form(home: &Home) -> [&'static str; 3] {
    // A "marked" file starts with a UTF-8 byte order mark.
    let mark = r"printf '\357\273\277' | cat -";
    // Each form has a name, a command that converts a certificate, and one that converts a key.
    let forms = [
        ("marked", mark, mark),
        ("trusted", "openssl x509 -addtrust serverAuth -setalias ours -in", "openssl ec -in"),
        ("der", "openssl x509 -outform der -in", "openssl pkey -outform der -in"),
    ];
    forms.map(|(form, certificate, key)| {
        succeed(&mut home.shell(&format!(
            "set -e; mkdir {form}; {key} app.key >{form}/app.key
             for file in *.pem; do {certificate} $file >{form}/$file; done"
        )));
        form
    })
}
