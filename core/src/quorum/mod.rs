//! A lock on a majority of independent stores.
//!
//! An inner [`Lease`] keeps the deadline and decides when to acquire, renew and release. Each of
//! its acquires and renewals becomes a *round* of requests to the nodes. `round.rs` counts the
//! votes, and gives the inner lease one reply.

mod canonical;
mod node;
mod release;
mod round;
mod sending;
mod vocabulary;

pub use vocabulary::{NodeReply, NodeRequest, QuorumInput, QuorumOutput};

use self::{
    node::{Goal, Node, Round, Vote},
    release::Releasing,
};
use crate::{
    DenyReason, Event, Failure, Held, Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output,
    RequestKind, Token,
    lease::request::{RequestState, SentRequest},
    micros::Micros,
};

/// The client-side state machine for a lock kept on `N` independent stores (nodes), as in RedLock.
/// The lease is held while a majority of the nodes keeps it (S25).
///
/// Drive it like a [`Lease`], but deliver each node's reply separately. The machine wraps a
/// `Lease`, sends each of its requests to the nodes in parallel, and decides as soon as no
/// outstanding reply can change the outcome. Exactly half of the nodes is not a majority, and an
/// error does not count as a vote. Any grant that the machine does not keep is released on its
/// node.
///
/// The deadline counts from the first request to any node, and uses the shortest TTL granted (D5).
/// A grant is used only if a majority has accepted its token before its grace period begins.
///
/// # Unavailable nodes
///
/// If a renewal finds that a node has lost the lock, the next renewal locks that node again. A
/// lease therefore survives a rolling restart of the nodes.
///
/// An unresponsive node causes only a short delay. Once a majority has replied, that node's timeout
/// is cut to an eighth of the attempt timeout. Later attempts do not wait for it until it responds.
///
/// [`Event::Closed`] comes once a majority of the nodes has nothing left to release, and the
/// release was tried on each other node. That takes one attempt timeout when a node stops
/// responding, and none after that. Failed releases are retried for a TTL if you continue to drive
/// the machine. A [blocking driver](crate#legal-orders-of-calls) instead waits an eighth of the
/// timeout for each release to an unresponsive node, and does not retry it.
///
/// # Contention
///
/// A waiter's first attempt, and every fourth after it, goes to all nodes. The other attempts ask
/// one node first, and stop there if it reports another holder. If every poll went to all nodes, it
/// would briefly lock the free ones, and under heavy contention no client would reach a majority. A
/// caller that tries only once also retries with one node first if competing clients have split the
/// nodes between them.
///
/// # Fencing tokens
///
/// Tokens need no consensus, only a counter on each node that a majority retains. The machine reads
/// the highest counter, then performs a set-if-greater on a majority. Tokens increase because any
/// two majorities share a node, so each holder reads at least one counter that the previous holder
/// raised. They are unique because a node accepts each token only once.
///
/// An acquire therefore has two phases. The first takes the lock, reads the counters and proposes a
/// token. The second raises the counters, and is skipped if a majority accepted the proposal.
///
/// A node that lost its data breaks this guarantee, however long it stays offline. It must refuse
/// to vote until its counter has been restored to at least the highest token issued.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[doc(alias("redlock"))]
pub struct Quorum<const N: usize> {
    lease: Lease,
    now: Instant,
    sequence: u32,
    /// The sequence number of the request that the last `poll` returned, if it returned one.
    last_polled: Option<u32>,
    /// The highest token counter that any node has reported.
    counter: Option<Token>,
    /// The nonce that is being acquired, or is held.
    current: Option<Nonce>,
    round: Option<Round>,
    releasing: Option<Releasing<N>>,
    nodes: [Node; N],
    /// The number of consecutive rounds that ended as `Busy`.
    busy_rounds: u8,
    /// The node that a waiter *probes*: it asks this node alone before it asks the others.
    probe_node: u8,
    /// The generation whose `Closed` is held back. See [`Self::try_to_close`].
    closing: Option<u32>,
    /// Whether `Denied { InUse }` is pending, for an `Acquire` that came during `closing`.
    in_use: bool,
}

impl<const N: usize> Quorum<N> {
    /// The number of nodes that form a majority: more than half of `N`.
    pub const MAJORITY: usize = N / 2 + 1;

    /// How often a caller that tries only once retries after competing clients have split the
    /// nodes. The retries all probe the same node first, so one client usually wins.
    const MAX_SPLIT_RETRIES: u8 = 3;

    const NODES: u32 = N as u32;

    /// The request counter wraps at 2^28, so that multiplying it by up to nine nodes fits a `u32`.
    const SEQUENCE_MASK: u32 = (1 << 28) - 1;

    /// Creates a machine in the closed state. See [`Lease::new`] for `instance`. The machine always
    /// polls the nodes and expects grants with a TTL, regardless of the configuration.
    ///
    /// `N` must be from 1 to 9. Any other value fails to compile.
    #[must_use]
    pub const fn new(config: LeaseConfig, instance: u32) -> Self {
        const { assert!(N >= 1 && N <= 9, "a quorum has 1 to 9 nodes") }
        Self {
            lease: Lease::new(config.with_polling(), instance),
            now: Instant::ZERO,
            sequence: 0,
            last_polled: None,
            counter: None,
            current: None,
            round: None,
            releasing: None,
            nodes: [Node::NEW; N],
            busy_rounds: 0,
            probe_node: 0,
            closing: None,
            in_use: false,
        }
    }

    /// Records a token seen elsewhere, like [`Lease::remember`]. The next attempt raises the nodes'
    /// counters above it.
    pub fn remember(&mut self, token: Token) {
        self.lease.remember(token);
    }

    /// Returns the highest token seen for this lock. See [`Lease::highest_token`].
    #[must_use]
    pub const fn highest_token(&self) -> Option<Token> {
        self.lease.highest_token()
    }

    /// Returns the configuration.
    #[must_use]
    pub const fn config(&self) -> &LeaseConfig {
        self.lease.config()
    }

    /// Returns the token and validity if the lease is held at `now`. See [`Lease::held`].
    #[must_use]
    pub fn held(&self, now: Instant) -> Option<Held> {
        self.lease.held(now)
    }

    /// Returns whether the release found the lock on too few nodes for a majority, so the lease had
    /// been lost. Only the replies before [`Event::Released`] count. See
    /// [`Lease::release_found_gone`].
    #[must_use]
    pub const fn release_found_gone(&self) -> bool {
        self.lease.release_found_gone()
    }

    /// Processes one input at the host's time `now`. See [`Lease::handle`].
    pub fn handle(&mut self, now: Instant, input: QuorumInput) {
        if now < self.now {
            self.clock_went_back(now);
        }
        self.now = now;

        // The inner lease goes first, so that its timers fire before a node's reply is counted.
        match input {
            QuorumInput::Acquire { .. } if self.closing.is_some() => {
                self.lease.handle(now, Input::Tick);
                self.in_use = true;
            }
            QuorumInput::Acquire { entropy, wait } => {
                self.lease.handle(now, Input::Acquire { entropy, wait });
            }
            QuorumInput::Release => self.lease.handle(now, Input::Release),
            QuorumInput::Cancel => self.lease.handle(now, Input::Cancel),
            QuorumInput::Hint => self.lease.handle(now, Input::Hint),
            QuorumInput::Reply { .. } | QuorumInput::Failed { .. } | QuorumInput::Tick => {
                self.lease.handle(now, Input::Tick);
            }
        }
        self.advance();

        match input {
            QuorumInput::Reply { op, reply } => self.reply(op, reply),
            QuorumInput::Failed { op, failure } => self.failed(op, failure),
            QuorumInput::Acquire { .. }
            | QuorumInput::Release
            | QuorumInput::Cancel
            | QuorumInput::Hint
            | QuorumInput::Tick => {}
        }
        self.advance();
    }

    /// Like [`handle`](Self::handle), but a node's answer to the renewal in flight is applied
    /// before that renewal's timeouts. See [`Lease::handle_reply_first`].
    ///
    /// The timeouts are then due at the next microsecond, so pass in every answer that has arrived
    /// before the next tick. They move no further, so that silent nodes do not delay a retry.
    #[doc(hidden)]
    pub fn handle_reply_first(&mut self, now: Instant, input: QuorumInput) {
        self.postpone_timeouts(now, input);
        self.handle(now, input);
    }

    /// Moves the renewal's timeouts behind `now`, if `input` answers one of its requests.
    pub(crate) fn postpone_timeouts(&mut self, now: Instant, input: QuorumInput) {
        let (QuorumInput::Reply { op, .. } | QuorumInput::Failed { op, .. }) = input else {
            return;
        };
        let Some(round) = self.round else { return };
        let is_awaited = |node: &Node| node.request.is_sent_as(op);
        if op.instance != self.lease.instance() || !self.nodes.iter().any(is_awaited) {
            return;
        }

        let soon = now.timer_after(Micros(1));
        if let Some(until) = self.lease.extend_renewal_timeout(round.parent, soon) {
            self.nodes.iter_mut().for_each(|node| node.request.extend_timeout(until));
        }
    }

    /// Returns the next output. See [`Lease::poll`].
    pub fn poll(&mut self) -> QuorumOutput {
        self.last_polled = None;

        let lease_timer = loop {
            match self.lease.poll() {
                Output::Event { generation, event: Event::Closed } => {
                    self.closing = Some(generation);
                    self.busy_rounds = 0;
                }
                Output::Event { generation, event } => {
                    return QuorumOutput::Event { generation, event };
                }
                Output::Request { op, kind, respond_by } => self.start(op, kind, respond_by),
                Output::Wait(timer) => break timer.unwrap_or(Instant::NEVER),
            }
        };

        if core::mem::take(&mut self.in_use) {
            let event = Event::Denied { reason: DenyReason::InUse };
            return QuorumOutput::Event { generation: self.lease.generation(), event };
        }
        if let Some(generation) = self.try_to_close() {
            return QuorumOutput::Event { generation, event: Event::Closed };
        }
        if let Some(request) = self.next_request() {
            return request;
        }

        let timer =
            self.nodes.iter().fold(lease_timer, |timer, node| timer.min(node.next_timer(self.now)));
        debug_assert!(timer > self.now || self.now == Instant::NEVER, "Wait must be later");
        QuorumOutput::Wait((timer != Instant::NEVER).then_some(timer))
    }

    /// Turns the inner lease's request `parent` into requests to the nodes. None of them is sent
    /// before `parent`, from whose send time the inner lease counts its deadline.
    fn start(&mut self, parent: OpId, kind: RequestKind, until: Instant) {
        match kind {
            RequestKind::Acquire { nonce, term: ttl, .. } => {
                let probing = self.current != Some(nonce) && self.should_probe();
                self.set_nonce(nonce);
                let goal = Goal::Lock { guess: self.next_token() };
                self.start_round(Round {
                    parent,
                    nonce,
                    ttl,
                    until,
                    goal,
                    probing,
                    shortened: false,
                });
            }
            RequestKind::Renew { nonce, term: ttl } => {
                let token = self.lease.grant().map_or(Token::MIN, |(_, token)| token);
                let goal = Goal::Renew { token };
                self.start_round(Round {
                    parent,
                    nonce,
                    ttl,
                    until,
                    goal,
                    probing: false,
                    shortened: false,
                });
            }
            RequestKind::Release { nonce } => self.start_release(parent, nonce),
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Disconnect { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. } => {
                self.lease
                    .handle(self.now, Input::Failed { op: parent, failure: Failure::NotSent });
            }
        }
    }

    /// Resets every node's vote, and makes the round's requests due.
    fn start_round(&mut self, round: Round) {
        let probe_node = usize::from(self.probe_node);
        let renews = matches!(round.goal, Goal::Renew { .. });
        let responsive = self.nodes.iter().filter(|node| !node.unresponsive).count();
        let awaits_every_node = renews || responsive < Self::MAJORITY;

        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.abandon_request();
            node.abandoned = 0;
            node.skipped = false;
            node.rejoining = renews && node.vote == Vote::Gone;
            if awaits_every_node {
                node.unresponsive = false;
            }
            node.vote = Vote::Pending;
            node.request = if round.probing && index != probe_node {
                RequestState::Idle
            } else {
                RequestState::Due
            };
        }
        self.round = Some(round);
    }

    /// Returns whether the next attempt starts with a probe. The first attempt, and every fourth
    /// after it, asks all nodes instead. If every attempt probed, a dead client that had locked
    /// only the probed node would block all waiters.
    const fn should_probe(&self) -> bool {
        const FULL_ROUND_INTERVAL: u8 = 4;
        N > 1 && !self.busy_rounds.is_multiple_of(FULL_ROUND_INTERVAL)
    }

    fn set_nonce(&mut self, nonce: Nonce) {
        if self.current != Some(nonce) {
            self.current = Some(nonce);
            self.nodes.iter_mut().for_each(Node::reset_ownership);
        }
    }

    fn end_round(&mut self) {
        self.round = None;
        self.nodes.iter_mut().for_each(Node::abandon_request);
    }

    pub(crate) const fn lease(&self) -> &Lease {
        &self.lease
    }

    /// Allocates the ID of a request to `node`.
    pub(crate) fn allocate_op(&mut self, node: u8, respond_by: Instant) -> (OpId, SentRequest) {
        // The sequence number modulo `N` is the node's index, so a reply identifies its node.
        self.sequence = self.sequence.wrapping_add(1) & Self::SEQUENCE_MASK;
        let sequence = self.sequence.wrapping_mul(Self::NODES).wrapping_add(u32::from(node));
        let op =
            OpId { instance: self.lease.instance(), generation: self.lease.generation(), sequence };
        let pending = SentRequest { sequence, sent: self.now, respond_by };
        (op, pending)
    }

    /// Handles a node's reply: a vote, the result of a release, or a reply that comes too late.
    fn reply(&mut self, op: OpId, reply: NodeReply) {
        if op.instance != self.lease.instance() {
            return;
        }
        if let NodeReply::Locked { counter, .. } | NodeReply::Busy { counter, .. } = reply {
            self.counter = self.counter.max(counter);
        }

        let index = Self::node_of(op);
        let Some(node) = self.nodes.get_mut(index) else { return };
        node.mark_alive();
        if self.round.is_none() && node.request.complete(op).is_some() {
            // A skipped node's reply is treated like any that comes after its round.
            node.abandoned = op.sequence;
        }

        if node.request.complete(op).is_some() {
            self.voted(index, reply);
        } else if node.release.complete(op).is_some() {
            self.release_answered(index, reply);
        } else if let NodeReply::Locked { nonce, .. } = reply
            && self.current != Some(nonce)
        {
            node.schedule_cleanup(nonce);
        } else if reply == NodeReply::Gone && node.abandoned == op.sequence && self.round.is_none()
        {
            // The round ended without this reply. Remember it, so that the next renewal locks the
            // node again.
            node.vote = Vote::Gone;
        }
    }

    fn failed(&mut self, op: OpId, failure: Failure) {
        if op.instance != self.lease.instance() {
            return;
        }
        let index = Self::node_of(op);
        let Some(node) = self.nodes.get_mut(index) else { return };
        if let Some(request) = node.request.complete(op) {
            self.note_stall(index, request);
            self.vote_failed(index, failure);
        } else if let Some(request) = node.release.complete(op) {
            self.release_unanswered(index, request, failure);
        }
    }

    /// Returns the index of the node that `op` was sent to. See [`Self::allocate_op`].
    const fn node_of(op: OpId) -> usize {
        match op.sequence.checked_rem(Self::NODES) {
            Some(index) => index as usize,
            None => 0,
        }
    }

    fn clock_went_back(&mut self, now: Instant) {
        self.end_round();
        self.releasing = None;
        for node in &mut self.nodes {
            node.release = RequestState::Idle;
            node.cleanups.restart(now, self.lease.config().max_lifetime());
        }
    }

    /// Fires the nodes' timers that are due. The inner lease has already fired its own.
    fn advance(&mut self) {
        let now = self.now;
        if self.round.is_some_and(|round| !self.lease.awaits(round.parent)) {
            // The inner lease's request has timed out, or was abandoned.
            self.end_round();
        }

        for index in 0..N {
            let Some(node) = self.nodes.get_mut(index) else { return };
            let dropped = node.cleanups.expire(now, false);
            if dropped.first {
                node.release = RequestState::Idle;
            }
            if let Some(request) = node.release.expire(now) {
                self.release_unanswered(index, request, Failure::Unknown);
            }

            let Some(node) = self.nodes.get_mut(index) else { return };
            if let Some(request) = node.request.expire(now) {
                node.unresponsive = true;
                self.note_stall(index, request);
                self.vote_failed(index, Failure::Unknown);
            }
        }
    }

    /// Returns a token above every counter and token seen.
    fn next_token(&self) -> Token {
        let highest = self.counter.max(self.lease.highest_token());
        highest.map_or(Token::MIN, |highest| highest.next().unwrap_or(Token::MAX))
    }
}
