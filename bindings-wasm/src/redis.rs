//! Redis operations. A command is an array of strings, which JavaScript sends over TCP, over HTTP
//! or through the user's client.
//!
//! Most structs here are the `question` (the argument) of one operation; see
//! [`crate::conversation`]. A *census* reads or changes a server's membership in a quorum.

use alloc::{
    string::{String, ToString as _},
    vec,
    vec::Vec,
};

use tenure_core::{
    Leader as Leading, NodeReply, NodeRequest, Nonce, PermitReply, ReadToken, Refusal, Reply,
    RequestKind as Request, Seniority, Token,
};
use tenure_dialects::redis::{
    self as dialect, Answer, Arg, Ask, Command, Conversation, DialectError, Layout, Namespace,
    Step, admin, attempt, fence, leader, permit,
    queue::{self, Client},
    quorum::{self, Member, Membership},
    reservation,
    settings::{QUERIES, Query, Settings, SettingsIssue},
    shared,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

#[cfg(feature = "redis")]
use crate::permit::PermitState;
use crate::{
    conversation::{Exchange, Stop, certain, dialect},
    js::{
        convert::{Bytes, FromJs, ToJs},
        declare::js_struct,
    },
    leaders::{LeaderRecord, published},
    settings::{REPLICA, level, lines},
};

js_struct! {
    /// Where a store keeps its keys. `client` is its ID in the queues, if locks are fair.
    struct RedisKeyspace: FromJs {
        prefix: String, clock: bool, cluster: bool, quorum: bool, client: Option<u64>
    }
}

js_struct! {
    /// A string, the elements of an array, or an error.
    struct RedisAnswer: FromJs {
        text: Option<String>, items: Option<Vec<String>>, error: Option<String>
    }
}

#[cfg(feature = "redis")]
js_struct! {
    struct RedisLock: FromJs {
        keyspace: RedisKeyspace, name: String, request: Request, seniority: Option<Seniority>
    }
}

#[cfg(feature = "redis")]
js_struct! {
    /// The reply to an acquire, and whether its waiter now has the reservation behind a foreign holder.
    struct RedisReserved: ToJs { reply: Reply, is_foreign: bool }
}

#[cfg(feature = "redis")]
js_struct! {
    struct RedisPermit: FromJs {
        keyspace: RedisKeyspace, name: String, request: Request, permit: PermitState
    }
}

#[cfg(feature = "redlock")]
js_struct! {
    struct RedisNode: FromJs {
        keyspace: RedisKeyspace, name: String, node: Nonce, request: NodeRequest
    }
}

js_struct! {
    /// A server's node ID once it is marked, and its quorum's ID and size once it votes.
    struct RedisMember: FromJs, ToJs { node: Option<Nonce>, quorum: Option<Nonce>, size: Option<u8> }
}

js_struct! {
    struct RedisCensus: FromJs { keyspace: RedisKeyspace, change: Option<RedisMember> }
}

js_struct! {
    struct RedisLeader: FromJs { keyspace: RedisKeyspace, name: String, leader: Option<Leading> }
}

js_struct! {
    struct RedisOffer: FromJs {
        keyspace: RedisKeyspace, name: String, token: Token, key: Option<String>
    }
}

js_struct! {
    struct RedisName: FromJs { keyspace: RedisKeyspace, name: String }
}

js_struct! {
    struct RedisAttempt: FromJs {
        keyspace: RedisKeyspace, name: String, token: Token, record: String
    }
}

js_struct! {
    struct RedisRecord: FromJs {
        keyspace: RedisKeyspace, name: String, nonce: Nonce, record: Option<String>
    }
}

js_struct! {
    struct RedisRead: FromJs {
        keyspace: RedisKeyspace, name: String, token: Token, install: bool, key: Option<String>
    }
}

js_struct! {
    /// What the self-check found. `concerns` omits the reason to refuse only acquires.
    struct RedisSettings: ToJs {
        concerns: String,
        refusal_of_acquires: Option<String>,
        keeps_every_write: bool,
        cluster: bool,
        is_single_server: bool,
    }
}

type Redis = Exchange<Vec<String>, RedisAnswer>;

#[cfg(feature = "redis")]
dialect! {
    /// Runs a lock request.
    fn redis_lock(
        question: RedisLock,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Reply, Stop> {
        let RedisLock { keyspace, name, request, seniority } = question;
        let layout = keyspace.layout();
        let Some(client) = keyspace.queue_client() else {
            return Ok(run_in_turn(&keyspace, &name, request, seniority, exchange)?.0);
        };

        // The client has an ID, so its locks use the fair queue.
        let key = related_key(queue::key_prefix, &name);
        run(&keyspace, queue::start(layout, name.as_bytes(), &key, client, request), exchange)
    }

    /// Runs an acquire that may reserve the next grant.
    fn redis_reserve(
        question: RedisLock,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<RedisReserved, Stop> {
        let RedisLock { keyspace, name, request, seniority } = question;
        let (reply, refusal) = run_in_turn(&keyspace, &name, request, seniority, exchange)?;
        Ok(RedisReserved { reply, is_foreign: refusal == Refusal::Foreign })
    }

    /// Runs a reader's request for a shared lock.
    fn redis_reader(
        question: RedisLock,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Reply, Stop> {
        let RedisLock { keyspace, name, request, .. } = question;
        let queue = related_key(queue::key_prefix, &name);
        run(&keyspace, shared::start(keyspace.layout(), name.as_bytes(), &queue, request), exchange)
    }

    /// Runs a request for a semaphore's permit. An acquire is refused in a cluster, which the
    /// self-check may have detected only just before.
    #[cfg(any(feature = "full", not(feature = "redlock")))]
    fn redis_permit(
        question: RedisPermit,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<PermitReply, Stop> {
        let RedisPermit { keyspace, name, request, permit } = question;
        if keyspace.cluster && matches!(request, Request::Acquire { .. }) {
            return Err(failed(DialectError::Unsupported));
        }

        let request = permit.request(request);
        let started = permit::Conversation::new(keyspace.namespace(), name.as_bytes(), request);
        let mut conversation = started.map_err(failed)?;
        loop {
            let answer = exchange.send(|| {
                let mut buffer = vec![0; conversation.buffer_len()];
                let mut args = Vec::new();
                certain(conversation.command(&mut buffer, &mut |arg| args.push(text(arg))));
                args
            })?;
            if let Some(outcome) = conversation.next(answer.borrowed()) {
                return outcome.map_err(failed);
            }
        }
    }

    /// Returns whether a lock is held.
    fn redis_taken(
        question: RedisName,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<bool, Stop> {
        let RedisName { keyspace, name } = question;
        let observation = run(&keyspace, dialect::inspect(name.as_bytes()), exchange)?;
        Ok(observation != dialect::Observation::Free)
    }

    /// Returns whether readers hold a lock.
    fn redis_shared(
        question: RedisName,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<bool, Stop> {
        run(&question.keyspace, admin::status(question.name.as_bytes(), IsShared), exchange)
    }

    /// Checks a reader's token, and may install it or read `key`. Returns the token of a later
    /// writer. JavaScript takes the value out of the answer.
    fn redis_read(
        question: RedisRead,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Option<Token>, Stop> {
        let RedisRead { keyspace, name, token, install, key } = question;
        let fence = related_key(fence::key_prefix, &name);
        let note = related_key(fence::note_prefix, &name);
        let token = ReadToken::from_grant(token);
        let verdict = if let Some(key) = &key {
            let started = fence::read(&fence, &note, token, key.as_bytes(), |_| ());
            run(&keyspace, started, exchange)?.map(drop)
        } else {
            let start = if install { fence::install_read } else { fence::admit_read };
            run(&keyspace, start(&fence, &note, token), exchange)?
        };
        Ok(verdict.err().map(|stale| stale.highest))
    }

    /// Runs a quorum's request on one of its servers.
    #[cfg(feature = "redlock")]
    fn redis_node(
        question: RedisNode,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<NodeReply, Stop> {
        let RedisNode { keyspace, name, node, request } = question;
        run(&keyspace, quorum::start(node, name.as_bytes(), request), exchange)
    }

    /// Marks the server or gives it its vote, if there is a `change`, and reads its membership.
    #[cfg(feature = "redlock")]
    fn redis_member(
        question: RedisCensus,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<RedisMember, Stop> {
        let RedisCensus { keyspace, change } = question;
        if let Some(RedisMember { node: Some(node), quorum, size }) = change {
            let started = match quorum.zip(size) {
                Some((quorum, size)) => {
                    quorum::enable_voting(Member::new(node, quorum, size), None)
                }
                None => quorum::form(node),
            };
            run(&keyspace, started, exchange)?;
        }

        let (node, quorum, size) = match run(&keyspace, quorum::census(), exchange)?.standing {
            Membership::Vacant => (None, None, None),
            Membership::Forming(node) => (Some(node), None, None),
            Membership::Seated(member) => {
                (Some(member.node), Some(member.quorum), Some(member.nodes))
            }
        };
        Ok(RedisMember { node, quorum, size })
    }

    /// Writes `key`, or else installs the token. Returns the highest token if this one is stale.
    /// JavaScript fills in the value, which is the last argument.
    fn redis_fence(
        question: RedisOffer,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Option<Token>, Stop> {
        let RedisOffer { keyspace, name, token, key } = question;
        let fence = related_key(fence::key_prefix, &name);
        let started = match &key {
            Some(key) => fence::write(&fence, token, key.as_bytes(), b""),
            None => fence::install(&fence, token),
        };
        Ok(run(&keyspace, started, exchange)?.err().map(|stale| stale.highest))
    }

    /// Checks the server's settings, and reports whether it is a cluster.
    fn redis_settings(
        allows_eviction: bool,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<RedisSettings, Stop> {
        let mut settings = Settings::default().allowing_eviction(allows_eviction);
        for &query in QUERIES {
            let answer = exchange.send(|| query.args().iter().map(|&arg| arg.into()).collect())?;
            // INFO answers with a string, and CONFIG GET with a name and a value.
            let has_expected_shape = answer.text.is_some() == (query == Query::Info);
            let value = answer.text.as_ref().or_else(|| answer.items.as_ref()?.get(1));
            if let Some(line) = &answer.error {
                settings.read_error(line.as_bytes()).map_err(failed)?;
            } else if has_expected_shape && let Some(value) = value {
                settings.read_text(query, value.as_bytes());
            }
        }

        if settings.concerns().any(|issue| issue == SettingsIssue::InfoHidden) {
            let hello = exchange.send(|| vec!["HELLO".into()])?.items.unwrap_or_default();
            for [name, value] in hello.as_chunks().0 {
                settings.read_hello(name.as_bytes(), value.as_bytes());
            }
        }

        let general = settings.concerns().filter(|issue| !issue.refuses_only_acquires());
        let concerns = lines(general.map(|issue| {
            let is_replica = issue == SettingsIssue::Replica;
            let severity = if is_replica { REPLICA } else { level(issue.is_unsafe()) };
            (severity, issue.text())
        }));
        Ok(RedisSettings {
            concerns,
            refusal_of_acquires: settings.refusal_of_acquires().map(|issue| issue.text().into()),
            keeps_every_write: settings.keeps_every_write(),
            cluster: settings.layout() == Layout::Cluster,
            is_single_server: settings.is_single_server(),
        })
    }
}

#[cfg(any(feature = "admin", feature = "full", all(feature = "redis", not(feature = "redlock"))))]
dialect! {
    /// Stores the record of a holder, or else deletes it.
    fn redis_admin_record(
        question: RedisRecord,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<bool, Stop> {
        let RedisRecord { keyspace, name, nonce, record } = question;
        let started = match &record {
            Some(record) => admin::record(name.as_bytes(), nonce, record.as_bytes()),
            None => admin::forget(name.as_bytes(), nonce),
        };
        run(&keyspace, started, exchange)
    }
}

#[cfg(any(feature = "full", all(feature = "redis", not(feature = "redlock"))))]
dialect! {
    /// Stores the last attempt of a scheduled job.
    fn redis_attempt(
        question: RedisAttempt,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<bool, Stop> {
        let RedisAttempt { keyspace, name, token, record } = question;
        let key = related_key(attempt::key_prefix, &name);
        run(&keyspace, attempt::write(&key, token, record.as_bytes()), exchange)
    }
}

#[cfg(feature = "redis_leader")]
dialect! {
    /// Publishes a value for `leader`, or else reads the leader. JavaScript fills in the value,
    /// which is the last argument.
    fn redis_leader(
        question: RedisLeader,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Option<LeaderRecord>, Stop> {
        let RedisLeader { keyspace, name, leader } = question;
        let lock = name.as_bytes();
        let key = related_key(leader::key_prefix, &name);
        let Some(leader) = leader else {
            return run(&keyspace, leader::look(lock, &key, CopyRecord), exchange);
        };
        let is_accepted = run(&keyspace, leader::proclaim(lock, &key, leader, b""), exchange)?;
        published(is_accepted).map(|()| None)
    }
}

/// Returns the hash slot of a lock or resource.
#[wasm_bindgen]
pub fn redis_slot(name: &str) -> u16 {
    dialect::slot(name.as_bytes())
}

/// Returns why a key prefix cannot be used, if it cannot.
#[wasm_bindgen]
pub fn redis_prefix_fault(prefix: &str) -> JsValue {
    Namespace::new(prefix.as_bytes()).err().map(|fault| fault.to_string()).to_js()
}

/// Returns why a lock cannot have this name, if it cannot.
#[cfg(feature = "redis")]
#[wasm_bindgen]
pub fn redis_name_fault(name: &str) -> JsValue {
    dialect::is_reserved(name.as_bytes()).then(|| DialectError::ReservedName.to_string()).to_js()
}

/// Returns the channel that announces the release of the lock with this `key`. In fair queues, that
/// is the store's own for every key.
#[cfg(feature = "redis")]
#[wasm_bindgen]
pub fn redis_channel(keyspace: &JsValue, key: &str) -> Result<JsValue, JsValue> {
    let keyspace = RedisKeyspace::from_js(keyspace)?;
    if let Some(client) = keyspace.queue_client() {
        return Ok((keyspace.prefix + &text(client.channel().as_bytes())).to_js());
    }

    let namespace = keyspace.namespace();
    let name = namespace.lock_name(key.as_bytes()).unwrap_or_default();
    let mut channel = String::new();
    for part in namespace.channel_of(name) {
        channel.push_str(&text(part));
    }
    Ok(channel.to_js())
}

/// Returns the ID of the quorum that an array of nodes forms.
#[cfg(feature = "redlock")]
#[wasm_bindgen]
pub fn redis_quorum_of(nodes: &JsValue) -> Result<JsValue, JsValue> {
    Ok(quorum::quorum_of(Vec::<Nonce>::from_js(nodes)?).to_js())
}

/// Runs a conversation to its end.
pub(crate) fn run<'a, A: Ask>(
    keyspace: &RedisKeyspace,
    (mut conversation, step): (Conversation<'a, A>, Step<'a, A::Reply>),
    exchange: &mut Redis,
) -> Result<A::Reply, Stop> {
    // A loop over the steps would be shorter, but compiles to more code for each kind of reply.
    let mut command = match step {
        Step::Send(command) => command,
        Step::Done(outcome) => return outcome.map_err(failed),
    };
    loop {
        match conversation.next(send(keyspace, &command, exchange)?.borrowed()) {
            Step::Send(next) => command = next,
            Step::Done(outcome) => return outcome.map_err(failed),
        }
    }
}

/// Runs a request for a lock without a queue.
#[cfg(feature = "redis")]
#[inline(never)]
fn run_in_turn(
    keyspace: &RedisKeyspace,
    name: &str,
    request: Request,
    seniority: Option<Seniority>,
    exchange: &mut Redis,
) -> Result<reservation::Explained, Stop> {
    let lock = name.as_bytes();
    let started =
        reservation::start(keyspace.namespace(), keyspace.layout(), lock, request, seniority);
    run(keyspace, started, exchange)
}

#[inline(never)]
fn send(
    keyspace: &RedisKeyspace,
    command: &Command<'_>,
    exchange: &mut Redis,
) -> Result<RedisAnswer, Stop> {
    exchange.send(|| {
        let namespace = keyspace.namespace();
        let mut buffer = vec![0; namespace.buffer_len(command)];
        let command = certain(namespace.apply(command, &mut buffer));
        command.args().map(text).collect()
    })
}

#[inline(never)]
fn failed(error: DialectError) -> Stop {
    Stop::failed(error.failure(), &error)
}

/// Converts an argument of a command, which is always UTF-8 here.
pub(crate) fn text(bytes: &[u8]) -> String {
    certain(str::from_utf8(bytes).ok()).into()
}

/// Returns the key of a queue, fence or leader that belongs to `name`.
pub(crate) fn related_key(prefix: fn(&[u8]) -> Arg<'static>, name: &str) -> Vec<u8> {
    let mut key = prefix(name.as_bytes()).as_bytes().to_vec();
    key.extend_from_slice(name.as_bytes());
    key
}

impl RedisKeyspace {
    pub(crate) const fn layout(&self) -> Layout {
        if self.cluster { Layout::Cluster } else { Layout::Standalone }
    }

    pub(crate) fn namespace(&self) -> Namespace<'_> {
        // JavaScript has checked the prefix.
        let namespace = certain(Namespace::new(self.prefix.as_bytes()).ok());
        let namespace = namespace.with_clock_tokens(self.clock);
        if self.quorum { namespace.for_quorum() } else { namespace }
    }

    #[cfg(feature = "redis")]
    fn queue_client(&self) -> Option<Client> {
        self.client.map(|id| Client::from_bytes(id.to_be_bytes()))
    }
}

impl RedisAnswer {
    pub(crate) fn borrowed(&self) -> Answer<'_> {
        match (&self.error, &self.text) {
            (Some(line), _) => Answer::Error(line.as_bytes()),
            (None, Some(text)) => Answer::Text(text.as_bytes()),
            (None, None) => Answer::Other,
        }
    }
}

/// Reads only the mode out of a lock's status.
struct IsShared;

impl Ask for IsShared {
    type Reply = bool;

    fn read(&self, answer: Answer<'_>) -> Option<bool> {
        admin::Status::read(answer).map(|status| status.is_shared())
    }
}

/// Copies the leader's value out of the reply.
struct CopyRecord;

impl Ask for CopyRecord {
    type Reply = Option<LeaderRecord>;

    fn read(&self, answer: Answer<'_>) -> Option<Self::Reply> {
        Some(leader::Observation::read(answer)?.map(|seen| LeaderRecord {
            leader: seen.leader,
            remaining: seen.remaining,
            value: Bytes(seen.value.into()),
        }))
    }
}
