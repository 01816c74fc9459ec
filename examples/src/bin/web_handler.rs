//! An axum handler that processes each order on one instance at a time.

use std::{env, time::Duration};

use axum::{
    Router,
    extract::{Path, State},
    http::StatusCode,
    routing::post,
};
use tenure::{Client, ErrorKind, Guard, Lock};
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    // Connect once. Clones share their connections.
    let store = tenure::connect(env::var("TENURE_STORE")?).await?;
    let app = Router::new().route("/orders/{id}/ship", post(ship_order)).with_state(store);

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("listening on {}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}

/// If the client disconnects, axum drops this future, and the lock is released.
async fn ship_order(
    State(store): State<Client>,
    Path(id): Path<u64>,
) -> Result<String, StatusCode> {
    let lock = Lock::builder(store, format!("order:{id}"))
        .ttl(Duration::from_secs(10))
        .at_most(Duration::from_secs(60))
        .build()
        .map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;

    match lock.with_timeout(Duration::from_secs(2), async |guard| ship(id, guard).await).await {
        Ok(receipt) => Ok(receipt),
        Err(error) if error.kind() == ErrorKind::Busy => Err(StatusCode::CONFLICT),
        Err(error) => {
            eprintln!("order {id}: {error}");
            Err(StatusCode::SERVICE_UNAVAILABLE)
        }
    }
}

async fn ship(id: u64, guard: &Guard) -> String {
    tokio::time::sleep(Duration::from_millis(100)).await;
    format!("shipped order {id} with token {}\n", guard.token())
}
