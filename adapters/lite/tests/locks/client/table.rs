//! Runs the table of outcomes that every language shares, on tokio-postgres and on sqlx.

use std::{cell::Cell, collections::HashMap, future::pending, time::Duration};

use sqlx::{AssertSqlSafe, PgPool, raw_sql};
use tenure::postgres::{self as full, tokio_postgres};
use tenure_core::Token;
use tenure_lite::{self as lite, Tokio};
use tokio::{join, sync::Notify};

use super::bank::{Bank, DEPOSIT, LOCK, ShouldStop, TTL, connect_to};
use crate::{eventually, world::sleep};

const TABLE: &str = include_str!("../../../../fenced/tests/outcomes.tsv");
const HIGHER_TOKEN: Token = Token::new(1 << 62).unwrap();

/// A value of the column `told`, other than `committed`.
struct Told(&'static str);

/// One run of a row.
struct Scene<'a> {
    row: HashMap<&'static str, &'static str>,
    bank: &'a Bank,
    has_begun: Notify,
    is_ending: Cell<bool>,
}

/// Who makes a call other than a lock's own.
enum Holder<'a> {
    Full(Option<&'a tenure::Guard>),
    /// It has the pool of the first call.
    Lite(Option<&'a lite::Guard<Tokio>>, &'a PgPool),
}

#[tokio::test]
async fn the_caller_of_tokio_postgres_is_told_what_the_database_holds() {
    check_rows(&["-", "stops"], async |scene| scene.on_full_client().await).await;
}

#[tokio::test]
async fn the_caller_of_sqlx_is_told_what_the_database_holds() {
    check_rows(&["-"], async |scene| scene.on_lite().await).await;
}

async fn check_rows(traits: &[&str], run: impl AsyncFn(&Scene<'_>) -> Result<(), Told>) {
    let bank = Bank::start().await;
    bank.sql("CREATE DATABASE other");
    tenure::init(bank.url_of("other")).await.unwrap();

    let mut lines = TABLE.lines().filter(|line| !line.starts_with('#'));
    let columns: Vec<_> = lines.next().unwrap().split('\t').collect();
    let rows = lines.map(|line| columns.iter().copied().zip(line.split('\t')).collect());

    for row in rows.filter(|row: &HashMap<_, _>| traits.contains(&row["needs"])) {
        bank.sql("UPDATE account SET balance = 0; DELETE FROM tenure_v1_fence");
        if row["before"] == "higher-token" {
            let mut client = bank.administrator().await;
            let raised = full::fenced(LOCK, HIGHER_TOKEN, &mut client, async |_| Ok::<_, Told>(()));
            assert!(raised.await.is_ok());
        }

        let scene = Scene { row, bank: &bank, has_begun: Notify::new(), is_ending: false.into() };
        let told = run(&scene).await.err().map_or("committed", |told| told.0);
        let total = (bank.balance() / 10).to_string();
        let Scene { row, .. } = scene;
        assert_eq!((told, &*total), (row["told"], row["total"]), "{}", row["name"]);

        let other = connect_to(&bank.url_of("other")).await;
        other.batch_execute("DELETE FROM tenure_v1_fence").await.unwrap();
    }
}

impl Scene<'_> {
    async fn on_full_client(&self) -> Result<(), Told> {
        let mut lock = tenure::Lock::builder(self.bank.full_store().await, LOCK).ttl(TTL);
        if self.row["at_most"] != "-" {
            let seconds = if self.row["at_most"] == "short" { 1 } else { 600 };
            lock = lock.at_most(Duration::from_secs(seconds)).grace(Duration::from_millis(200));
        }
        let lock = lock.build().unwrap();
        let mut client = self.bank.administrator().await;

        let block = async |tx: &mut tokio_postgres::Transaction<'_>,
                           guard: Option<&tenure::Guard>| {
            let should_stop = || guard.is_some_and(|guard| guard.watch().should_stop());
            let send = async |text: &str| tx.batch_execute(text).await.is_ok();
            self.block(send, &Holder::Full(guard), &should_stop).await
        };
        match self.row["form"] {
            "lock" => {
                lock.fenced(&mut client, async |tx, guard| block(tx, Some(guard)).await).await
            }
            "token" => {
                let call =
                    full::fenced(LOCK, Token::MIN, &mut client, async |tx| block(tx, None).await);
                self.work(call, &Holder::Full(None)).await
            }
            _ => {
                let work = lock.with(async |guard| {
                    let call = guard.fenced(&mut client, async |tx| block(tx, Some(guard)).await);
                    self.work(call, &Holder::Full(Some(guard))).await
                });
                work.await.map_err(|error| {
                    Told(if matches!(error, tenure::WithError::Lost { .. }) {
                        "lost"
                    } else {
                        "busy"
                    })
                })?
            }
        }
    }

    async fn on_lite(&self) -> Result<(), Told> {
        let locks = self.bank.shared_client().await;
        let pool = self.bank.pool();

        let block = async |tx: &mut sqlx::PgConnection, guard: Option<&lite::Guard<Tokio>>| {
            let should_stop = || guard.is_some_and(|guard| guard.should_stop());
            let send =
                async |text: &str| raw_sql(AssertSqlSafe(text)).execute(&mut *tx).await.is_ok();
            self.block(send, &Holder::Lite(guard, &pool), &should_stop).await
        };
        match self.row["form"] {
            "lock" => {
                locks.fenced(LOCK, &pool, async |tx, guard| block(tx, Some(guard)).await).await
            }
            "token" => {
                let call = lite::fenced(LOCK, Token::MIN, &pool, async |tx| block(tx, None).await);
                self.work(call, &Holder::Lite(None, &pool)).await
            }
            _ => {
                let work = locks.with(LOCK, async |guard| {
                    let call = guard.fenced(&pool, async |tx| block(tx, Some(&guard)).await);
                    self.work(call, &Holder::Lite(Some(&guard), &pool)).await
                });
                work.await.map_err(|error| {
                    Told(if matches!(error, lite::Error::Lost { .. }) { "lost" } else { "busy" })
                })?
            }
        }
    }

    /// Runs `call`, beside its rival if it has one.
    async fn work(
        &self,
        call: impl Future<Output = Result<(), Told>>,
        holder: &Holder<'_>,
    ) -> Result<(), Told> {
        let rival = async {
            if self.row["inside"] == "race" {
                self.has_begun.notified().await;
                let has_waited = self.call_again(holder, "other-database").await;
                assert!(matches!(has_waited, Ok(true)), "the other call did not wait");
            }
        };
        let (result, ()) = join!(call, rival);

        if self.row["after"] == "break" {
            self.bank.break_lock();
        }
        result
    }

    /// `send` returns whether a statement has succeeded.
    async fn block(
        &self,
        mut send: impl AsyncFnMut(&str) -> bool,
        holder: &Holder<'_>,
        should_stop: ShouldStop<'_>,
    ) -> Result<(), Told> {
        self.has_begun.notify_one();
        assert!(send(DEPOSIT).await);

        let inside = self.row["inside"];
        if matches!(inside, "break" | "lose") {
            self.bank.break_lock();
        }
        match inside.split_once(':').unwrap_or((inside, "")) {
            ("fail", _) => return Err(Told("own-error")),
            ("lose", _) => eventually(should_stop).await,
            ("outlast", _) => pending().await,
            ("nest", place) => _ = self.call_again(holder, place).await?,
            ("race", _) => sleep(400).await,
            _ => {}
        }

        if self.row["sql"] != "-" {
            send(self.row["sql"]).await;
        }
        self.is_ending.set(true);
        Ok(())
    }

    /// Makes a call whose block returns whether the first one is ending. Two calls cannot borrow one
    /// client of tokio-postgres.
    async fn call_again(&self, holder: &Holder<'_>, place: &str) -> Result<bool, Told> {
        let url = self.bank.url_of(if place == "other-database" { "other" } else { "postgres" });
        let result = || Ok(self.is_ending.get());

        match *holder {
            Holder::Full(guard) => {
                let call = guard
                    .map_or_else(|| full::build_fenced(LOCK, Token::MIN), |it| it.build_fenced());
                call.run(&mut connect_to(&url).await, async |_| result()).await
            }
            Holder::Lite(guard, first) => {
                let pool = if place == "same-client" {
                    first.clone()
                } else {
                    PgPool::connect_lazy(&url).unwrap()
                };
                match guard {
                    Some(guard) => guard.fenced(&pool, async |_| result()).await,
                    None => lite::fenced(LOCK, Token::MIN, &pool, async |_| result()).await,
                }
            }
        }
    }
}

impl From<full::FencedError> for Told {
    #[expect(clippy::wildcard_enum_match_arm, reason = "no row expects another error")]
    fn from(error: full::FencedError) -> Self {
        Self(match error {
            full::FencedError::Lost(_) | full::FencedError::TimeLimit => "lost",
            full::FencedError::Stale(_) => "stale",
            full::FencedError::Refused(_) => "refused",
            full::FencedError::NotCommitted(_) => "not-committed",
            full::FencedError::Database(_) => "failed",
            full::FencedError::CommitUnknown(_) => "unknown",
            error => panic!("{error:?}"),
        })
    }
}

impl From<lite::FencedError> for Told {
    #[expect(clippy::wildcard_enum_match_arm, reason = "no row expects another error")]
    fn from(error: lite::FencedError) -> Self {
        Self(match error {
            lite::FencedError::Lost => "lost",
            lite::FencedError::Stale(_) => "stale",
            lite::FencedError::Refused(_) => "refused",
            lite::FencedError::NotCommitted(_) => "not-committed",
            lite::FencedError::Database(_) => "failed",
            lite::FencedError::CommitUnknown(_) => "unknown",
            error => panic!("{error:?}"),
        })
    }
}
