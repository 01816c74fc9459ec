//! The guide's recipes on a real PostgreSQL and a real Redis.

use anyhow::{Context as _, Result};
use tenure::{
    AcquireError, Election, Lock, MultiLock, RwLock, Semaphore, Token,
    postgres::{FencedError, PostgresStore, init},
    redis::RedisStore,
    testing::{ExplorationError, Outcome, Report, explore_pauses},
};
use tenure_guide::{Shell, markdown, page, shell_examples};
use tenure_servers::{Server, postgres, redis, url};
use tokio::sync::Mutex;
use tokio_postgres::{Client, NoTls, Transaction};

const FENCING: &str = "docs/guide/other-fences.md";
const OPERATIONS: &str = "docs/guide/operations.md";

/// The addresses that the guide's examples use.
const POSTGRES: &str = "postgres://app@127.0.0.1:5432/app";
const REDIS: &str = "redis://127.0.0.1:6379";

/// Each recipe is private to its module, so each module also has the test that calls it.
mod rust {
    include!(concat!(env!("OUT_DIR"), "/rust.rs"));

    #[tokio::test]
    async fn writes_with_the_current_token_only() -> anyhow::Result<()> {
        let mut db = super::Database::start().await?;
        let store = tenure::connect(&db.url).await?;
        let lock = Lock::new(store.clone(), "account:7")?;
        let stale = lock.acquire().await?;
        let free = super::quoted("UPDATE tenure_v1_lease SET nonce = NULL")?;
        db.client.batch_execute(&free.replace("nightly", "account:7")).await?;

        // This also shows that the future is `Send`.
        let successor = Lock::new(tenure::connect(&db.url).await?, "account:7")?;
        let mut client = super::connect(&db.url).await?;
        tokio::spawn(async move { deposit(&successor, &mut client, 10).await }).await??;

        let late = stale.fenced(&mut db.client, async |_| Ok(())).await;
        assert!(matches!(late, Err(super::FencedError::Stale(_))), "{late:?}");
        assert_eq!(db.number("SELECT balance FROM accounts").await?, 110);
        assert_eq!(stale.check_fence().await.unwrap_err().kind(), tenure::ErrorKind::StaleToken);

        // Another lock has its own fence, whatever its token is.
        deposit(&Lock::new(store, "account:8")?, &mut db.client, 1).await
    }

    #[tokio::test]
    async fn survives_every_pause_unless_it_reads_before_its_block() -> anyhow::Result<()> {
        let db = super::Database::start().await?;
        let report = db.explore(async |lock, client| deposit(lock, client, 10).await).await?;
        assert!(0 < report.blocked && report.blocked < report.schedules, "{report:?}");

        let reads_early = async |lock: &Lock, client: &mut Client| {
            let guard = lock.acquire().await?;
            let row = client.query_one("SELECT balance + 10 FROM accounts", &[]).await?;
            let write = async |tx: &mut super::Transaction<'_>| {
                tx.execute("UPDATE accounts SET balance = $1", &[&row.get::<_, i64>(0)]).await?;
                anyhow::Ok(())
            };
            guard.fenced(client, write).await
        };
        let error = db.explore(reads_early).await.unwrap_err().to_string();
        assert!(error.contains("the check failed after A"), "{error}");
        Ok(())
    }

    #[tokio::test]
    async fn the_error_of_tenure_admit_is_an_outcome() -> anyhow::Result<()> {
        let admits = async |lock: &Lock, client: &mut Client| {
            let guard = lock.acquire().await?;
            let token = i64::try_from(guard.token().get())?;
            let write =
                "UPDATE accounts SET balance = balance + 10 FROM tenure_admit('account:7', $1)";
            client.execute(write, &[&token]).await?;
            Ok(())
        };
        super::Database::start().await?.explore(admits).await?;
        Ok(())
    }
}

#[tokio::test]
async fn each_kind_of_guard_chooses_its_fences() -> Result<()> {
    let mut db = Database::start().await?;
    let store = tenure::connect("memory://kinds-of-guard").await?;
    let lock = |name| Lock::new(store.clone(), name);
    let nothing = async |_: &mut Transaction<'_>| Ok::<_, FencedError>(());

    let permit = Semaphore::new(store.clone(), "exports", 1)?.acquire().await?;
    permit.fenced(&mut db.client, nothing).await?;
    let both = MultiLock::new([lock("b")?, lock("a")?])?.acquire().await?;
    both.fenced(&mut db.client, nothing).await?;
    let leader = Election::new(lock("leader")?)?.campaign(b"me").await?;
    leader.fenced(&mut db.client, nothing).await?;

    let names = "SELECT string_agg(name, ' ' ORDER BY name) FROM tenure_v1_fence";
    let names: String = db.client.query_one(names, &[]).await?.get(0);
    assert_eq!(names, "a b exports~slot~0 leader");

    let reader = RwLock::new(store.clone(), "orders")?.read().await?;
    let refused = reader.fenced(&mut db.client, nothing).await;
    assert!(matches!(refused, Err(FencedError::Refused(text)) if text.contains("reader")));

    store.close().await;
    assert!(matches!(both.fenced(&mut db.client, nothing).await, Err(FencedError::Lost(_))));
    Ok(())
}

mod redis_from_rust {
    include!(concat!(env!("OUT_DIR"), "/redis_from_rust.rs"));

    #[tokio::test]
    async fn writes_with_the_current_token_only() -> anyhow::Result<()> {
        let server = super::redis::start(&[])?;
        let store = RedisStore::connect(&super::url("redis", &[server.port()])).await?;
        set_total(&store, Token::MAX, "42").await?;
        assert!(matches!(set_total(&store, Token::MIN, "1").await, Err(FenceError::Stale(_))));
        assert_eq!(super::redis::cli(&server, &["GET", "{orders}:total"])?, "42");
        Ok(())
    }
}

#[tokio::test]
async fn shell_examples_write_through_their_fences() -> Result<()> {
    let (db, redis) = (Database::start().await?, redis::start(&[])?);
    let servers = [(POSTGRES, db.url.clone()), (REDIS, url("redis", &[redis.port()]))];
    for (path, blocks) in shell_examples(true)? {
        let shell = Shell::for_page(path, &servers)?;
        blocks.iter().try_for_each(|block| shell.check(block)).context(path)?;
    }
    assert_eq!(db.number("SELECT paid FROM orders").await?, 100);
    assert_eq!(redis::cli(&redis, &["GET", "{orders}:total"])?, "42");
    Ok(())
}

#[tokio::test]
async fn sql_recipe_rejects_a_stale_token_until_the_fence_is_reset() -> Result<()> {
    let db = Database::start().await?;
    let recipe = code(FENCING, "PostgreSQL from SQL or the shell", "sql")?;
    db.client.batch_execute("SELECT tenure_install('order:7', 34)").await?;

    // The former holder has installed its token already, and resumes at its transaction.
    let transaction = &recipe[recipe.find("BEGIN;").context("a transaction")?..];
    let error = db.client.batch_execute(&transaction.replace(":token", "33")).await.unwrap_err();
    assert_eq!(error.code().map(|state| state.code()), Some("TN001"));
    db.client.batch_execute("COMMIT").await?;
    assert_eq!(db.number("SELECT paid FROM orders").await?, 0);

    db.client
        .batch_execute(&quoted("DELETE FROM tenure_v1_fence")?.replace("orders", "order:7"))
        .await?;
    db.client.batch_execute(&recipe.replace(":token", "33")).await?;
    assert_eq!(db.number("SELECT paid FROM orders").await?, 100);
    Ok(())
}

#[tokio::test]
async fn token_column_recipe_rejects_a_stale_token() -> Result<()> {
    let db = Database::start().await?;
    let recipe = code(FENCING, "A token column in any SQL database", "sql")?;
    for (token, balance, expected) in [("33", "110", 110), ("34", "130", 130), ("33", "1", 130)] {
        let statements = recipe.replace(":token", token).replace(":balance", balance);
        db.client.batch_execute(&statements).await?;
        assert_eq!(db.number("SELECT balance FROM accounts").await?, expected);
    }
    Ok(())
}

#[tokio::test]
async fn transaction_recipe_excludes_only_advisory_locks_until_the_commit() -> Result<()> {
    let (mut db, name) = (Database::start().await?, "größe:'7'");
    let recipe = code("docs/guide/recipes.md", "A lock inside a transaction", "sql")?;
    let recipe = recipe.replace(":name", "$1");
    let advisory = tenure::connect(&db.url.replace("://", "+advisory://")).await?;
    let (advisory, lease) =
        (Lock::new(advisory, name)?, Lock::new(tenure::connect(&db.url).await?, name)?);

    let transaction = db.client.transaction().await?;
    transaction.execute(&recipe, &[&name]).await?;
    assert!(matches!(advisory.try_acquire().await, Err(AcquireError::Busy(_))));
    lease.try_acquire().await?.release().await;
    transaction.commit().await?;

    let guard = advisory.try_acquire().await?;
    db.client.batch_execute("SET lock_timeout = '10ms'").await?;
    let error = db.client.execute(&recipe, &[&name]).await.unwrap_err();
    assert_eq!(error.code().map(|state| state.code()), Some("55P03"));
    guard.release().await;
    Ok(())
}

#[test]
fn lua_recipe_compares_tokens_exactly() -> Result<()> {
    let server = redis::start(&[])?;
    let script = code(FENCING, "Redis from any client", "lua")?;
    let set = |token| redis::cli(&server, &["EVAL", &script, "2", "fence", "data", token, token]);
    // The last pair is one number to Lua.
    for (older, newer) in [("9", "10"), ("9007199254740992", "9007199254740993")] {
        set(older)?;
        redis::cli(&server, &["EVAL", &script, "1", "fence", newer])?;
        assert!(set(older).unwrap_err().to_string().contains(&format!("STALE token {older}")));
        set(newer)?;
        assert_eq!(redis::cli(&server, &["GET", "data"])?, newer);
    }
    Ok(())
}

#[tokio::test]
async fn freeing_a_postgres_lease_keeps_its_token() -> Result<()> {
    let db = Database::start().await?;
    let lock = Lock::new(PostgresStore::connect(&db.url).await?, "nightly")?;
    let stuck = lock.acquire().await?;
    let statement = quoted("UPDATE tenure_v1_lease SET nonce = NULL, expires_at = '-infinity'")?;
    db.client.batch_execute(&statement).await?;
    assert!(lock.try_acquire().await?.token() > stuck.token());
    Ok(())
}

#[tokio::test]
async fn raising_the_redis_counter_works() -> Result<()> {
    let server = redis::start(&[])?;
    let lock = Lock::new(RedisStore::connect(&url("redis", &[server.port()])).await?, "nightly")?;
    lock.acquire().await?.release().await;
    let command = quoted("INCRBY ")?.replace(" N", " 1000");
    redis::cli(&server, &command.split(' ').collect::<Vec<_>>())?;
    assert!(Some(lock.try_acquire().await?.token()) > Token::new(1000));
    Ok(())
}

/// Returns the block in `language` under `heading` on the page at `path`.
fn code(path: &str, heading: &str, language: &str) -> Result<String> {
    let mut blocks = markdown::blocks(&page(path)?).into_iter();
    let block = blocks.find(|block| block.heading == heading && block.language == language);
    Ok(block.with_context(|| format!("no {language} block under {heading:?}"))?.code)
}

/// Returns the first inline code on the operations page that begins with `start`.
fn quoted(start: &str) -> Result<String> {
    let page = page(OPERATIONS)?;
    let code = page.split('`').find(|code| code.starts_with(start));
    Ok(code.with_context(|| format!("{OPERATIONS} has no `{start}…`"))?.to_owned())
}

pub(crate) async fn connect(url: &str) -> Result<Client> {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// A PostgreSQL server with Tenure's tables and the tables that the recipes write to.
pub(crate) struct Database {
    pub(crate) client: Client,
    pub(crate) url: String,
    _server: Server,
}

impl Database {
    pub(crate) async fn start() -> Result<Self> {
        let server = postgres::start(&[])?;
        let url = url("postgres", &[server.port()]);
        init(&url).await?;
        let client = connect(&url).await?;
        let tables = "
            CREATE TABLE orders (id int, due bigint, paid bigint);
            INSERT INTO orders VALUES (7, 100, 0);
            CREATE TABLE accounts (id int, balance bigint, fence bigint NOT NULL DEFAULT 0);
            INSERT INTO accounts VALUES (7, 100)";
        client.batch_execute(tables).await?;
        Ok(Self { client, url, _server: server })
    }

    /// Runs a `deposit` of 10 under every pause.
    async fn explore(
        &self,
        deposit: impl AsyncFn(&Lock, &mut Client) -> Result<()>,
    ) -> Result<Report, ExplorationError> {
        const RESET: &str = "UPDATE accounts SET balance = 0; DELETE FROM tenure_v1_fence";
        const BLOCKED: &str =
            "SELECT count(*) FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) > 0";

        let client = async || Mutex::new(connect(&self.url).await.expect("a connection"));
        let (first, rival) = (client().await, client().await);
        let work = async |store, client: &Mutex<Client>| {
            deposit(&Lock::new(store, "account:7")?, &mut *client.lock().await).await
        };

        let setup = async || self.client.batch_execute(RESET).await.expect("a reset");
        let check = async |paused: Outcome<()>, rival: Outcome<()>| {
            let made = i64::from(paused.is_ok()) + i64::from(rival.is_ok());
            let at_most = made + i64::from(paused == Outcome::LeaseLost);
            let balance = self.number("SELECT balance FROM accounts").await.expect("a balance");
            assert!((10 * made..=10 * at_most).contains(&balance), "the balance is {balance}");
        };

        explore_pauses(setup, async |store| work(store, &first).await, check)
            .rival(async |store| work(store, &rival).await)
            .is_blocked(async || self.number(BLOCKED).await.expect("a count") > 0)
            .every_await()
            .await
    }

    pub(crate) async fn number(&self, query: &str) -> Result<i64> {
        Ok(self.client.query_one(query, &[]).await?.get(0))
    }
}
