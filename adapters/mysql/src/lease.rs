use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Reply, Waiting};
use tenure_dialects::mysql::{
    leader::Kind,
    lease::{self, Sight},
};
use tenure_store::{
    Call, ConnectError, Executing, Fences, Guarantees, Inspecting, Inspection, Leaders, LockName,
    Profile, Store, StoreError,
};
use tokio::time::timeout;

use crate::{
    address::Address, counters::quoted, failure::unknown_state, link::Link, session::PATIENCE,
};

/// Leases in a MySQL or MariaDB table. Clones are cheap, and share up to four connections.
#[derive(Clone)]
pub struct MySqlStore(Arc<Shared>);

struct Shared {
    link: Link,
    guarantees: Guarantees,
    scope: String,
}

impl MySqlStore {
    /// Connects and checks the server's settings.
    ///
    /// The URL is `mysql://user:password@host:3306/database` or `mariadb://...`. Its options are
    /// `ssl-mode` (`disabled`, `required` or `verify-identity`), `ssl-ca`, `ssl-cert`, `ssl-key`
    /// and `socket`. Create the tables first with [`init`](crate::init()). The connections run on
    /// the caller's tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server
    /// does not answer within 5 s, rejects the login, or lacks the tables. [`ConnectError::Unsafe`]
    /// if it is a replica, is read-only, has a table that is not InnoDB, or is older than MariaDB
    /// 10.3 or MySQL 5.7.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        within_patience(&address, Self::connect_to(address.clone())).await
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let scope = format!("database {} on {address}", quoted(address.database()));
        let link = Link::new(address, Kind::Lease, &lease::STATEMENTS);
        let guarantees = link.connect().await?;
        Ok(Self(Arc::new(Shared { link, guarantees, scope })))
    }
}

/// The outcome of connecting, or an error when it takes too long.
pub(crate) async fn within_patience<T>(
    address: &Address,
    connecting: impl Future<Output = Result<T, ConnectError>>,
) -> Result<T, ConnectError> {
    timeout(PATIENCE, connecting).await.unwrap_or_else(|_| {
        let error = format!("{address}: no answer within {PATIENCE:?}");
        Err(ConnectError::Unreachable(StoreError::not_sent(error)))
    })
}

impl Shared {
    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let asked = lease::start(call.lock.as_bytes(), call.request);
        self.link.converse(asked, call.time_left).await
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.link.patiently(lease::inspect(lock.as_bytes())).await? {
            Sight::Held { token, remaining, .. } => Ok(Inspection::Held {
                token: Some(token),
                remaining: Some(remaining),
                holder: None,
            }),
            Sight::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }
}

impl Store for MySqlStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_micros(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.0.execute(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(&self.0.link)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(&self.0.link)
    }
}

impl fmt::Debug for MySqlStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { link, guarantees, .. } = &*self.0;
        f.debug_struct("MySqlStore")
            .field("link", link)
            .field("guarantees", guarantees)
            .finish_non_exhaustive()
    }
}
