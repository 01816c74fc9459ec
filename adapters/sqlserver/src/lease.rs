use std::{fmt, sync::Arc};

use tenure_core::{Reply, Token, Waiting};
use tenure_dialects::sql::Key;
use tenure_dialects::sqlserver::{
    TICK, applock,
    lease::{self, Sight},
};
use tenure_store::{
    Call, ConnectError, Executing, Fences, Guarantees, Inspecting, Inspection, Leaders, LockName,
    Profile, Store, StoreError, Tenancy,
};
use tokio::time::timeout;

use crate::{
    address::Address, failure::unknown_state, link::Link, self_check::self_check, session::PATIENCE,
};

/// Leases in a SQL Server table. Clones are cheap, and share up to four connections.
#[derive(Clone)]
pub struct SqlServerStore(Arc<Shared>);

struct Shared {
    link: Link,
    guarantees: Guarantees,
    scope: String,
}

impl SqlServerStore {
    /// Connects and checks the database's settings.
    ///
    /// The URL is `sqlserver://user:password@host:1433/database` or `mssql://...`. Its options are
    /// `encrypt` (`true` by default, `strict` or `false`), `trustServerCertificate`,
    /// `hostNameInCertificate` and `serverCertificate`. Create the tables first with
    /// [`init`](crate::init()). The connections run on the caller's tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server
    /// does not answer within 5 s, rejects the login, or lacks the tables. [`ConnectError::Unsafe`]
    /// if the database is read-only or `tempdb`, or the server is older than 2016.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        within_patience(&address, Self::connect_to(address.clone())).await
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let (scope, link) = (address.scope(), Link::new(address));
        let guarantees = self_check(&link, Tenancy::Term).await?;
        Ok(Self(Arc::new(Shared { link, guarantees, scope })))
    }

    /// Identifies the server and database that this store is connected to.
    pub(crate) async fn place(&self) -> Result<Key, StoreError> {
        self.0.link.converse(applock::place(), None).await
    }

    /// Commits the next token of a lock that a transaction holds.
    pub(crate) async fn count(&self, lock: &LockName) -> Result<Token, StoreError> {
        let count = self.0.link.converse(applock::count(lock.as_bytes()), None).await?;
        let token = u64::try_from(count).ok().and_then(Token::new);
        token.ok_or_else(|| StoreError::unknown("the server counted to what is no token"))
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
        match self.link.converse(lease::inspect(lock.as_bytes()), None).await? {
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

impl Store for SqlServerStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, TICK)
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

impl fmt::Debug for SqlServerStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { link, guarantees, .. } = &*self.0;
        f.debug_struct("SqlServerStore")
            .field("link", link)
            .field("guarantees", guarantees)
            .finish_non_exhaustive()
    }
}
