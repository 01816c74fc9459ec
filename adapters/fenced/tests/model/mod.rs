//! Runs the fenced calls of one holder on a database that fails, beside rivals, losses and
//! cancellations. The input decides what goes wrong, and each outcome is compared with the database.
//!
//! The fuzz target `fenced` includes this module.

mod choices;
mod database;
mod host;

use std::{sync::Arc, time::Duration};

use tenure_core::{Instant, Token};
use tenure_fenced::{
    Block, Claim, CommitCount, CommitCounter, Holder, LeaseState, Machine, Outcome, Queue, Request,
    Server,
};

use self::{
    choices::Choices,
    database::{Database, ENCLOSING},
    host::{Host, TIMEOUT, TOKEN, World},
};

const CALLS: usize = 3;
const DATABASE: u64 = 1;
const OTHER_CLIENT: u64 = 2;

/// Where the block is that a call is inside.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Nesting {
    None,
    SameClient,
    SameDatabase,
    OtherDatabase,
}

/// Returns the outcome of each call. Panics if a check fails.
pub(crate) fn run(input: &[u8]) -> Vec<Outcome> {
    let mut choices = Choices(input);
    let server = [Server::Postgres, Server::Mysql, Server::Sqlite][usize::from(choices.below(3))];
    let commits = Arc::<CommitCounter>::default();
    let lease = Holder::Lease { ttl: Duration::from_secs(30), commits: Arc::clone(&commits) };
    let holder = if choices.one_in(4) { Holder::Remote } else { lease };

    let claim = Claim { name: b"orders", token: Token::new(TOKEN).expect("the token is not 0") };
    let request = Request {
        database: Some(DATABASE),
        timeout: Some(TIMEOUT),
        can_stop_block: choices.one_in(2),
        is_generic_client: choices.one_in(2),
        ..Request::new(holder, vec![claim], server)
    };
    let mut world = World {
        choices,
        database: Database::new(server),
        queue: Queue::default(),
        now: Instant::ZERO,
        lease: LeaseState::Held,
    };

    let outcomes: Vec<_> = (0..CALLS).map(|_| call(&mut world, &request)).collect();
    if matches!(request.holder, Holder::Lease { .. }) {
        let committed = outcomes.iter().filter(|it| **it == Outcome::Committed).count() as u32;
        let is_unknown = outcomes.contains(&Outcome::CommitUnknown);
        assert_eq!(commits.count(), CommitCount { has_calls: true, committed, is_unknown });
    }
    outcomes
}

fn call(world: &mut World<'_>, request: &Request<'_>) -> Outcome {
    let nesting = match world.choices.below(16) {
        1 => Nesting::SameClient,
        2 => Nesting::SameDatabase,
        3 => Nesting::OtherDatabase,
        _ => Nesting::None,
    };
    let is_on_own_database = matches!(nesting, Nesting::SameClient | Nesting::SameDatabase);
    world.database.blocker = is_on_own_database.then_some(ENCLOSING);

    let outer = enclosing_block(request, nesting);
    let enclosing: Vec<_> = outer.iter().filter(|block| block.may_block(request)).collect();
    let machine = Machine::new(request.clone(), &enclosing, world.now);

    let paid_before = world.database.payments;
    let report = Host::new(world, request).run(machine);
    let paid = world.database.payments - paid_before;

    if report.outcome != Outcome::CommitUnknown {
        assert_eq!(paid, u32::from(report.outcome == Outcome::Committed), "{:?}", report.outcome);
    }
    if nesting == Nesting::SameClient {
        assert!(matches!(report.outcome, Outcome::Refused | Outcome::Lost), "a nested call waits");
    }
    if !report.was_disturbed {
        let expected = match nesting {
            Nesting::SameDatabase if request.server != Server::Postgres => Outcome::Timeout,
            Nesting::SameClient | Nesting::SameDatabase => Outcome::Refused,
            Nesting::None | Nesting::OtherDatabase => Outcome::Committed,
        };
        assert_eq!(report.outcome, expected, "nothing has gone wrong");
    }
    report.outcome
}

/// Returns a block of the same holder.
fn enclosing_block(request: &Request<'_>, nesting: Nesting) -> Option<Block> {
    let database = match nesting {
        Nesting::None => return None,
        Nesting::SameClient => DATABASE,
        Nesting::SameDatabase | Nesting::OtherDatabase => OTHER_CLIENT,
    };
    let outer = Request { database: Some(database), ..request.clone() };
    Some(Machine::new(outer, &[], Instant::ZERO).block())
}
