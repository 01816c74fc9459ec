use std::path::{Path, PathBuf};

use anyhow::Result;
use tenure::{
    Token,
    sqlite::{
        admit,
        rusqlite::{Connection, TransactionBehavior},
        schema,
    },
};
use tokio::task::spawn_blocking;

use super::{NAME, Register, RegisterFuture};

/// Creates the register's database in this folder.
pub(crate) fn prepare(folder: &str) -> Result<()> {
    let table = "CREATE TABLE register (text TEXT); INSERT INTO register VALUES ('')";
    Ok(Connection::open(path(folder))?.execute_batch(&format!("{}{table}", schema()))?)
}

/// Returns a register that is a row of a database in `folder`.
pub(crate) fn register(folder: &str) -> impl Register + use<> {
    Row(path(folder))
}

fn path(folder: &str) -> PathBuf {
    Path::new(folder).join("register.db")
}

struct Row(PathBuf);

impl Row {
    /// Replaces the text if there is a new one, and returns it, in one fenced transaction.
    #[expect(clippy::disallowed_methods, reason = "this test does not fork")]
    async fn update(&self, token: Token, text: Option<String>) -> Result<String> {
        let path = self.0.clone();
        spawn_blocking(move || {
            let mut connection = Connection::open(path)?;
            let transaction =
                connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
            admit(&transaction, NAME, token)?;
            let update = "UPDATE register SET text = coalesce(?1, text) RETURNING text";
            let text = transaction.query_row(update, [text], |row| row.get(0))?;
            transaction.commit()?;
            Ok(text)
        })
        .await?
    }
}

impl Register for Row {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(self.update(token, None))
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move { self.update(token, Some(text.into())).await.map(drop) })
    }
}
