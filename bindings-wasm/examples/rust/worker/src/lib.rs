//! A Worker that runs a job under a lock. `/STORE/SECONDS` selects the store and the job's length.

#![cfg_attr(not(feature = "default"), allow(unused))]

use std::{future::pending, time::Duration};

use futures_lite::FutureExt as _;
use tenure_lite::{Client, Error, Fetch, Js, Locks, RedisOptions, Store, TokioIo};
use worker::{
    Context, Date, Delay, Env, Method, Request, RequestInit, RequestRedirect, Response, Result,
    Socket, event,
};

const TTL: Duration = Duration::from_secs(12);
const GRACE: Duration = Duration::from_secs(3);
const WAIT: Duration = Duration::from_secs(60);
const REQUEST_LIMIT: Duration = Duration::from_secs(10);

#[event(fetch)]
async fn fetch(request: Request, env: Env, context: Context) -> Result<Response> {
    let path = request.path();
    let (store, seconds) = path.rsplit_once('/').unwrap_or_default();
    let Ok(seconds) = seconds.parse() else { return Response::error("try /redis/5\n", 404) };
    // A socket belongs to one request, and so does a timer, so each request creates its own client.
    let result = match store {
        #[cfg(feature = "redis")]
        "/redis" => {
            run_locked(Locks::redis(Js, RedisOptions::new(), || connect(&env)), seconds).await
        }
        #[cfg(feature = "binding")]
        "/binding" => run_locked(Locks::endpoint(Js, |body| post(&env, body)), seconds).await,
        #[cfg(feature = "url")]
        "/url" => {
            run_locked(tenure_lite::endpoint(&env.var("ENDPOINT_URL")?.to_string()), seconds).await
        }
        #[cfg(feature = "client")]
        "/client" => run_briefly(&env.var("ENDPOINT_URL")?.to_string(), context, seconds).await,
        "/unlocked" => Ok(job(seconds, pending()).await),
        _ => return Response::error("unknown store\n", 404),
    };
    match result {
        Ok(report) => Response::ok(report),
        Err(Error::Busy) => Response::error("the job is already running\n", 409),
        Err(error) => Response::error(format!("{error}\n"), 503),
    }
}

async fn run_locked(locks: Locks<Js, impl Store>, seconds: u16) -> Result<String, Error> {
    let mut locks = locks.configure(|lease| lease.ttl(TTL).grace(GRACE))?;
    let call = locks.with_timeout("lock:doc:1", WAIT, async |guard| {
        format!("token {}: {}", guard.token(), job(seconds, guard.stopping()).await)
    });
    call.await
}

/// Drops the call after [`REQUEST_LIMIT`]. `wait_until` lets its release continue after the response.
async fn run_briefly(url: &str, context: Context, seconds: u16) -> Result<String, Error> {
    let locks = Client::endpoint(Js, Fetch::new(url), move |cleanup| context.wait_until(cleanup));
    let call = locks.with("lock:doc:1", async |guard| {
        format!("token {}: {}", guard.token(), job(seconds, guard.stopping()).await)
    });

    let abandoned = async {
        Delay::from(REQUEST_LIMIT).await;
        Ok("abandoned\n".into())
    };
    call.or(abandoned).await
}

/// Stands in for real work, which would send the token with each write.
async fn job(seconds: u16, stopping: impl Future<Output = ()>) -> String {
    let start = Date::now().as_millis();
    let finished = async {
        Delay::from(Duration::from_secs(seconds.into())).await;
        "finished"
    };
    let stopped = async {
        stopping.await;
        "stopped"
    };
    let outcome = finished.or(stopped).await;
    format!("started at {start}, {outcome} at {}\n", Date::now().as_millis())
}

async fn connect(env: &Env) -> Result<TokioIo<Socket>> {
    let port = env.var("REDIS_PORT")?.to_string().parse().map_err(|_| "REDIS_PORT is invalid")?;
    let socket = Socket::builder().connect(env.var("REDIS_HOST")?.to_string(), port)?;
    socket.opened().await?;
    Ok(TokioIo(socket))
}

async fn post(env: &Env, body: String) -> Result<tenure_lite::Response> {
    let mut init = RequestInit::new();
    init.with_method(Method::Post).with_redirect(RequestRedirect::Manual);
    init.with_body(Some(body.into())).headers.set("Content-Type", "application/json")?;
    // A service binding ignores the URL's host.
    let mut response = env.service("ENDPOINT")?.fetch("https://locks.invalid", Some(init)).await?;
    Ok(tenure_lite::Response::new(response.status_code(), response.bytes().await?))
}
