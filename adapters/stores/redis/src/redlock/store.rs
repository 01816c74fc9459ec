use std::{
    collections::HashSet,
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use tenure_core::{NodeReply, NodeRequest, Nonce, Token, Waiting};
use tenure_dialects::redis::{
    DialectError, Observation,
    quorum::{self, Member, Membership, NodeReport},
};
use tenure_store::{
    Admin, Call, ConnectError, Executing, Failover, Fairness, Fencing, Guarantees, Inspecting,
    Inspection, Leaders, LockName, NodeCall, NodeFuture, Nodes, Profile, Store, StoreError,
    Tenancy,
};
use tenure_support::{locked, timeouts};
use tokio::time::sleep;

use super::{
    forming::{Formed, Next, find_or_form, majority, named_twice, next_step, random_id},
    node::Node,
    self_check::check_each,
};
use crate::{key_options::Tokens, self_check::lower, url::Url};

/// A store that holds each lock on a majority of up to nine independent Redis servers (RedLock),
/// with fencing tokens. Clones share one connection to each server.
///
/// A lock survives the loss of any minority of the servers. Each must be a standalone primary. A
/// server that has lost its data stops voting until it is [readmitted](Self::readmit).
#[derive(Clone)]
pub struct Redlock(pub(super) Arc<Shared>);

pub(super) struct Shared {
    pub(super) nodes: Vec<Node>,
    /// Each server's node ID. It is `None` until it has been read, and after the server has
    /// rejected it.
    ids: Mutex<Vec<Option<Nonce>>>,
    quorum: Nonce,
    guarantees: Guarantees,
    scope: String,
}

impl Redlock {
    /// Connects to the servers and checks their settings. The URLs are those of
    /// [`RedisStore::connect`](crate::RedisStore::connect). Every client must name the same
    /// servers, preferably in the same order, because waiters poll the first one.
    ///
    /// The first connection forms the quorum and needs every server. Later, a majority is enough.
    ///
    /// # Errors
    ///
    /// - [`ConnectError::Invalid`] for a malformed URL, `queue=fair` or `tokens=clock`, no servers
    ///   or more than nine, a server named twice, or servers of a quorum of another size.
    /// - [`ConnectError::Unreachable`] if no majority answers in time.
    /// - [`ConnectError::Unsafe`] if a server may evict its counters, is a replica or is in a
    ///   cluster, if the servers belong to different quorums, or if a majority has lost its data.
    pub async fn connect(
        urls: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Self, ConnectError> {
        let urls = urls.into_iter().map(|url| Url::parse(url.as_ref()));
        let urls = urls.collect::<Result<Vec<_>, _>>()?;
        if urls.iter().any(|url| url.servers.len() > 1 || !url.sentinels.is_empty()) {
            let text = "each URL of a RedLock names one standalone server, without Sentinels";
            return Err(ConnectError::Invalid(text.into()));
        }
        Self::connect_to(urls).await
    }

    /// Connects to the servers of one URL, `redlock://user:password@one,two:6380,three/0`, or
    /// `redlocks://…` for TLS. They share the login, the database and the options.
    ///
    /// # Errors
    ///
    /// As [`connect`](Self::connect).
    pub async fn connect_url(url: &str) -> Result<Self, ConnectError> {
        Self::connect_to(vec![Url::parse_redlock(url)?]).await
    }

    async fn connect_to(urls: Vec<Url>) -> Result<Self, ConnectError> {
        let mut nodes = Vec::new();
        let mut url_findings = Vec::new();
        for url in urls {
            if url.fair {
                let text = "a RedLock has no queue: leave out ?queue=fair";
                return Err(ConnectError::Invalid(text.into()));
            }
            if url.keys.tokens() == Some(Tokens::Clock) {
                let text = "a RedLock takes its tokens from a majority of its servers, not from a \
                            clock: leave out ?tokens=clock";
                return Err(ConnectError::Invalid(text.into()));
            }
            nodes.extend(url.servers.into_iter().map(|server| Node::new(server, url.keys.clone())));
            url_findings.extend(url.findings);
        }

        if !(1..=9).contains(&nodes.len()) {
            let text = format!("a quorum has 1 to 9 servers, not {}", nodes.len());
            return Err(ConnectError::Invalid(text));
        }

        let (mut guarantees, errors) = check(&nodes).await?;
        for finding in url_findings {
            if !guarantees.findings.contains(&finding) {
                guarantees.findings.push(finding);
            }
        }

        let scopes: Vec<_> = nodes.iter().map(Node::scope).collect();
        let scope = format!("a majority of: {}", scopes.join(", "));
        let Formed { quorum, node_ids } = find_or_form(&nodes, &errors).await?;
        Ok(Self(Arc::new(Shared { nodes, ids: Mutex::new(node_ids), quorum, guarantees, scope })))
    }

    /// Restores the vote of a server that lost its data, was replaced, or was restored from a
    /// backup. `url` is its address as given to [`connect`](Self::connect). A replaced server must
    /// never come back.
    ///
    /// The call removes the server's vote, waits out `longest_term` (the longest TTL that any
    /// client uses), and sets the server's counters above those of a majority of the others.
    /// If it is cancelled, the server does not vote until a later call completes.
    ///
    /// # Errors
    ///
    /// - [`ConnectError::Invalid`] if `url` is not one of the servers.
    /// - [`ConnectError::Unreachable`] if it, or a majority among the others, does not answer.
    /// - [`ConnectError::Unsafe`] if too few of the others vote, or another client changed the
    ///   server in the meantime.
    pub async fn readmit(&self, url: &str, longest_term: Duration) -> Result<(), ConnectError> {
        let address =
            Url::parse(url)?.servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let Shared { nodes, quorum, .. } = &*self.0;
        let Some(index) = nodes.iter().position(|node| node.address().to_string() == address)
        else {
            return Err(ConnectError::Invalid(format!("{address} is not a server of this quorum")));
        };
        let Some(node) = nodes.get(index) else { return Ok(()) };
        // Fail before changing anything if too few of the others vote.
        self.highest_of_others(node).await?;

        let change = |done: bool| {
            let text = format!("{address}: another client changed it concurrently: try again");
            if done { Ok(()) } else { Err(ConnectError::Unsafe(text)) }
        };

        // Remove the server's vote, if it has one. `Vacant` means that it has no membership.
        self.0.forget(index);
        match node.census(timeouts::DEFAULT).await.map_err(ConnectError::Unreachable)?.standing {
            Membership::Vacant => {}
            Membership::Forming(id) | Membership::Seated(Member { node: id, .. }) => {
                change(node.change(quorum::remove_node(id)).await?)?;
            }
        }
        let id = random_id()?;
        change(node.change(quorum::form(id)).await?)?;

        // Wait for every lease that the server voted for to expire. The tenth allows for drift.
        sleep(longest_term + longest_term / 10).await;

        let floor = self.highest_of_others(node).await?.map(|highest| {
            // `highest` would be enough, since a node accepts only greater tokens, but this is
            // clearer.
            Token::new(highest.get() + 1).unwrap_or(Token::MAX)
        });
        let size = self.count();
        change(node.change(quorum::enable_voting(Member::new(id, *quorum, size), floor)).await?)
    }

    /// Returns the highest counter of the other voting nodes, which must be a majority of all
    /// nodes.
    async fn highest_of_others(&self, node: &Node) -> Result<Option<Token>, ConnectError> {
        let Shared { nodes, quorum, .. } = &*self.0;
        let reports = join_all(nodes.iter().map(|node| node.census(timeouts::DEFAULT))).await;
        let memberships: Vec<_> =
            reports.iter().map(|report| Some(report.as_ref().ok()?.standing)).collect();
        let mut voters = 0;
        let mut highest = None;
        let mut unreachable = None;
        for (other, report) in nodes.iter().zip(reports) {
            match report {
                Ok(NodeReport {
                    standing: Membership::Seated(member), highest: theirs, ..
                }) if member.quorum == *quorum && !std::ptr::eq(other, node) => {
                    voters += 1;
                    highest = highest.max(theirs);
                }
                Ok(_) => {}
                Err(error) => unreachable = Some(error),
            }
        }

        if voters >= majority(nodes.len()) {
            return Ok(highest);
        }
        if let Some(error) = unreachable {
            return Err(ConnectError::Unreachable(error));
        }
        // If no majority votes at all, `next_step` returns an error that explains how to start
        // again.
        Err(ConnectError::Unsafe(match next_step(&memberships, None)? {
            Next::Use(formed) if formed.quorum == *quorum => format!(
                "only {voters} of the other servers vote, but {} are needed to know the highest token: \
                 readmit others first",
                majority(nodes.len())
            ),
            Next::Use(_) | Next::Mark | Next::EnableVoting(_) => {
                "all servers have lost their data: connect again".into()
            }
        }))
    }
}

impl Shared {
    async fn ask(&self, call: NodeCall<'_>) -> Result<NodeReply, StoreError> {
        let NodeCall { node, lock, request, time_left } = call;
        let index = usize::from(node);
        let Some(node) = self.nodes.get(index) else {
            return Err(StoreError::refused(format!("there is no node {index}")));
        };

        let known = locked(&self.ids).get(index).copied().flatten();
        let votes = matches!(request, NodeRequest::Lock { .. } | NodeRequest::Raise { .. });
        let id = match known {
            Some(id) => id,
            None if votes => self.read_id(index, node, time_left).await?,
            // Other requests name a holder's nonce, so they need no node ID.
            None => Nonce::from_bytes([0; 16]),
        };

        let reply = node.request(id, lock.as_bytes(), request, time_left).await;
        if reply.as_ref().is_err_and(|error| error.code() == Some("TENURENODE")) {
            self.forget(index);
        }
        reply
    }

    /// Reads the ID of a node that has not answered before, or that rejected its previous ID.
    async fn read_id(
        &self,
        index: usize,
        node: &Node,
        time_left: Duration,
    ) -> Result<Nonce, StoreError> {
        let membership = node.census(time_left).await?.standing;
        let address = node.address();
        let refused = |why| Err(StoreError::refused(format!("{address} {why}")));
        let Membership::Seated(member) = membership else {
            return refused(
                "does not vote: it has lost its data, or is another server: readmit it, or connect \
                 again if all servers have lost theirs",
            );
        };
        if member.quorum != self.quorum || usize::from(member.nodes) != self.nodes.len() {
            return refused(
                "votes in another quorum: connect again if all servers have lost their data and \
                 started again, else correct the address or readmit it",
            );
        }

        let mut ids = locked(&self.ids);
        if ids.iter().enumerate().any(|(other, id)| other != index && *id == Some(member.node)) {
            return refused("is the same server as another in the list: correct the address");
        }
        if let Some(id) = ids.get_mut(index) {
            *id = Some(member.node);
        }
        Ok(member.node)
    }

    fn forget(&self, index: usize) {
        if let Some(id) = locked(&self.ids).get_mut(index) {
            *id = None;
        }
    }

    pub(super) async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let majority = majority(self.nodes.len());
        // `Duration::MAX` stands for a key without an expiry.
        let mut held = 0;
        let mut shortest = Duration::MAX;
        let mut free = 0;
        let mut failed = None;
        let observations = self.nodes.iter().map(|node| node.inspect(lock.as_bytes()));
        let mut observations: FuturesUnordered<_> = observations.collect();
        while let Some(observation) = observations.next().await {
            match observation {
                Ok(Observation::Held { remaining, .. }) => {
                    held += 1;
                    shortest = shortest.min(remaining.unwrap_or(Duration::MAX));
                }
                Ok(Observation::Free) => free += 1,
                Ok(_) => failed = Some(StoreError::unknown(DialectError::Garbled)),
                Err(error) => failed = Some(error),
            }
            if held == majority {
                let remaining = (shortest < Duration::MAX).then_some(shortest);
                return Ok(Inspection::Held { token: None, remaining, holder: None });
            }
            if self.nodes.len() - free < majority {
                return Ok(Inspection::Free);
            }
        }
        failed.map_or(Ok(Inspection::Free), Err)
    }
}

/// Returns the guarantees of the weakest server, and the error of each that could not be reached.
async fn check(nodes: &[Node]) -> Result<(Guarantees, Vec<Option<StoreError>>), ConnectError> {
    let mut all = Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Keeps, Fairness::None);
    let checks = check_each(nodes).await;
    let error = |checked: &Result<_, _>| match checked {
        Err(ConnectError::Unreachable(error)) => Some(error.clone()),
        Ok(_) | Err(_) => None,
    };
    let errors = checks.iter().map(error).collect();
    let mut run_ids = HashSet::new();
    for (node, checked) in nodes.iter().zip(checks) {
        // Two databases of one server have separate memberships, but fail together.
        if let Ok((_, Some(run_id))) = &checked
            && !run_ids.insert(run_id.clone())
        {
            return Err(named_twice());
        }
        lower(&mut all, node.address(), checked.map(|(guarantees, _)| guarantees))?;
    }
    Ok((all, errors))
}

impl Store for Redlock {
    fn profile(&self) -> Profile {
        let mut profile = Profile::new(Waiting::Poll, Duration::from_millis(1));
        profile.has_reserved_names = true;
        profile
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    fn execute<'a>(&'a self, _: Call<'a>) -> Executing<'a> {
        let text = "a RedLock takes requests for single nodes: drive it with a Quorum";
        Box::pin(std::future::ready(Err(StoreError::refused(text))))
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn nodes(&self) -> Option<&dyn Nodes> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

impl Nodes for Redlock {
    fn count(&self) -> u8 {
        u8::try_from(self.0.nodes.len()).unwrap_or(u8::MAX)
    }

    fn ask<'a>(&'a self, call: NodeCall<'a>) -> NodeFuture<'a> {
        Box::pin(self.0.ask(call))
    }
}

impl fmt::Debug for Redlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { nodes, ids: _, quorum, guarantees, scope: _ } = &*self.0;
        f.debug_struct("Redlock")
            .field("nodes", nodes)
            .field("quorum", quorum)
            .field("guarantees", guarantees)
            .finish()
    }
}
