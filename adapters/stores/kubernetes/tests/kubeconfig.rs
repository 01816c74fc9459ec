//! Tests that the store accepts kubeconfigs as people and tools write them. The test sets
//! `KUBECONFIG`, so it is the only one in this program.
#![cfg(unix)]

use std::{env, fs, os::unix::fs::PermissionsExt as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use tenure_kubernetes::KubernetesStore;
use tenure_servers::kubernetes::{self as k8s, LOCKER};

#[test]
fn what_kubectl_accepts_works() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    let list = env::join_paths(["missing", "blank", "config"].map(file)).unwrap();
    for (name, value) in [("KUBECONFIG", &*list), ("HOME", folder.path().as_os_str())] {
        // SAFETY: no other thread of this program uses the environment.
        unsafe { env::set_var(name, value) }
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let connect = |url| runtime.block_on(KubernetesStore::connect(url));

    // While none of the listed files exists, the error names them.
    assert!(connect("k8s://").unwrap_err().to_string().contains("/missing"));

    // Of several files, the error names the one that is at fault.
    fs::write(file("blank"), "kind: Config\n").unwrap();
    for (text, cause) in [
        ("kind: Config\nusers: s3cr3t\n", "it is malformed at line 2"),
        ("kind: s3cr3t\n", "kubeconfigs with mismatching kind cannot be merged"),
    ] {
        fs::write(file("config"), text).unwrap();
        let expected = format!("cannot use the kubeconfig {}: {cause}", file("config").display());
        assert_eq!(connect("k8s://").unwrap_err().to_string(), expected);
    }

    // The file `blank` has a repeated key, empty values and entries that are never used.
    let servers = k8s::start().unwrap();
    let unused = "contexts: [{name: a, context: {}}]\nusers: [{name: a, user: {exec: {interactiveMode: ''}}}]";
    fs::write(
        file("blank"),
        format!("current-context: a\n{unused}\nkind: ''\ncurrent-context: ''\n"),
    )
    .unwrap();
    fs::write(file("token"), format!("{LOCKER}\r\n")).unwrap();
    fs::write(file("login"), format!("#!/bin/sh\necho 'status: {{token: {LOCKER}}}'\n")).unwrap();
    fs::set_permissions(file("login"), fs::Permissions::from_mode(0o700)).unwrap();

    // The certificate's Base64 text has a line break, as some tools write it.
    let mut ca = STANDARD.encode(fs::read(servers[1].folder().join("apiserver.crt")).unwrap());
    ca.insert_str(76, "\\n");
    let cluster = format!(
        "server: 'https://127.0.0.1:{}', certificate-authority-data: \"{ca}\", tls-server-name: ''",
        servers[1].port()
    );

    // Each of these users can log in, despite empty or repeated keys and relative paths.
    for user in [
        "tokenFile: token, token: ''",
        "tokenFile: other, tokenFile: token",
        "exec: {command: ./login}, tokenFile: '', client-key: '', as: ''",
    ] {
        k8s::write_kubeconfig(&file("config"), &cluster, user).unwrap();
        connect("k8s://").unwrap();
        connect("k8s://?kubeconfig=~/config").unwrap();
    }

    // An empty namespace means `default`, where this user has no access.
    let config = fs::read_to_string(file("config")).unwrap();
    fs::write(file("config"), config.replace("namespace: locks", "namespace: ''")).unwrap();
    let denied = connect("k8s://").unwrap_err().to_string();
    assert!(denied.contains("default"), "{denied}");
}
