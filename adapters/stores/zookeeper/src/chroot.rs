//! Creates the *chroot*: the node that the URL's path names, below which all locks are.

use zookeeper_client::{Acls, Client, CreateMode, Error};

/// Creates the client's chroot if it is missing.
pub(crate) async fn create_if_missing(client: &Client, acls: Acls<'static>) -> Result<(), Error> {
    let chroot = client.path();
    // Look before creating, because a create needs the permission even if the node exists.
    if chroot == "/" || !is_missing(client).await? {
        return Ok(());
    }
    let root = client.clone().chroot("/").unwrap_or_else(|client| client);
    root.mkdir(chroot, &CreateMode::Persistent.with_acls(acls)).await
}

async fn is_missing(client: &Client) -> Result<bool, Error> {
    match client.check_stat("/").await {
        // Only a node that exists can deny access.
        Err(Error::NoAuth) => Ok(false),
        stat => Ok(stat?.is_none()),
    }
}
