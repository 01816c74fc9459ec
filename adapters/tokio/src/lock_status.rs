//! Reads who holds a lock, from the lock itself and from those that are derived from it.

use tenure_core::{Failure, Role};
use tenure_store::{LockName, LockStatus, Sharing, Store, StoreError};

use crate::arguments::check_name;

/// Returns the name of the lock that has this `role` for `name`.
pub(crate) fn derived_name(name: &LockName, role: Role) -> LockName {
    LockName::new([name.as_bytes(), role.to_string().as_bytes()].concat())
        .unwrap_or_else(|_| unreachable!("a name is not empty"))
}

/// Returns the holders of the lock `name`, and a waiting writer that holds off new readers.
pub(crate) async fn status(store: &dyn Store, name: &LockName) -> Result<LockStatus, StoreError> {
    check_name(store, name)?;
    let mut status = holders(store, name).await?;
    let may_have_turnstile = if status.waiting_writer.is_some() {
        // In a store with a queue, a writer takes the turnstile only to identify itself.
        true
    } else {
        let (_, role) = Role::split(name.as_bytes());
        store.guarantees().sharing == Sharing::Turnstile
            && (status.shared || !status.is_held())
            && !matches!(role, Role::Slot(_) | Role::Queue(_))
    };

    if may_have_turnstile {
        match holders(store, &derived_name(name, Role::Turnstile)).await {
            Ok(turnstile) => {
                if let Some(mut writer) = turnstile.grants.into_iter().next() {
                    writer.token = None;
                    status.waiting_writer = Some(writer);
                }
            }
            // The store accepts no such name, or the caller may read only the lock itself.
            Err(error) if matches!(error.failure(), Failure::Refused { permanent: true, .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(status)
}

/// Returns the holders of `name`, without looking at its turnstile.
async fn holders(store: &dyn Store, name: &LockName) -> Result<LockStatus, StoreError> {
    match store.admin() {
        Some(admin) => admin.status(name).await,
        None => Ok(LockStatus::new(name.clone(), store.inspect(name).await?)),
    }
}
