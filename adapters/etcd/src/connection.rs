use std::{
    error::Error,
    iter,
    sync::{
        PoisonError, RwLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use futures_util::{TryStreamExt as _, stream};
use http::uri::PathAndQuery;
use prost::Message;
use tenure_core::Failure;
use tenure_dialects::etcd::{Bytes, LeaseId, Operation, Status};
use tenure_store::{StoreError, Unanswered};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout_at},
};
use tonic::{
    Request, Streaming,
    client::Grpc,
    metadata::{Ascii, MetadataValue},
    transport::Channel,
};
use tonic_prost::ProstCodec;

use crate::{
    address::{Credentials, Member},
    proto,
    wire::{self, Said},
};

/// A connection that many requests share. It sends each once.
pub(crate) struct Connection {
    member: Member,
    channel: Channel,
    token: RwLock<Option<LoginToken>>,
    /// Whoever finds the log-in to have run out logs in while the others wait for this: it costs the
    /// server a good deal.
    logging_in: Mutex<()>,
    /// How many requests have been answered.
    answered: AtomicUsize,
    broken: AtomicBool,
}

type LoginToken = MetadataValue<Ascii>;

impl Connection {
    /// Connects to this member, and logs in.
    ///
    /// # Errors
    ///
    /// Never [`Failure::Unknown`].
    pub(crate) async fn make(
        member: &Member,
        credentials: Option<&Credentials>,
        deadline: Instant,
    ) -> Result<Self, StoreError> {
        let connected = timeout_at(deadline, member.endpoint.connect()).await;
        let channel = match connected {
            Ok(Ok(channel)) => channel,
            Ok(Err(error)) => {
                let cause = cause(&error);
                return Err(StoreError::not_sent(format!("{member}: cannot connect: {cause}")));
            }
            Err(_) => return Err(StoreError::not_sent(format!("{member}: no connection in time"))),
        };
        let connection = Self {
            member: member.clone(),
            channel,
            token: RwLock::default(),
            logging_in: Mutex::default(),
            answered: AtomicUsize::default(),
            broken: AtomicBool::default(),
        };
        if let Some(credentials) = credentials {
            connection.log_in(credentials, deadline).await?;
        }
        Ok(connection)
    }

    /// # Errors
    ///
    /// Whatever was to be sent after it has not been sent.
    async fn log_in(&self, credentials: &Credentials, deadline: Instant) -> Result<(), StoreError> {
        let Credentials { user, password } = credentials.clone();
        let request =
            proto::AuthenticateRequest { name: user, password: password.expose().to_owned() };
        let answer: Result<proto::AuthenticateResponse, _> =
            self.unary(proto::AUTHENTICATE, request, deadline).await;
        let answer = answer.map_err(|fault| {
            let error = match fault {
                Fault::Status { code, message } => self.refused(code, &message),
                Fault::Silence(error) => error,
            };
            if error.failure() == Failure::Unknown { StoreError::not_sent(error) } else { error }
        })?;
        let mut token = LoginToken::try_from(answer.token).map_err(|_| {
            StoreError::not_sent(format!("{}: the log-in brought no token", self.member))
        })?;
        token.set_sensitive(true);
        *self.token.write().unwrap_or_else(PoisonError::into_inner) = Some(token);
        Ok(())
    }

    /// Logs in, unless somebody has since `stale` was the token.
    pub(crate) async fn log_in_again(
        &self,
        credentials: &Credentials,
        stale: Option<LoginToken>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let _logging_in = timeout_at(deadline, self.logging_in.lock())
            .await
            .map_err(|_| StoreError::not_sent(format!("{}: no log-in in time", self.member)))?;
        if self.token() == stale { self.log_in(credentials, deadline).await } else { Ok(()) }
    }

    pub(crate) fn token(&self) -> Option<LoginToken> {
        self.token.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) async fn send(
        &self,
        operation: &Operation<'_>,
        deadline: Instant,
    ) -> Result<Said, StoreError> {
        let of = |lease: LeaseId| proto::LeaseRequest { id: lease.get() };
        let said = match *operation {
            Operation::Grant { lease, ttl } => {
                let request = proto::LeaseGrantRequest { ttl, id: lease.get() };
                self.unary(proto::LEASE_GRANT, request, deadline).await.map(Said::Granted)
            }
            Operation::TimeToLive { lease } => {
                self.unary(proto::LEASE_TIME_TO_LIVE, of(lease), deadline).await.map(Said::Left)
            }
            Operation::Revoke { lease } => {
                let revoked: Result<proto::Nothing, _> =
                    self.unary(proto::LEASE_REVOKE, of(lease), deadline).await;
                revoked.map(|_| Said::Revoked)
            }
            Operation::KeepAlive { lease } => {
                let kept = self.keep_alive(vec![of(lease)], deadline).await;
                kept.map(|kept| Said::KeptAlive(kept.first().copied().unwrap_or_default()))
            }
            Operation::Range(ref range) => {
                self.unary(proto::RANGE, wire::range(range), deadline).await.map(Said::Found)
            }
            Operation::Txn(ref txn) => {
                self.unary(proto::TXN, wire::txn(txn), deadline).await.map(Said::Txn)
            }
            Operation::Watch { ref key } => {
                self.watch(key, deadline).await?;
                Ok(Said::Watching)
            }
        };
        match said {
            Ok(said) => Ok(said),
            Err(Fault::Status { code, message }) => Ok(Said::Error { code, message }),
            Err(Fault::Silence(error)) => Err(error),
        }
    }

    pub(crate) async fn watch(
        &self,
        key: &Bytes<'_>,
        deadline: Instant,
    ) -> Result<Streaming<proto::WatchResponse>, StoreError> {
        let create = proto::WatchCreateRequest {
            key: wire::bytes(key),
            filters: vec![proto::FilterType::NoPut.into()],
        };
        let request = proto::WatchRequest { create_request: Some(create) };
        let begin = async {
            // No more requests follow, or the watch would live on when its answers are dropped.
            let mut events = self.stream(proto::WATCH, vec![request]).await?;
            let first = events.message().await.map_err(|status| self.fault(&status))?;
            Ok((first, events))
        };
        let begun: Result<(Option<proto::WatchResponse>, _), _> =
            self.in_time(deadline, begin).await;
        match begun {
            Ok((Some(said), events)) if said.created && !said.canceled => Ok(events),
            Ok(_) => Err(StoreError::refused_for_now(format!(
                "{}: the key cannot be watched; does the user lack the right to read it?",
                self.member
            ))),
            Err(Fault::Status { code, message }) => Err(self.refused(code, &message)),
            Err(Fault::Silence(error)) => Err(error),
        }
    }

    /// One message there and one back.
    pub(crate) async fn unary<Q, A>(
        &self,
        path: &'static str,
        request: Q,
        deadline: Instant,
    ) -> Result<A, Fault>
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
            answer.map(tonic::Response::into_inner).map_err(|status| self.fault(&status))
        };
        self.in_time(deadline, exchange).await
    }

    /// Keeps leases alive, one after another, and gives the answers in the same order.
    pub(crate) async fn keep_alive(
        &self,
        leases: Vec<proto::LeaseRequest>,
        deadline: Instant,
    ) -> Result<Vec<proto::LeaseKeepAliveResponse>, Fault> {
        let exchange = async {
            let answers: Streaming<proto::LeaseKeepAliveResponse> =
                self.stream(proto::LEASE_KEEP_ALIVE, leases).await?;
            // To the end: a stream that is left before is reset, and a connection bears only so many resets.
            answers.try_collect().await.map_err(|status| self.fault(&status))
        };
        self.in_time(deadline, exchange).await
    }

    /// Messages there, and those that come back.
    async fn stream<Q, A>(
        &self,
        path: &'static str,
        messages: Vec<Q>,
    ) -> Result<Streaming<A>, Fault>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let request = self.request(path, stream::iter(messages));
        let mut client = Grpc::new(self.channel.clone());
        client.ready().await.map_err(|error| self.not_ready(&error))?;
        let path = PathAndQuery::from_static(path);
        let begun = client.streaming(request, path, ProstCodec::<Q, A>::default()).await;
        begun.map(tonic::Response::into_inner).map_err(|status| self.fault(&status))
    }

    /// The member may be stopped, or cut off: then nobody shall wait for it again. One that answered others
    /// meanwhile is only slow.
    async fn in_time<A>(
        &self,
        deadline: Instant,
        exchange: impl Future<Output = Result<A, Fault>>,
    ) -> Result<A, Fault> {
        let time_left = deadline.saturating_duration_since(Instant::now());
        let answered = self.answered.load(Ordering::Relaxed);
        let unanswered = Unanswered::new(time_left, || {
            if self.answered.load(Ordering::Relaxed) == answered {
                self.give_up();
            }
        });
        let answer = timeout_at(deadline, exchange).await.map_err(|_| {
            Fault::Silence(StoreError::unknown(format!("{}: no answer in time", self.member)))
        })?;
        unanswered.over();
        self.answered.fetch_add(1, Ordering::Relaxed);
        answer
    }

    fn request<T>(&self, path: &str, message: T) -> Request<T> {
        let mut request = Request::new(message);
        // A member that knows no leader then says so, and does not let us wait.
        request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
        // An old one does not get one a new one.
        if path != proto::AUTHENTICATE
            && let Some(token) = self.token()
        {
            request.metadata_mut().insert("token", token);
        }
        request
    }

    /// Leaves this member if it cannot do what another one can.
    pub(crate) fn heed(&self, said: Said) -> Said {
        if said.status().is_some_and(Status::wants_another_member) {
            self.give_up();
        }
        said
    }

    pub(crate) fn refused(&self, code: u32, message: &str) -> StoreError {
        let status = Status::read(code, message);
        if status.wants_another_member() {
            self.give_up();
        }
        StoreError::new(status.failure(), format!("{}: {status}", self.member))
    }

    fn not_ready(&self, error: &tonic::transport::Error) -> Fault {
        self.give_up();
        let cause = cause(error);
        Fault::Silence(StoreError::not_sent(format!("{}: {cause}", self.member)))
    }

    /// The server's own words, or why there are none.
    fn fault(&self, status: &tonic::Status) -> Fault {
        let Some(source) = status.source() else {
            return Fault::Status {
                code: i32::from(status.code()).unsigned_abs(),
                message: status.message().to_owned(),
            };
        };
        self.give_up();
        let cause = cause(source);
        let never_left = sources(source).any(|error| error.is::<tonic::ConnectError>());
        Fault::Silence(if never_left {
            StoreError::not_sent(format!("{}: cannot connect: {cause}", self.member))
        } else {
            let text = format!("{}: no answer, it may have been executed: {cause}", self.member);
            StoreError::unknown(text)
        })
    }

    fn give_up(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed)
    }
}

/// Why a message brought none back.
pub(crate) enum Fault {
    /// The server answered with an error.
    Status { code: u32, message: String },
    /// It did not answer, or was not asked.
    Silence(StoreError),
}

/// The innermost error, which says most.
fn cause<'e>(error: &'e (dyn Error + 'static)) -> &'e (dyn Error + 'static) {
    sources(error).last().unwrap_or(error)
}

fn sources<'e>(
    error: &'e (dyn Error + 'static),
) -> impl Iterator<Item = &'e (dyn Error + 'static)> {
    iter::successors(Some(error), |&error| error.source())
}

#[cfg(test)]
mod tests {
    use std::{
        future::{pending, ready},
        time::Duration,
    };

    use super::*;
    use crate::address::Address;

    #[tokio::test]
    async fn who_answers_others_is_slow_and_not_gone() {
        let address = Address::parse("etcd://127.0.0.1:1").unwrap();
        let [member] = address.members() else { panic!("one member") };
        let connection = Connection {
            member: member.clone(),
            channel: member.endpoint.connect_lazy(),
            token: RwLock::default(),
            logging_in: Mutex::default(),
            answered: AtomicUsize::default(),
            broken: AtomicBool::default(),
        };
        let soon = || Instant::now() + Duration::from_millis(100);
        let silence = || connection.in_time(soon(), pending::<Result<(), Fault>>());
        let answer = connection.in_time(soon(), ready(Ok(())));
        let (silence_meanwhile, answer) = tokio::join!(silence(), answer);
        assert!(silence_meanwhile.is_err() && answer.is_ok() && !connection.is_broken());
        assert!(silence().await.is_err());
        assert!(connection.is_broken());
    }
}
