use std::time::Duration;

/// A backend of PostgreSQL that keeps a name's transaction locks or fenced transactions waiting. Its
/// texts come from other clients. It is not a stable API.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the store builds it")]
pub struct BlockingBackend {
    /// The backend's process ID. A prepared transaction has none.
    pub pid: Option<i32>,
    /// Whether it holds the advisory lock of the name.
    pub holds_lock: bool,
    /// Whether it holds that lock only in shared mode.
    pub is_shared: bool,
    /// Whether it has locked the row of the name's fence.
    pub holds_fence: bool,
    /// Whether it has a transaction. Otherwise it holds the lock for its session.
    pub is_in_transaction: bool,
    /// The application's name, if it has one.
    pub application: Option<String>,
    /// The client's address. This and the next two are hidden from other roles.
    pub client: Option<String>,
    /// The backend's state, such as `idle in transaction`.
    pub state: Option<String>,
    /// For how long its transaction has been open.
    pub open_for: Option<Duration>,
}
