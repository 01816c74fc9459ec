use anyhow::Result;
use tenure::{
    Token,
    mysql::{
        fence,
        mysql_async::{Conn, TxOpts, prelude::Queryable as _},
    },
};

use super::{NAME, Register, RegisterFuture};

/// Creates the table in the database at this URL.
pub(crate) async fn prepare(url: &str) -> Result<()> {
    let mut client = Conn::from_url(url).await?;
    client.query_drop("CREATE TABLE register (value LONGTEXT NOT NULL)").await?;
    client.query_drop("INSERT INTO register VALUES ('')").await?;
    Ok(())
}

/// Returns a register that is a row in the database at `url`.
pub(crate) fn register(url: String) -> impl Register {
    MySql { url, client: None }
}

struct MySql {
    url: String,
    client: Option<Conn>,
}

impl MySql {
    /// Takes the idle connection, or opens one. The caller puts it back only after a success.
    async fn client(&mut self) -> Result<Conn> {
        match self.client.take() {
            Some(client) => Ok(client),
            None => Ok(Conn::from_url(&self.url).await?),
        }
    }
}

impl Register for MySql {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            let mut client = self.client().await?;
            let mut tx = client.start_transaction(TxOpts::default()).await?;
            fence::install(&mut tx, NAME.as_bytes(), token).await?;
            let value: Option<String> = tx.query_first("SELECT value FROM register").await?;
            tx.commit().await?;
            self.client = Some(client);
            Ok(value.unwrap_or_default())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            let mut client = self.client().await?;
            let mut tx = client.start_transaction(TxOpts::default()).await?;
            fence::admit(&mut tx, NAME.as_bytes(), token).await?;
            tx.exec_drop("UPDATE register SET value = ?", (text,)).await?;
            tx.commit().await?;
            self.client = Some(client);
            Ok(())
        })
    }
}
