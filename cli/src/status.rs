//! `tenure status`. Its output names the store, because `free` from the wrong store means nothing.
//!
//! A semaphore's limit is not stored, so finding its permits takes a read of all 128 slots. That is
//! done if the lock has readers, or is free in a store without shared locks. Unless the lock is
//! held exclusively, the names that start with `NAME~` are listed too, to find the semaphore's
//! queues and the slots that have no shared hold.

use std::sync::Arc;

use serde_json::Value;
use tenure::{
    ErrorKind, Guarantees, LockName, LockStatus, Role, Sharing, Store, StoreError, Tenancy,
};

use crate::{
    args::{self, MAX_LIMIT},
    exit::{self, Failure},
    holders::{Holders, Mode, read_each},
    output::{json_line, print, say, visible},
    store::{self, Address},
    transactions::Transactions,
};

/// A listing can scan the whole store, so one that needs more pages than this is given up.
const MAX_PAGES: usize = 8;

/// Shows who holds a lock. Exits 0 if it is free.
pub(crate) async fn main(args: args::Status) -> Result<u8, Failure> {
    let name = store::lock_name(&args.name)?;
    let address = Address::of(args.store)?;
    let found = match address.connect_existing().await {
        Ok(store) => {
            store::warnings::show(&*store, &address, args.json);
            Found::in_store(&store, &address, &name).await?
        }
        Err(error)
            if error.kind() == ErrorKind::NotInitialised && address.has_transaction_locks() =>
        {
            say("the database lacks Tenure's tables, so only a transaction can hold the lock");
            let transactions = Transactions(address.blocking_backends(&name).await?);
            Found { transactions, ..Found::default() }
        }
        Err(error) => return Err(error.into()),
    };

    if args.json {
        print(json_line(&found.object(&name, &address)).as_bytes())?;
    } else {
        if let Some(warning) = store::name_warning(&args.name) {
            say(&warning);
        }
        // Scripts compare standard output with `free`.
        say(&format!("asked {}", address.described()));
        let lines = found.lines().into_iter().map(|line| visible(line.as_bytes()) + "\n");
        print(lines.collect::<String>().as_bytes())?;
    }
    Ok(if found.is_held() { exit::BUSY } else { 0 })
}

/// Everything that holds one lock, or is in its way.
#[derive(Default)]
struct Found {
    holders: Holders,
    transactions: Transactions,
    scope: Option<String>,
}

impl Found {
    async fn in_store(
        store: &Arc<dyn Store>,
        address: &Address,
        name: &LockName,
    ) -> Result<Self, StoreError> {
        let (holders, transactions) =
            tokio::join!(with_obstacles(store, name), Transactions::read(address, name));
        Ok(Self { holders: holders?, transactions, scope: store.scope().map(str::to_owned) })
    }

    fn is_held(&self) -> bool {
        !self.holders.is_empty() || self.transactions.hold_lock()
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = self.holders.lines();
        if self.holders.is_empty() && self.transactions.hold_lock() {
            // That line is `free`.
            lines.remove(0);
        }
        lines.extend(self.transactions.lines());
        lines
    }

    fn object(&self, name: &LockName, address: &Address) -> Value {
        let mut object = self.holders.object(name, &address.to_string());
        object["held"] = self.is_held().into();
        object["scope"] = self.scope.clone().into();
        object["transactions"] = self.transactions.objects();
        object
    }
}

/// Reads all holders of `name`, and what else is in the way of a permit.
async fn with_obstacles(store: &Arc<dyn Store>, name: &LockName) -> Result<Holders, StoreError> {
    let mut holders = with_permits(store, name).await?;
    if holders.all.iter().all(|holder| holder.mode != Mode::Exclusive) {
        match semaphore_locks(store, name, &holders).await {
            Ok(locks) => holders.add_obstacles(locks),
            Err(error) => tracing::debug!(%error, "cannot read the lock's waiters"),
        }
    }
    Ok(holders)
}

/// Reads all holders of `name`. No limit is stored, so it reads every slot that could be in use.
pub(crate) async fn with_permits(
    store: &Arc<dyn Store>,
    name: &LockName,
) -> Result<Holders, StoreError> {
    let mut holders = Holders::read(&**store, name).await?;
    // Without a shared mode, a permit leaves no trace on the lock itself.
    let may_be_hidden = holders.is_empty() && store.guarantees().sharing == Sharing::None;
    if holders.has_readers() || may_be_hidden {
        match holders.add_permits(store, name, MAX_LIMIT).await {
            // The store accepts no such name, or the caller may read only this one.
            Err(error) if store::is_permanent(&error) => {
                tracing::debug!(%error, "cannot read the lock's slots");
            }
            Err(error) => say(&format!("warning: permits of --limit may be missing: {error}")),
            Ok(()) => {}
        }
    }
    Ok(holders)
}

/// Finds the queues of `name`, and the slots that `known` lacks because they have no shared hold.
async fn semaphore_locks(
    store: &Arc<dyn Store>,
    name: &LockName,
    known: &Holders,
) -> Result<Vec<LockStatus>, StoreError> {
    let Some(mut locks) = list_briefly(&**store, &[name.as_bytes(), b"~"].concat()).await else {
        // The store could not list the names within `MAX_PAGES`, so each queue costs a request.
        // Read the queues only in a store with TTLs, and only if a semaphore may be in use.
        let Guarantees { sharing, tenancy, .. } = *store.guarantees();
        let reads_queues =
            tenancy == Tenancy::Term && (sharing == Sharing::None || !known.is_empty());
        if !reads_queues {
            return Ok(Vec::new());
        }
        return read_each(store, name, (1..=MAX_LIMIT.into()).map(Role::Queue)).await;
    };
    locks.retain(|lock| {
        let (owner, role) = Role::split(lock.name.as_bytes());
        let is_slot = matches!(role, Role::Slot(slot) if slot < MAX_LIMIT.into());
        owner == name.as_bytes()
            && (matches!(role, Role::Queue(_)) || (is_slot && known.is_empty()))
    });
    locks.sort_by(|a, b| a.name.cmp(&b.name));
    locks.dedup_by(|a, b| a.name == b.name);
    Ok(locks)
}

/// Returns the held locks with this `prefix`, if the store can list them in [`MAX_PAGES`].
async fn list_briefly(store: &dyn Store, prefix: &[u8]) -> Option<Vec<LockStatus>> {
    let mut locks = Vec::new();
    let mut cursor: Option<Vec<u8>> = None;
    for _ in 0..MAX_PAGES {
        let page = store.admin()?.list(prefix, cursor.as_deref()).await.ok()?;
        locks.extend(page.locks);
        let Some(next) = page.next else { return Some(locks) };
        cursor = Some(next);
    }
    None
}
