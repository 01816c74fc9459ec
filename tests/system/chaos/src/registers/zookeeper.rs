use std::sync::Arc;

use anyhow::Result;
use tenure::{
    Store as _, Token,
    zookeeper::{Write, ZooKeeperStore},
};
use zookeeper_client::{Acls, Client, CreateMode, Error};

use super::{NAME, Register, RegisterFuture};

const PATH: &str = "/value";

/// Returns a register that is a node on the store's server.
pub(crate) fn register(store: Arc<ZooKeeperStore>, port: u16) -> impl Register {
    ZooKeeper { store, port, client: None }
}

struct ZooKeeper {
    store: Arc<ZooKeeperStore>,
    port: u16,
    client: Option<Client>,
}

impl ZooKeeper {
    async fn client(&mut self) -> Result<Client> {
        match self.client.take() {
            Some(client) => Ok(client),
            None => Ok(Client::connect(&format!("127.0.0.1:{}", self.port)).await?),
        }
    }
}

impl Register for ZooKeeper {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            if let Some(fences) = self.store.fences() {
                fences.install(NAME.as_bytes(), token).await?;
            }
            let client = self.client().await?;
            let open_to_all = CreateMode::Persistent.with_acls(Acls::anyone_all());
            let text = match client.get_data(PATH).await {
                Err(Error::NoNode) => match client.create(PATH, b"", &open_to_all).await {
                    Ok(_) | Err(Error::NodeExists) => Vec::new(),
                    Err(error) => return Err(error.into()),
                },
                read => read?.0,
            };
            self.client = Some(client);
            Ok(String::from_utf8(text)?)
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            let write = Write::set(PATH, text.as_bytes());
            Ok(self.store.write(NAME.as_bytes(), token, &[write]).await?)
        })
    }
}
