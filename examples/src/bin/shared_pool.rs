//! An axum service that takes its locks, and fences its writes, on the sqlx pool that it already has.

use std::{env, fmt::Debug, time::Duration};

use axum::{
    Router,
    extract::{Path, State},
    http::StatusCode,
    routing::post,
};
use sqlx::{PgConnection, PgPool};
use tenure_lite::{Client, Error, FencedError, Guard, Sqlx, Tokio};
use tokio::{
    net::TcpListener,
    signal::unix::{SignalKind, signal},
};

const LOCK_TIMEOUT: Duration = Duration::from_secs(20);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
struct App {
    pool: PgPool,
    locks: Client<Tokio, Sqlx>,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let pool = PgPool::connect(&env::var("DATABASE_URL")?).await?;
    let table = "CREATE TABLE IF NOT EXISTS payments (order_id bigint, number bigint)";
    sqlx::query(table).execute(&pool).await?;

    let locks = tenure_lite::sqlx(pool.clone())?;
    let app = App { locks: locks.clone(), pool };
    let router = Router::new().route("/orders/{id}/pay", post(pay)).with_state(app);

    let shutdown = shutdown_signal()?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("listening on {}", listener.local_addr()?);
    axum::serve(listener, router).with_graceful_shutdown(shutdown).await?;

    // A dropped handler's lock is released by a task, which would end with `main`.
    if !locks.finish_releases(RELEASE_TIMEOUT).await {
        eprintln!("some locks were not released, and will expire");
    }
    Ok(())
}

/// Returns a future that completes at SIGINT or SIGTERM.
fn shutdown_signal() -> anyhow::Result<impl Future<Output = ()>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;

    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

/// If the client disconnects, axum drops this future. The transaction rolls back unless its commit was
/// sent, and the lock is released.
async fn pay(State(app): State<App>, Path(id): Path<i64>) -> Result<String, StatusCode> {
    let name = format!("order:{id}");
    let block = async |tx: &mut PgConnection, _: &Guard<Tokio>| record_payment(tx, id).await;

    match app.locks.fenced_timeout(&name, LOCK_TIMEOUT, &app.pool, block).await {
        Ok(number) => Ok(format!("payment {number} of order {id}\n")),
        Err(FencedError::Acquire(Error::Busy)) => Err(StatusCode::CONFLICT),
        // Unlike after 503, the client must look before it pays again.
        Err(FencedError::CommitUnknown(_)) => Err(StatusCode::INTERNAL_SERVER_ERROR),
        Err(error) => Err(unavailable(error)),
    }
}

/// Reads and then writes, so two at once would give two payments the same number.
async fn record_payment(tx: &mut PgConnection, id: i64) -> Result<i64, FencedError> {
    let next = sqlx::query_scalar("SELECT count(*) + 1 FROM payments WHERE order_id = $1");
    let number: i64 = next.bind(id).fetch_one(&mut *tx).await?;

    sqlx::query("INSERT INTO payments VALUES ($1, $2)").bind(id).bind(number).execute(tx).await?;
    Ok(number)
}

fn unavailable(error: impl Debug) -> StatusCode {
    eprintln!("the payment failed: {error:?}");
    StatusCode::SERVICE_UNAVAILABLE
}
