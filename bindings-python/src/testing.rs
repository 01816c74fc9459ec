//! The exploration behind `tenure.testing`. Python runs the sides and the user's callbacks.

use std::{future::poll_fn, mem, sync::Arc, task::Poll};

use pyo3::prelude::*;
use tenure::{ErrorKind, testing::explorer};
use tenure_dialects::record::Id;
use tenure_pauses::{Action, Ending, Language, Options, Point, Side};

use crate::{
    convert::duration,
    error::{Error, Result},
    operation::Operation,
    store::Store,
};

// Tests the user's code under every pause. The code runs twice, as two "sides": the first holder
// and its rival. The explorer decides which side runs, and when the lease expires.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Explorer(explorer::Explorer);

/// An [`Action`]. The fields that its kind does not have are zero or empty.
#[pyclass(frozen, get_all, module = "tenure._native")]
#[derive(Default)]
pub(crate) struct ExplorerAction {
    kind: &'static str,
    /// 0 for the first side, and 1 for the rival.
    side: usize,
    seconds: f64,
    schedules: u32,
    blocked: u32,
    message: String,
    replay: Option<String>,
}

#[pymethods]
impl Explorer {
    #[new]
    fn new(
        replay: Option<String>,
        max_schedules: Option<u32>,
        timeout: Option<f64>,
        blocked_after: Option<f64>,
        can_ask: bool,
        has_database: bool,
    ) -> Result<Self> {
        let options = Options {
            replay,
            max_schedules,
            timeout: timeout.map(duration),
            blocked_after: blocked_after.map(duration),
            can_ask,
            has_database,
            language: Language::Python,
            ..Options::default()
        };

        let invalid = |text| Error::new(ErrorKind::InvalidArgument, text);
        explorer::Explorer::new(options).map(Self).map_err(invalid)
    }

    fn new_participants(&self) -> [Participant; 2] {
        self.0.new_participants().map(Participant)
    }

    fn next_action(&self) -> ExplorerAction {
        let of_kind = |kind| ExplorerAction { kind, ..ExplorerAction::default() };
        let index = |side| usize::from(side == Side::Rival);

        match self.0.next_action() {
            Action::Setup => of_kind("setup"),
            Action::Start(side) => ExplorerAction { side: index(side), ..of_kind("start") },
            Action::Resume(side) => ExplorerAction { side: index(side), ..of_kind("resume") },
            Action::Expire => of_kind("expire"),
            Action::RevealLoss => of_kind("reveal_loss"),
            Action::Wait(time) => ExplorerAction { seconds: time.as_secs_f64(), ..of_kind("wait") },
            Action::AskIfBlocked => of_kind("ask_if_blocked"),
            Action::Check => of_kind("check"),
            Action::Pass { schedules, blocked } => {
                ExplorerAction { schedules, blocked, ..of_kind("pass") }
            }
            Action::Fail { message, replay } => {
                ExplorerAction { message, replay, ..of_kind("fail") }
            }
        }
    }

    fn answered(&self, is_blocked: bool) {
        self.0.answered(is_blocked);
    }

    fn check_failed(&self, message: &str) {
        self.0.check_failed(message);
    }

    fn reported(&self) -> Operation {
        let explorer = self.0.clone();
        Operation::new(async move {
            explorer.reported().await;
            Ok(None::<()>)
        })
    }
}

// One side's connection to the store, through which it also reports its progress.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Participant(Arc<explorer::Participant>);

#[pymethods]
impl Participant {
    fn connect(&self) -> Operation {
        let store = explorer::store_of(&self.0);
        let open = move || std::future::ready(Ok(Arc::clone(&store)));
        Operation::new(async move { Ok(Store(tenure::connect_with(open).await?)) })
    }

    // Reports that this side has reached the pause point `label`. Returns whether it may go on.
    fn reach(&self, label: &str, is_own: bool) -> bool {
        self.0.reach(if is_own { Point::Own(label) } else { Point::User(label) })
    }

    fn report_step(&self, text: String) {
        self.0.report_step(text);
    }

    fn held_names(&self) -> Vec<Vec<u8>> {
        self.0.held_names().iter().map(|name| name.as_bytes().to_vec()).collect()
    }

    fn expire(&self) {
        self.0.expire();
    }

    /// The dispatcher completes this after the operations that wait for the loss.
    fn reveal_loss(&self) -> Operation {
        self.0.reveal_loss();
        Operation::new(async move {
            explorer::losses_delivered().await?;
            poll_again().await;
            Ok(None::<()>)
        })
    }

    /// `kind` is that of the side's outcome, or `None` after an unexpected error.
    fn end(&self, kind: Option<&str>, text: String) {
        let ending = match kind {
            Some("returned") => Ending::Returned,
            Some("lease_lost") => Ending::LeaseLost,
            Some(_) => Ending::Refused,
            None => Ending::Failed,
        };
        self.0.end(ending, text);
    }
}

// Makes the holder of `name` on a memory store lose its lease. Returns whether there was one.
#[pyfunction]
pub(crate) fn lose(address: String, name: Vec<u8>) -> Operation {
    Operation::new(async move {
        let text = "lose needs a store from tenure.connect(\"memory://NAME\")";
        let store = explorer::memory_store(&address).await?;
        let store = store.ok_or_else(|| Error::new(ErrorKind::Unsupported, text))?;

        let was_held = store.lose(name);
        explorer::losses_delivered().await?;
        Ok(was_held)
    })
}

// Returns the ID of the fence `name` in SQLite's table.
#[pyfunction]
pub(crate) fn fence_record(name: &[u8]) -> String {
    Id::of_fence(name).to_string()
}

/// Puts the operation at the end of the dispatcher's queue.
async fn poll_again() {
    let mut was_polled = false;
    poll_fn(|cx| {
        if mem::replace(&mut was_polled, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
