//! The gRPC connection to one member of a cluster, and its login.

use std::{
    error::Error as _,
    sync::{
        PoisonError, RwLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use futures_util::{
    Stream, StreamExt as _, TryStreamExt as _,
    future::{join, try_join_all},
    stream,
};
use http::{Uri, uri::PathAndQuery};
use hyper_util::rt::TokioIo;
use prost::Message;
use tenure_core::Failure;
use tenure_dialects::etcd::{Bytes, LeaseId, Operation};
use tenure_store::{ErrorKind, Excerpt, Secret, StoreError, Unanswered};
use tenure_support::tcp;
use tokio::{
    sync::{Mutex, oneshot},
    time::{Instant, timeout_at},
};
use tonic::{
    Request, Streaming,
    client::Grpc,
    metadata::{Ascii, MetadataValue},
    transport::Channel,
};
use tonic_prost::ProstCodec;
use tower::service_fn;

use crate::{
    address::{Address, Credentials, Member},
    error::{CallError, ServerError, from_transport, sources, with_port_hint},
    proto,
    wire::{self, Received},
};

/// A connection to one member, shared by many requests. It repeats no request, except for the
/// keep-alive that reveals a proxy.
pub(crate) struct Connection {
    member: Member,
    channel: Channel,
    credentials: Option<Credentials>,
    token: RwLock<Option<LoginToken>>,
    /// Lets one request renew an expired login for all, because a login is costly for the server.
    logging_in: Mutex<()>,
    /// The number of responses so far.
    answered: AtomicUsize,
    broken: AtomicBool,
    /// Whether the member has turned out to be `etcd grpc-proxy`.
    is_proxy: AtomicBool,
}

/// The responses of a watch, which ends when this is dropped.
pub(crate) struct WatchStream {
    pub(crate) responses: Streaming<proto::WatchResponse>,
    /// Dropping this sender ends the watch's stream of requests.
    _open: oneshot::Sender<()>,
}

type LoginToken = MetadataValue<Ascii>;

impl Connection {
    /// Connects to `member` of `address`, and logs in. An error is never [`Failure::Unknown`].
    pub(crate) async fn open(
        address: &Address,
        member: &Member,
        deadline: Instant,
    ) -> Result<Self, StoreError> {
        let tcp = service_fn(|uri: Uri| async move {
            let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
            tcp::connect(host, uri.port_u16().unwrap_or_default()).await.map(TokioIo::new)
        });
        let channel = timeout_at(deadline, address.endpoint(member).connect_with_connector(tcp))
            .await
            .map_err(|_| StoreError::not_sent(format!("{member}: the connection timed out")))?
            .map_err(|error| from_transport(member, Failure::NotSent, &error))?;

        let connection = Self::new(member, channel, address.credentials.clone());
        match connection.log_in(deadline).await {
            Ok(()) => Ok(connection),
            // A login from the environment is ignored if the cluster has no authentication, as in
            // etcdctl.
            Err(CallError::Server(error))
                if address.login_is_optional && error.is_auth_disabled() =>
            {
                Ok(connection)
            }
            Err(error) => Err(connection.login_error(error)),
        }
    }

    fn new(member: &Member, channel: Channel, credentials: Option<Credentials>) -> Self {
        Self {
            member: member.clone(),
            channel,
            credentials,
            token: RwLock::default(),
            logging_in: Mutex::default(),
            answered: AtomicUsize::default(),
            broken: AtomicBool::default(),
            is_proxy: AtomicBool::default(),
        }
    }

    pub(crate) const fn member(&self) -> &Member {
        &self.member
    }

    /// Waits until the member answers anything. A connection alone proves nothing, because the
    /// kernel accepts connections even for a member that hangs.
    pub(crate) async fn wait_for_answer(&self, deadline: Instant) -> Result<(), StoreError> {
        match self.unary::<_, proto::Nothing>(proto::STATUS, proto::Nothing {}, deadline).await {
            Ok(_) | Err(CallError::Server(_)) => Ok(()),
            Err(CallError::Transport(error)) => {
                Err(with_port_hint(error).with_failure(Failure::NotSent))
            }
        }
    }

    async fn log_in(&self, deadline: Instant) -> Result<(), CallError> {
        let Some(Credentials { user, password }) = &self.credentials else { return Ok(()) };
        let request = proto::AuthenticateRequest {
            name: user.clone(),
            password: password.current().expose().to_owned(),
        };
        let response: proto::AuthenticateResponse =
            self.unary(proto::AUTHENTICATE, request, deadline).await?;
        let mut token = LoginToken::try_from(response.token).map_err(|_| {
            let text = format!("{}: the login returned a malformed token", self.member);
            CallError::Transport(StoreError::not_sent(text).with_kind(ErrorKind::Authentication))
        })?;
        token.set_sensitive(true);
        *self.token.write().unwrap_or_else(PoisonError::into_inner) = Some(token);
        Ok(())
    }

    /// Logs in, unless another request has already replaced the `expired` token.
    pub(crate) async fn log_in_again(
        &self,
        expired: Option<LoginToken>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let _logging_in = timeout_at(deadline, self.logging_in.lock())
            .await
            .map_err(|_| StoreError::not_sent(format!("{}: the login timed out", self.member)))?;
        if self.token() != expired {
            return Ok(());
        }
        self.log_in(deadline).await.map_err(|error| self.login_error(error))
    }

    /// Converts the error of a login. Whatever happened to the login, the request that needed it
    /// has not been sent.
    fn login_error(&self, error: CallError) -> StoreError {
        let error = self.store_error(error);
        if error.failure() == Failure::Unknown {
            error.with_failure(Failure::NotSent)
        } else {
            error
        }
    }

    pub(crate) fn token(&self) -> Option<LoginToken> {
        self.token.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) async fn send(
        &self,
        operation: &Operation<'_>,
        deadline: Instant,
    ) -> Result<Received, StoreError> {
        let request_for = |lease: LeaseId| proto::LeaseRequest { id: lease.get() };
        let received = match *operation {
            Operation::Grant { lease, ttl } => {
                let request = proto::LeaseGrantRequest { ttl, id: lease.get() };
                self.unary(proto::LEASE_GRANT, request, deadline).await.map(Received::Granted)
            }
            Operation::TimeToLive { lease } => {
                let left =
                    self.unary(proto::LEASE_TIME_TO_LIVE, request_for(lease), deadline).await;
                left.map(Received::Left)
            }
            Operation::Revoke { lease } => {
                let revoked: Result<proto::Nothing, _> =
                    self.unary(proto::LEASE_REVOKE, request_for(lease), deadline).await;
                revoked.map(|_| Received::Revoked)
            }
            Operation::KeepAlive { lease } => {
                let kept = self.keep_alive(vec![request_for(lease)], deadline).await;
                kept.map(|kept| Received::KeptAlive(kept.first().copied().unwrap_or_default()))
            }
            Operation::Range(ref range) => {
                self.unary(proto::RANGE, wire::range(range), deadline).await.map(Received::Found)
            }
            Operation::Txn(ref txn) => {
                self.unary(proto::TXN, wire::txn(txn), deadline).await.map(Received::Txn)
            }
            Operation::Watch { ref key } => {
                self.watch(key, deadline).await?;
                Ok(Received::Watching)
            }
        };

        match received {
            Ok(received) => Ok(received),
            Err(CallError::Server(mut error)) => {
                if error.status().is_denied() {
                    error.denied_keys = wire::keys(operation);
                }
                Ok(Received::Error(error))
            }
            Err(CallError::Transport(error)) => Err(error),
        }
    }

    pub(crate) async fn watch(
        &self,
        key: &Bytes<'_>,
        deadline: Instant,
    ) -> Result<WatchStream, StoreError> {
        let create = proto::WatchCreateRequest {
            key: wire::bytes(key),
            filters: vec![proto::FilterType::NoPut.into()],
        };
        let request = proto::WatchRequest { create_request: Some(create) };

        let begin = async {
            let (requests, open) = held_open(vec![request]);
            let mut responses = self.stream(proto::WATCH, requests).await?;
            let first = responses.message().await.map_err(|status| self.call_error(&status))?;
            Ok((first, WatchStream { responses, _open: open }))
        };

        let begun: Result<(Option<proto::WatchResponse>, _), _> =
            self.with_deadline(deadline, begin).await;
        match begun {
            Ok((Some(received), events)) if received.created && !received.canceled => Ok(events),
            Ok(_) => Err(StoreError::refused_for_now(format!(
                "{}: etcd cancelled the watch; check that this user may read the key \"{}\"",
                self.member,
                Excerpt::of(&wire::bytes(key))
            ))),
            Err(error) => Err(self.store_error(error)),
        }
    }

    /// Sends one message and returns the response.
    pub(crate) async fn unary<Q, A>(
        &self,
        path: &'static str,
        request: Q,
        deadline: Instant,
    ) -> Result<A, CallError>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let request = self.request(path, request);
        let mut client = Grpc::new(self.channel.clone());
        let exchange = async {
            client.ready().await.map_err(|error| self.not_ready(&error))?;
            let path = PathAndQuery::from_static(path);
            let answer = client.unary(request, path, ProstCodec::<Q, A>::default()).await;
            answer.map(tonic::Response::into_inner).map_err(|status| self.call_error(&status))
        };
        self.with_deadline(deadline, exchange).await
    }

    /// Renews the leases one after another, and returns the responses in the same order.
    pub(crate) async fn keep_alive(
        &self,
        leases: Vec<proto::LeaseRequest>,
        deadline: Instant,
    ) -> Result<Vec<proto::LeaseKeepAliveResponse>, CallError> {
        if !self.is_proxy.load(Ordering::Relaxed) {
            let exchange = async {
                let answers: Streaming<proto::LeaseKeepAliveResponse> =
                    self.stream(proto::LEASE_KEEP_ALIVE, stream::iter(leases.clone())).await?;
                // Read to the end: an abandoned stream is reset, and servers limit the number of
                // resets.
                answers.try_collect().await.map_err(|status| self.call_error(&status))
            };
            match self.with_deadline(deadline, exchange).await {
                Err(CallError::Server(error)) if error.is_cancelled() => {
                    self.is_proxy.store(true, Ordering::Relaxed);
                }
                answers => return answers,
            }
        }
        Box::pin(self.keep_alive_through_proxy(leases, deadline)).await
    }

    /// The proxy sends keep-alives of its own. It passes their responses on in any order, and one
    /// may be older than our request, so only the TTL that is read afterwards counts.
    async fn keep_alive_through_proxy(
        &self,
        leases: Vec<proto::LeaseRequest>,
        deadline: Instant,
    ) -> Result<Vec<proto::LeaseKeepAliveResponse>, CallError> {
        let exchange = async {
            let (requests, _open) = held_open(leases.clone());
            let mut responses: Streaming<proto::Nothing> =
                self.stream(proto::LEASE_KEEP_ALIVE, requests).await?;
            for _ in &leases {
                responses.message().await.map_err(|status| self.call_error(&status))?;
            }
            Ok(responses)
        };
        let mut responses = self.with_deadline(deadline, exchange).await?;

        let read_ttl = |lease: proto::LeaseRequest| async move {
            let proto::LeaseTimeToLiveResponse { ttl, granted_ttl } =
                self.unary(proto::LEASE_TIME_TO_LIVE, lease, deadline).await?;
            // Around an election, etcd can report more than it granted.
            Ok(proto::LeaseKeepAliveResponse { id: lease.id, ttl: ttl.min(granted_ttl) })
        };
        let end = timeout_at(deadline, responses.message());
        join(try_join_all(leases.into_iter().map(read_ttl)), end).await.0
    }

    /// Sends `messages`, and returns the stream of responses.
    async fn stream<Q, A>(
        &self,
        path: &'static str,
        messages: impl Stream<Item = Q> + Send + 'static,
    ) -> Result<Streaming<A>, CallError>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let request = self.request(path, messages);
        let mut client = Grpc::new(self.channel.clone());
        client.ready().await.map_err(|error| self.not_ready(&error))?;
        let path = PathAndQuery::from_static(path);
        let begun = client.streaming(request, path, ProstCodec::<Q, A>::default()).await;
        begun.map(tonic::Response::into_inner).map_err(|status| self.call_error(&status))
    }

    /// After a timeout the connection is marked as broken, because the member may be stopped or cut
    /// off. If it has answered other requests meanwhile, it is only slow.
    async fn with_deadline<A>(
        &self,
        deadline: Instant,
        exchange: impl Future<Output = Result<A, CallError>>,
    ) -> Result<A, CallError> {
        let time_left = deadline.saturating_duration_since(Instant::now());
        let answered = self.answered.load(Ordering::Relaxed);
        let unanswered = Unanswered::new(time_left, || {
            if self.answered.load(Ordering::Relaxed) == answered {
                self.mark_broken();
            }
        });
        let answer = timeout_at(deadline, exchange).await.map_err(|_| {
            CallError::Transport(StoreError::unknown(format!(
                "{}: the request timed out",
                self.member
            )))
        })?;
        unanswered.over();
        self.answered.fetch_add(1, Ordering::Relaxed);
        answer
    }

    fn request<T>(&self, path: &str, message: T) -> Request<T> {
        let mut request = Request::new(message);
        // A member without a leader then fails at once instead of waiting.
        request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
        // etcd rejects a login that carries an expired token.
        if path != proto::AUTHENTICATE
            && let Some(token) = self.token()
        {
            request.metadata_mut().insert("token", token);
        }
        request
    }

    fn store_error(&self, error: CallError) -> StoreError {
        match error {
            CallError::Server(error) => error.to_store_error(&self.member),
            CallError::Transport(error) => error,
        }
    }

    fn not_ready(&self, error: &tonic::transport::Error) -> CallError {
        self.mark_broken();
        CallError::Transport(from_transport(&self.member, Failure::NotSent, error))
    }

    /// Converts `status`, and marks the connection as broken if another member may do better.
    fn call_error(&self, status: &tonic::Status) -> CallError {
        let Some(source) = status.source() else {
            let token = self.token();
            let password = self.credentials.as_ref().map(|login| login.password.current());
            let secrets = [
                password.as_ref().map(Secret::expose),
                token.as_ref().and_then(|token| token.to_str().ok()),
            ];
            let error = ServerError::new(status, secrets.into_iter().flatten());
            if error.status().wants_another_member() {
                self.mark_broken();
            }
            return CallError::Server(error);
        };
        self.mark_broken();
        let not_sent = sources(source).any(|error| error.is::<tonic::ConnectError>());
        let failure = if not_sent { Failure::NotSent } else { Failure::Unknown };
        CallError::Transport(from_transport(&self.member, failure, source))
    }

    fn mark_broken(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed)
    }
}

/// Returns a stream of `messages` that ends only when the sender is dropped. `etcd grpc-proxy`
/// cancels a call as soon as its requests end.
fn held_open<Q>(messages: Vec<Q>) -> (impl Stream<Item = Q>, oneshot::Sender<()>) {
    let (open, closed) = oneshot::channel();
    (stream::iter(messages).chain(stream::pending().take_until(closed)), open)
}

#[cfg(test)]
mod tests {
    use std::{
        future::{pending, ready},
        time::Duration,
    };

    use super::*;

    #[tokio::test]
    async fn timeout_breaks_the_connection_only_if_nothing_else_was_answered() {
        let address = Address::parse("etcd://127.0.0.1:1").unwrap();
        let [member] = address.members() else { panic!("one member") };
        let connection = Connection::new(member, member.endpoint.connect_lazy(), None);
        let soon = || Instant::now() + Duration::from_millis(100);
        let silence = || connection.with_deadline(soon(), pending::<Result<(), CallError>>());
        let answer = connection.with_deadline(soon(), ready(Ok(())));
        let (silence_meanwhile, answer) = tokio::join!(silence(), answer);
        assert!(silence_meanwhile.is_err() && answer.is_ok() && !connection.is_broken());
        assert!(silence().await.is_err());
        assert!(connection.is_broken());
    }

    #[tokio::test]
    async fn optional_login_is_skipped_without_authentication() {
        let server = tenure_servers::etcd::start(&[]).unwrap();
        let url = format!("etcd://app:hunter2@127.0.0.1:{}", server.port());
        let mut address = Address::parse(&url).unwrap();
        for is_optional in [false, true] {
            address.login_is_optional = is_optional;
            let deadline = Instant::now() + Duration::from_secs(60);
            let opened = Connection::open(&address, &address.members()[0], deadline).await;
            assert_eq!(opened.is_ok(), is_optional);
        }
    }
}
