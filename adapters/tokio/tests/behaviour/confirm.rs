//! The question whether a quorum still has a lease names the attempt that has won it.

use std::{
    future::pending,
    sync::{Arc, OnceLock},
    time::Duration,
};

use tenure::{Guarantees, Lock, LockName, Store, Token};
use tenure_core::{NodeReply, NodeRequest, Nonce};
use tenure_memory::MemoryStore;
use tenure_store::{Call, Executing, Inspecting, NodeCall, NodeFuture, Nodes, Profile};
use tokio::{sync::Notify, time::sleep};

const SLOW_NODE: u8 = 2;

/// Three nodes that refuse the first attempt. One does so only when the second is about to win.
#[derive(Clone, Debug)]
struct LateRefusal {
    store: MemoryStore,
    first_attempt: Arc<OnceLock<Nonce>>,
    raising: Arc<Notify>,
}

impl LateRefusal {
    async fn reply(&self, node: u8, request: NodeRequest) -> NodeReply {
        let is_first = |nonce| *self.first_attempt.get_or_init(|| nonce) == nonce;
        match request {
            NodeRequest::Lock { nonce, .. } if is_first(nonce) => {
                if node == SLOW_NODE {
                    self.raising.notified().await;
                }
                NodeReply::Busy { retry_after: None, counter: None }
            }
            _ if node == SLOW_NODE => pending().await,
            NodeRequest::Lock { nonce, term, .. } => {
                NodeReply::Locked { nonce, term, accepted: false, counter: Token::new(1_000) }
            }
            NodeRequest::Raise { .. } => {
                self.raising.notify_one();
                sleep(Duration::from_millis(10)).await;
                NodeReply::Raised
            }
            NodeRequest::Renew { nonce, term } if !is_first(nonce) => NodeReply::Renewed { term },
            _ => NodeReply::Gone,
        }
    }
}

impl Nodes for LateRefusal {
    fn count(&self) -> u8 {
        3
    }

    fn ask<'a>(&'a self, call: NodeCall<'a>) -> NodeFuture<'a> {
        Box::pin(async move { Ok(self.reply(call.node, call.request).await) })
    }
}

impl Store for LateRefusal {
    fn profile(&self) -> Profile {
        Profile::new(tenure_core::Waiting::Poll, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        self.store.guarantees()
    }

    fn execute<'a>(&'a self, _: Call<'a>) -> Executing<'a> {
        Box::pin(pending())
    }

    fn inspect<'a>(&'a self, _: &'a LockName) -> Inspecting<'a> {
        Box::pin(pending())
    }

    fn nodes(&self) -> Option<&dyn Nodes> {
        Some(self)
    }
}

#[tokio::test]
async fn a_late_reply_to_an_earlier_attempt_is_no_loss() {
    let store = LateRefusal {
        store: MemoryStore::builder().exclusive_only().build(),
        first_attempt: Arc::default(),
        raising: Arc::default(),
    };
    let lock = Lock::builder(store, "job").ttl(Duration::from_secs(600)).build().unwrap();
    let guard = lock.acquire().await.unwrap();

    assert_eq!(tenure::find_loss(vec![guard.watch()]).await, None);
}
