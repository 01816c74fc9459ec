//! Fences in ZooKeeper, and the transactions that they protect. A fence is a node whose data is the
//! highest token.

use tenure_core::{ReadToken, Token};
use tenure_dialects::zookeeper::{
    LockPath,
    fence::{Entry, Refusal, judge},
};
use tenure_store::{
    AdminFuture, Admitting, FenceError, Fences, LockName, StoreError, period_fence,
};
use zookeeper_client::{CreateMode, Error, MultiWriter};

use crate::{connection::Connection, failure::failed, read_fence, store::ZooKeeperStore};

/// How often a write is attempted while other clients keep changing the fence.
const MAX_ATTEMPTS: usize = 16;

/// One write in a fenced transaction. Paths are relative to the chroot.
#[derive(Clone, Copy, Debug)]
pub struct Write<'a>(Kind<'a>);

#[derive(Clone, Copy, Debug)]
enum Kind<'a> {
    Create { path: &'a str, data: &'a [u8] },
    Set { path: &'a str, data: &'a [u8] },
    Delete { path: &'a str },
}

impl<'a> Write<'a> {
    /// Creates a persistent node.
    #[must_use]
    pub const fn create(path: &'a str, data: &'a [u8]) -> Self {
        Self(Kind::Create { path, data })
    }

    /// Replaces a node's data.
    #[must_use]
    pub const fn set(path: &'a str, data: &'a [u8]) -> Self {
        Self(Kind::Set { path, data })
    }

    /// Removes a node.
    #[must_use]
    pub const fn delete(path: &'a str) -> Self {
        Self(Kind::Delete { path })
    }
}

impl ZooKeeperStore {
    /// Applies all writes in one transaction with the check of `token`, or none of them.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if a newer token was installed. After a [`FenceError::Store`] whose
    /// failure is `Unknown`, the writes may have been applied.
    pub async fn write(
        &self,
        resource: &[u8],
        token: Token,
        writes: &[Write<'_>],
    ) -> Result<(), FenceError> {
        let session = self.session().await?;
        let path = LockPath::of(resource).fence();
        let context = format!("{}: fence {path}", session.connection().server());
        for _ in 0..MAX_ATTEMPTS {
            match attempt(session.connection(), &path, token, writes).await {
                Ok(()) => return Ok(()),
                Err(AttemptError::Refused(refusal)) => return Err(refused(&context, refusal)),
                Err(AttemptError::Failed(error)) => return Err(failed(&context, &error).into()),
                Err(AttemptError::Conflict) => {}
            }
        }
        let text =
            format!("{context}: other clients raised it first {MAX_ATTEMPTS} times; try again");
        Err(StoreError::refused_for_now(text).into())
    }

    /// Checks a reader's token, and installs it if `installs` is set.
    async fn check_read(
        &self,
        resource: &[u8],
        token: ReadToken,
        installs: bool,
    ) -> Result<(), FenceError> {
        let session = self.session().await?;
        let resource = LockPath::of(resource);
        let check = read_fence::check(session.connection(), &resource, token, installs);
        let context = || format!("{}: fence {}", session.connection().server(), resource.fence());
        self.0
            .with_timeout(&resource.fence().to_string(), check)
            .await?
            .map_err(|refusal| refused(&context(), refusal))
    }
}

fn refused(context: &str, refusal: Refusal) -> FenceError {
    if let Refusal::Stale(stale) = refusal {
        return stale.into();
    }
    no_fence(context).into()
}

fn no_fence(context: &str) -> StoreError {
    let text = format!(
        "{context}: this node holds no token, so it is not a fence; use another resource name"
    );
    StoreError::refused(text)
}

impl Fences for ZooKeeperStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        Box::pin(self.write(resource, token, &[]))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        Box::pin(self.check_read(resource, token, true))
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        Box::pin(self.check_read(resource, token, false))
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        Box::pin(async move {
            let path = LockPath::of(&period_fence(lock)).fence().to_string();
            let session = self.session().await?;
            let connection = session.connection();
            let reset = self.0.with_timeout(&path, reset(connection, &path, expected, new)).await?;
            reset.ok_or_else(|| no_fence(&format!("{}: fence {path}", connection.server())))
        })
    }
}

enum AttemptError {
    Refused(Refusal),
    Failed(Error),
    /// The fence changed after it was read.
    Conflict,
}

impl From<Error> for AttemptError {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

/// Reads the fence, and applies the writes in a transaction that fails if it has changed.
async fn attempt(
    connection: &Connection,
    path: &str,
    token: Token,
    writes: &[Write<'_>],
) -> Result<(), AttemptError> {
    let client = connection.client();
    let read = match client.get_data(path).await {
        Err(Error::NoNode) => None,
        read => Some(read?),
    };
    let data = read.as_ref().map(|(data, _)| data.as_slice());
    let version = read.as_ref().map_or(0, |(_, stat)| stat.version);

    let acls = connection.acls();
    let options = CreateMode::Persistent.with_acls(acls);
    let mut transaction = client.new_multi_writer();
    let entry = judge(data, token);
    if token == Token::MIN && matches!(entry, Err(Refusal::Stale(_))) {
        // A period's record is read from this rejection. A lagging follower may have answered the
        // read, so confirm that the fence is current.
        transaction.add_check_version(path, version)?;
        commit(&mut transaction).await?;
    }

    match entry.map_err(AttemptError::Refused)? {
        Entry::Create(token) => {
            if let Some((folder, _)) =
                path.rsplit_once('/').filter(|(folder, _)| !folder.is_empty())
            {
                client.mkdir(folder, &options).await?;
            }
            transaction.add_create(path, token.as_bytes(), &options)?;
        }
        Entry::Raise(token) => transaction.add_set_data(path, token.as_bytes(), Some(version))?,
        Entry::Keep => transaction.add_check_version(path, version)?,
        _ => return Err(AttemptError::Conflict),
    }

    for write in writes {
        match write.0 {
            Kind::Create { path, data } => transaction.add_create(path, data, &options)?,
            Kind::Set { path, data } => transaction.add_set_data(path, data, None)?,
            Kind::Delete { path } => transaction.add_delete(path, None)?,
        }
    }
    commit(&mut transaction).await
}

/// Sets the fence to `new` if its token is `expected`, and returns whether it was. Returns `None`
/// if the node holds no token.
async fn reset(
    connection: &Connection,
    path: &str,
    expected: Token,
    new: Token,
) -> Result<Option<bool>, Error> {
    let client = connection.client();
    let (data, stat) = match client.get_data(path).await {
        Err(Error::NoNode) => return Ok(Some(false)),
        read => read?,
    };
    match judge(Some(&data), expected) {
        Ok(Entry::Keep) => {}
        Err(Refusal::NoFence) => return Ok(None),
        Ok(_) | Err(_) => return Ok(Some(false)),
    }
    match client.set_data(path, new.to_string().as_bytes(), Some(stat.version)).await {
        Err(Error::BadVersion | Error::NoNode) => Ok(Some(false)),
        written => written.map(|_| Some(true)),
    }
}

/// Commits a transaction whose first operation checks or changes the fence.
async fn commit(transaction: &mut MultiWriter<'_>) -> Result<(), AttemptError> {
    use zookeeper_client::MultiWriteError::OperationFailed;
    match transaction.commit().await {
        Ok(_) => Ok(()),
        Err(OperationFailed {
            index: 0,
            source: Error::BadVersion | Error::NodeExists | Error::NoNode,
        }) => Err(AttemptError::Conflict),
        Err(error) => Err(AttemptError::Failed(error.into())),
    }
}
