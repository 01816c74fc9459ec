use std::sync::Arc;

use anyhow::Result;
use redis::Client;
use tenure::{Store as _, Token, redis::RedisStore};

use super::{NAME, Register, RegisterFuture};

/// Returns a register that is a key on the store's server.
pub(crate) fn register(store: Arc<RedisStore>, url: &str) -> Result<impl Register + use<>> {
    Ok(Redis { store, client: Client::open(url)? })
}

struct Redis {
    store: Arc<RedisStore>,
    client: Client,
}

impl Register for Redis {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            if let Some(fences) = self.store.fences() {
                fences.install(NAME.as_bytes(), token).await?;
            }
            let mut connection = self.client.get_multiplexed_async_connection().await?;
            let value: Option<String> =
                redis::cmd("GET").arg(NAME).query_async(&mut connection).await?;
            Ok(value.unwrap_or_default())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            let name = NAME.as_bytes();
            Ok(self.store.write(name, token, name, text.as_bytes()).await?)
        })
    }
}
