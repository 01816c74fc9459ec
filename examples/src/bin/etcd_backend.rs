//! Adds a backend to `tenure-lite`: the etcd dialect over the JSON gateway of one member, through reqwest.
//!
//! Usage: `etcd_backend http://HOST:2379 SECONDS` holds the lock `report` for that long.

use std::{env, pin::Pin, sync::Arc, time::Duration};

use anyhow::Context as _;
use reqwest::redirect::Policy;
use tenure_dialects::etcd::{
    self, ReusableLease, Step, gateway,
    settings::{Query, Settings},
};
use tenure_lite::{Backend, BackendError, Client, Failure, Host, Reply, Request, Tokio};
use tokio::{sync::OnceCell, time::timeout};

const TTL: Duration = Duration::from_secs(10);

#[derive(Clone)]
struct Etcd {
    http: reqwest::Client,
    url: String,
    /// Set when the self-check has passed. All clones share it.
    checked: Arc<OnceCell<()>>,
}

impl Backend for Etcd {
    type Future = Pin<Box<dyn Future<Output = Result<Reply, BackendError>> + Send>>;

    fn execute(&mut self, _: &impl Host, request: Request) -> Self::Future {
        Box::pin(self.clone().run(request))
    }
}

impl Etcd {
    /// The dialect says what to send, and reads the responses.
    async fn run(self, request: Request) -> Result<Reply, BackendError> {
        self.checked.get_or_try_init(|| self.self_check()).await?;

        let seat = ReusableLease::own(request.kind.nonce());
        let (mut conversation, mut step) = etcd::start(request.name.as_bytes(), request.kind, seat);
        loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(Ok(reply)) => return Ok(reply),
                Step::Done(Err(error)) => return Err(BackendError::new(error.failure(), error)),
            };

            // Whatever reqwest reports, etcd may have executed the operation.
            let body = gateway::body(&operation).to_string();
            let response = self.post(gateway::path(&operation), body).await;
            let response = response.map_err(BackendError::unknown)?;
            step = gateway::read(&operation, &response, |answer| conversation.next(answer));
        }
    }

    async fn self_check(&self) -> Result<(), BackendError> {
        let mut settings = Settings::default();
        for query in Query::ALL {
            if settings.needs(query) {
                let response = self.post(query.path(), query.body().into()).await;
                let response =
                    response.map_err(|error| BackendError::new(Failure::NotSent, error))?;
                settings.read(query, &response);
            }
        }

        for concern in settings.concerns() {
            if concern.is_unsafe() {
                return Err(BackendError::refused(concern.text()));
            }
            eprintln!("warning: {}", concern.text());
        }
        Ok(())
    }

    /// Returns the body of a response of any status. An error omits the URL, which may have a password.
    async fn post(&self, path: &str, body: String) -> reqwest::Result<Vec<u8>> {
        let request = self.http.post(format!("{}{path}", self.url)).body(body);
        let response = async { request.send().await?.bytes().await };
        response.await.map(Vec::from).map_err(reqwest::Error::without_url)
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let url = env::args().nth(1).context("give the URL of an etcd member")?;
    let seconds = env::args().nth(2).context("give the seconds to hold the lock for")?.parse()?;

    let http = reqwest::Client::builder().no_proxy().redirect(Policy::none()).build()?;
    let backend = Etcd { http, url, checked: Arc::default() };
    let locks = Client::new(Tokio, backend, Tokio::spawn).configure(|lease| lease.ttl(TTL))?;

    let call = locks.try_with("report", async |guard| {
        println!("holding token {}", guard.token());
        let stopped = timeout(Duration::from_secs(seconds), guard.stopping()).await;
        println!("{}", if stopped.is_ok() { "stopped" } else { "finished" });
    });
    Ok(call.await?)
}
