use crate::azurite::{ACCOUNT, KEY};

/// Returns the URL of the store with this scheme, whose servers listen on `ports` of 127.0.0.1.
#[must_use]
pub fn url(scheme: &str, ports: &[u16]) -> String {
    let (login, path) = match scheme.split('+').next() {
        Some("postgres") => ("postgres@".to_owned(), "/postgres".to_owned()),
        Some("mysql") => ("root@".to_owned(), "/mysql".to_owned()),
        Some("azure-blob" | "azure-table") => {
            (format!("{ACCOUNT}:{}@", KEY.replace('/', "%2F")), format!("/{ACCOUNT}/locks"))
        }
        // The emulator accepts any key.
        Some("cosmos") => (":a2V5@".to_owned(), "/tenure/locks".to_owned()),
        Some(_) | None => Default::default(),
    };
    let hosts: Vec<_> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    format!("{scheme}://{login}{}{path}", hosts.join(","))
}
