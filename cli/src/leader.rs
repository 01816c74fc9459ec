//! `tenure leader`: prints the leader of an election.

use std::ffi::OsStr;

use serde_json::json;
use tenure::{Election, Leader, Lock};

use crate::{
    args,
    exit::{self, Failure},
    output::{json_line, say, visible, write},
    quoted::quoted,
    store::{self, Address},
};

/// Prints the leader, once or at each change. Exits 1 if there is none.
pub(crate) async fn main(args: args::Leader) -> Result<u8, Failure> {
    let args::Leader { store, watch, json, name } = args;
    let lock_name = store::lock_name(&name)?;
    let address = Address::of(store)?;
    let store = address.open_existing().await?;
    store::warnings::show(&*store, &address, json);
    let lock = Lock::new(store, lock_name.as_bytes()).map_err(Failure::usage)?;
    let election = Election::new(lock).map_err(Failure::usage)?;
    let print_leader = |leader: Option<&Leader>| {
        write(if json { object(&name, leader) } else { line(leader) }.as_bytes())
    };

    let leader = election.leader().await?;
    if !watch {
        if leader.is_some() || json {
            print_leader(leader.as_ref())?;
        } else {
            say(&format!("nobody leads {}", quoted(name.as_ref())));
        }
        return Ok(if leader.is_some() { 0 } else { exit::NO_LEADER });
    }

    // An observer starts from "no leader", so it never reports that as the first state.
    let mut is_output_open = leader.is_some() || print_leader(None)?;
    let mut leaders = election.observe();
    while is_output_open {
        is_output_open = print_leader(leaders.changed().await.as_ref())?;
    }
    Ok(0)
}

/// Formats a line for the shell's `read token value`, so the value comes last.
fn line(leader: Option<&Leader>) -> String {
    leader.map_or_else(|| "-\n".to_owned(), |it| format!("{} {}\n", it.token, visible(&it.value)))
}

fn object(name: &OsStr, leader: Option<&Leader>) -> String {
    let object = json!({
        "name": name.to_string_lossy(),
        "token": leader.map(|leader| leader.token.get()),
        "value": leader.map(|leader| String::from_utf8_lossy(&leader.value)),
    });
    json_line(&object)
}
