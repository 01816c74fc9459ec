use std::sync::Arc;

use anyhow::ensure;
use tenure::{Store as _, Token, etcd::EtcdStore};
use tenure_servers::etcd::etcdctl;
use tokio::process::Command;

use super::{NAME, Register, RegisterFuture};

/// Returns a register that is a key on the store's server.
pub(crate) fn register(store: Arc<EtcdStore>, port: u16) -> impl Register {
    Etcd { store, port }
}

struct Etcd {
    store: Arc<EtcdStore>,
    port: u16,
}

impl Register for Etcd {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            if let Some(fences) = self.store.fences() {
                fences.install(NAME.as_bytes(), token).await?;
            }
            let mut get = Command::from(etcdctl(self.port));
            let output =
                get.args(["get", "--print-value-only", NAME]).kill_on_drop(true).output().await?;
            ensure!(
                output.status.success(),
                "etcdctl: {}",
                String::from_utf8_lossy(&output.stderr)
            );
            Ok(String::from_utf8(output.stdout)?.trim().to_owned())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            let name = NAME.as_bytes();
            Ok(self.store.write(name, token, name, text.as_bytes()).await?)
        })
    }
}
