use anyhow::Result;
use tenure::{
    Token,
    postgres::{
        fence, init,
        tokio_postgres::{self, Client, NoTls},
    },
};
use tenure_servers::url;

use super::{Register, RegisterFuture};

/// Creates the tables on the server at this port.
pub(crate) async fn prepare(port: u16) -> Result<()> {
    init(&url("postgres", &[port])).await?;
    let client = connect(port).await?;
    client
        .batch_execute(
            "CREATE TABLE register (name text PRIMARY KEY, value text NOT NULL DEFAULT '')",
        )
        .await?;
    Ok(())
}

/// Returns a register that is the row `name` on the server at `port`, with or without a fence.
pub(crate) fn register(port: u16, name: &str, fenced: bool) -> impl Register + use<> {
    Postgres { port, name: name.to_owned(), fenced, client: None }
}

struct Postgres {
    port: u16,
    name: String,
    fenced: bool,
    client: Option<Client>,
}

impl Postgres {
    /// Takes the idle connection, or opens one. The caller puts it back only after a success.
    async fn client(&mut self) -> Result<Client> {
        match self.client.take() {
            Some(client) => Ok(client),
            None => connect(self.port).await,
        }
    }
}

impl Register for Postgres {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            let mut client = self.client().await?;
            let tx = client.transaction().await?;
            if self.fenced {
                fence::install(&tx, self.name.as_bytes(), token).await?;
            }
            let row =
                tx.query_opt("SELECT value FROM register WHERE name = $1", &[&self.name]).await?;
            tx.commit().await?;
            self.client = Some(client);
            Ok(row.map(|row| row.get(0)).unwrap_or_default())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            let mut client = self.client().await?;
            let tx = client.transaction().await?;
            if self.fenced {
                fence::admit(&tx, self.name.as_bytes(), token).await?;
            }
            let write = "INSERT INTO register VALUES ($1, $2) \
                         ON CONFLICT (name) DO UPDATE SET value = excluded.value";
            tx.execute(write, &[&self.name, &text]).await?;
            tx.commit().await?;
            self.client = Some(client);
            Ok(())
        })
    }
}

pub(crate) async fn connect(port: u16) -> Result<Client> {
    let (client, connection) = tokio_postgres::connect(&url("postgres", &[port]), NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}
