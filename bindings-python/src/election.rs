//! Elections and their observers.

use std::sync::Arc;

use pyo3::prelude::*;
use tenure::{Client, Leader, Store as _};
use tokio::sync::Mutex;

use crate::{
    error::Error,
    lock::{Lock, Target},
    operation::Operation,
};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Election(pub(crate) tenure::Election, pub(crate) Client);

#[pymethods]
impl Election {
    fn candidate(&self, value: &[u8]) -> Lock {
        Lock::new(Target::Candidate(self.0.clone(), value.to_vec()))
    }

    fn leader(&self) -> Operation {
        let election = self.0.clone();
        Operation::new(async move { Ok(election.leader().await?.map(to_tuple)) })
    }

    fn observe(&self) -> Observer {
        Observer(Arc::new(Mutex::new(self.0.observe())), self.1.clone())
    }
}

// An observer, and its store, which tells whether the connection was closed meanwhile.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Observer(Arc<Mutex<tenure::Observer>>, Client);

#[pymethods]
impl Observer {
    fn changed(&self) -> Operation {
        let observer = Arc::clone(&self.0);
        let store = self.1.clone();
        Operation::new(async move {
            let leader = observer.lock().await.changed().await;
            if store.is_closed() { Err(Error::closed()) } else { Ok(leader.map(to_tuple)) }
        })
    }
}

// Returns the leader's token and its published value.
fn to_tuple(leader: Leader) -> (u64, Vec<u8>) {
    (leader.token.get(), leader.value)
}
