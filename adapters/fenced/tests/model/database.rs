//! A database with one fence, which knows the machine's statements by their texts.

use tenure_fenced::{Query, Server};

/// The transaction of the block that encloses a nested call.
pub(super) const ENCLOSING: u32 = 0;

pub(super) struct Database {
    server: Server,
    /// The highest token that has been committed.
    pub(super) fence: u64,
    /// How many writes of blocks have been committed.
    pub(super) payments: u32,
    /// The other transaction that has locked the fence's row, if any.
    pub(super) blocker: Option<u32>,
    /// Whether the session's timeout for locks differs from the application's own.
    pub(super) has_short_wait: bool,
    pub(super) open: Option<Transaction>,
    transactions: u32,
}

#[derive(Default)]
pub(super) struct Transaction {
    id: u32,
    /// The fence's token, once this transaction has locked its row.
    pub(super) fence: Option<u64>,
    pub(super) has_paid: bool,
    /// PostgreSQL refuses every statement after one that has failed.
    pub(super) is_aborted: bool,
    has_savepoint: bool,
}

/// The errors of a server.
pub(super) struct Codes {
    pub(super) busy: &'static str,
    pub(super) no_table: &'static str,
    /// It also refuses a commit.
    pub(super) conflict: &'static str,
    no_savepoint: &'static str,
}

impl Database {
    pub(super) const fn new(server: Server) -> Self {
        Self {
            server,
            fence: 0,
            payments: 0,
            blocker: None,
            has_short_wait: false,
            open: None,
            transactions: 1,
        }
    }

    pub(super) const fn codes(&self) -> Codes {
        match self.server {
            Server::Postgres => {
                Codes { busy: "55P03", no_table: "42P01", conflict: "40001", no_savepoint: "3B001" }
            }
            Server::Mysql => {
                Codes { busy: "1205", no_table: "1146", conflict: "1213", no_savepoint: "1305" }
            }
            Server::Sqlite => Codes {
                busy: "Error 5: database is locked",
                no_table: "no such table: tenure_records",
                conflict: "database is locked",
                no_savepoint: "no such savepoint: tenure_fenced",
            },
        }
    }

    pub(super) fn begin(&mut self) {
        assert!(self.open.is_none(), "a transaction begins inside another");
        self.transactions += 1;
        self.open = Some(Transaction { id: self.transactions, ..Transaction::default() });
    }

    /// Like most clients, this does not tell whether the transaction was rolled back instead.
    pub(super) fn commit(&mut self) {
        let transaction = self.open.take().expect("a commit has no transaction");
        if transaction.is_aborted {
            return;
        }

        assert!(!transaction.has_paid || transaction.fence.is_some(), "a write commits unfenced");
        self.fence = transaction.fence.unwrap_or(self.fence);
        self.payments += u32::from(transaction.has_paid);
    }

    /// Records that a statement has failed.
    pub(super) fn fail(&mut self) {
        self.transaction().is_aborted = self.server == Server::Postgres;
    }

    pub(super) fn transaction(&mut self) -> &mut Transaction {
        self.open.as_mut().expect("a statement has no transaction")
    }

    /// Returns the first row, or the error's code.
    pub(super) fn execute(&mut self, query: &Query) -> Result<Vec<String>, &'static str> {
        let text = &query.text;
        let no_savepoint = self.codes().no_savepoint;

        if self.transaction().is_aborted {
            Err("25P02")
        } else if text.contains("INSERT INTO") {
            self.raise(query)
        } else if query.changes_session {
            self.has_short_wait = !self.has_short_wait;
            Ok(Vec::new())
        } else if text.contains("pg_stat_activity") {
            let row = |blocker: u32| vec!["7".to_owned(), blocker.to_string(), "idle".to_owned()];
            Ok(self.blocker.map(row).unwrap_or_default())
        } else if text.contains("pg_locks") {
            Ok(Vec::new())
        } else if text.starts_with("SAVEPOINT") {
            self.transaction().has_savepoint = true;
            Ok(Vec::new())
        } else if text.starts_with("RELEASE") {
            self.transaction().has_savepoint.then(Vec::new).ok_or(no_savepoint)
        } else if text.contains("LAST_INSERT_ID") {
            Ok(self.transaction().fence.iter().map(u64::to_string).collect())
        } else if text.contains("@@session") {
            Ok(vec!["50".to_owned(); 2])
        } else {
            Ok(vec![self.transaction().id.to_string()])
        }
    }

    /// Locks the fence's row, and raises it to the offered token.
    fn raise(&mut self, query: &Query) -> Result<Vec<String>, &'static str> {
        if self.blocker.is_some() {
            return Err(self.codes().busy);
        }

        let offered = match self.server {
            Server::Postgres => &query.values[4],
            Server::Mysql => &query.values[3],
            Server::Sqlite => &query.values[1],
        };
        let highest = self.fence.max(token_of(offered));
        self.transaction().fence = Some(highest);

        let id = self.transaction().id.to_string();
        let row = [&highest.to_string(), &id, &id, "false", "0", "held"].map(String::from);
        Ok(if self.server == Server::Postgres { row.into() } else { row[..1].into() })
    }
}

fn token_of(text: &str) -> u64 {
    text.parse().expect("a token is a number")
}
