//! `tenure status`.

use std::sync::Arc;

use tenure::{LockName, Sharing, Store, StoreError};

use crate::{
    args::{self, MAX_LIMIT},
    exit::{self, Failure},
    holders::Holders,
    output::{json_line, print, say, visible},
    store::{self, Address},
};

/// Shows who holds a lock. Exits 0 if it is free.
pub(crate) async fn main(args: args::Status) -> Result<u8, Failure> {
    let name = store::lock_name(&args.name)?;
    let address = Address::of(args.store)?;
    let store = address.open_existing().await?;
    store::ignored_options(&*store).for_each(say);
    let holders = with_permits(&store, &name).await.map_err(Failure::unavailable)?;
    if args.json {
        let mut object = holders.object(&name, &address.to_string());
        object["scope"] = store.scope().into();
        print(json_line(&object).as_bytes())?;
    } else {
        store::name_warning(&args.name).iter().for_each(|text| say(text));
        // Scripts compare standard output with `free`.
        say(&format!("asked {}", address.described()));
        let lines = holders.lines().into_iter().map(|line| visible(line.as_bytes()) + "\n");
        print(lines.collect::<String>().as_bytes())?;
    }
    Ok(if holders.is_empty() { 0 } else { exit::BUSY })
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
