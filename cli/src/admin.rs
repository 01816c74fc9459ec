//! `tenure store`: preparing and maintaining a store.

use std::{
    env,
    ffi::OsString,
    io::{IsTerminal as _, stderr},
};

use tenure::AllClientsUpgraded;

use crate::{
    args::{StoreCommand, StoreOperand},
    doctor::scope_line,
    exit::Failure,
    output::{print, say},
    store::{Address, VARIABLE, warnings},
};

pub(crate) async fn main(command: StoreCommand) -> Result<u8, Failure> {
    match command {
        StoreCommand::Init { store } => init(store).await,
        StoreCommand::Schema { store } => schema(store),
        StoreCommand::Prune { all_clients_upgraded, store } => {
            prune(all_clients_upgraded, store).await
        }
    }
}

/// Creates what the store needs, and shows its warnings and the scope that the address resolves to.
async fn init(store: StoreOperand) -> Result<u8, Failure> {
    let address = Address::of(store.into())?;
    address.check_creation()?;
    tenure::init(address.expose()).await?;
    // The store is initialised even if opening it fails: an administrator's login may be unfit for
    // locking.
    let cause = match address.open().await {
        Ok(store) => {
            for text in warnings::ignored_options(&*store) {
                say(text);
            }
            for text in warnings::about_server(&*store) {
                say(&text);
            }
            return print(scope_line(&*store).as_bytes());
        }
        Err(failure) => failure.text,
    };
    say(&format!("warning: the store is initialised, but its scope cannot be shown: {cause}"));
    Ok(0)
}

fn schema(store: Option<OsString>) -> Result<u8, Failure> {
    let store = store.or_else(|| env::var_os(VARIABLE)).ok_or_else(|| {
        Failure::usage("name the database: tenure store schema postgres, mysql or sqlserver")
    })?;
    print(tenure::schema(store.to_string_lossy())?.as_bytes())
}

async fn prune(all_clients_upgraded: bool, store: StoreOperand) -> Result<u8, Failure> {
    if !all_clients_upgraded {
        return Err(Failure::usage(
            "a client without `tenure store prune` would restart a pruned name at token 1, and \
             fences would reject it: upgrade every client of this store, then add \
             --all-clients-upgraded",
        ));
    }
    let address = Address::of(store.into())?;
    address.check_creation()?;
    // `prune` does not expose its connection, so the warnings need one of their own. A failure to
    // connect is ignored here, because `prune` reports it.
    if warnings::are_wanted(&address, stderr().is_terminal())
        && let Ok(store) = address.open().await
    {
        warnings::show(&*store, &address, false);
    }
    let count = tenure::prune(address.expose(), AllClientsUpgraded).await?;
    print(format!("removed {count} free lock{}\n", if count == 1 { "" } else { "s" }).as_bytes())
}
