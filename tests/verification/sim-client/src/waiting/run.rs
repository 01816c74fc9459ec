//! Runs one scenario of waiting: connects its processes, makes their calls, and injects its fault.

use std::{future::ready, mem, sync::Arc};

use futures_util::future::try_join_all;
use tenure::{Client, Lock};
use tokio::{runtime::Builder, task::JoinHandle};

use super::{
    caller, foreign,
    history::{History, Outcome},
    link::Link,
    scenario::{CALM, Fault, Scenario, Settings, Workload},
    world::{NAME, World},
};
use crate::{
    report::Report,
    time::{MILLIS, Micros},
};

/// How often an idle store expires its entries.
pub(super) const TICK: Micros = 250 * MILLIS;

/// How many waiters' entries [`Fault::Displace`] removes or moves.
const DISPLACED_WAITERS: usize = 4;

/// Runs a scenario in simulated time, and returns its history and its report.
pub(super) fn run(scenario: &Scenario, trace: bool) -> (History, Report) {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime without I/O").block_on(async {
        tenure::simulate_thread();
        let mut report = Report { trace: trace.then(Vec::new), ..Report::default() };
        report.note(format_args!("{:?}", Scenario { callers: Vec::new(), ..scenario.clone() }));

        let mut history = History::default();
        for &caller in &scenario.callers {
            history.add_call(caller, scenario.end);
        }

        let world = World::new(scenario, history, report);
        simulate(&world).await;
        world.finish()
    })
}

/// Starts the processes and their calls, injects the fault, and waits for the store to settle.
async fn simulate(world: &Arc<World>) {
    let World { scenario, time, .. } = &**world;

    // Connect one client for each process.
    let mut clients = Vec::new();
    for process in 0..scenario.processes {
        let link = Link::new(world, process);
        let client = tenure::connect_with(move || ready(Ok(link.clone()))).await.expect("a store");
        tokio::spawn(hold_other_locks(Arc::clone(world), client.clone(), process));
        clients.push(client);
    }

    // Start a task for each caller.
    let start = |(id, process): (_, usize)| {
        tokio::spawn(caller::run(Arc::clone(world), clients[process].clone(), id))
    };
    let calls: Vec<_> =
        scenario.callers.iter().map(|it| it.process).enumerate().map(start).collect();

    for _ in 0..scenario.foreign_processes {
        tokio::spawn(foreign::run(Arc::clone(world)));
    }

    // Run until all calls have ended. The empty step at each tick lets the store expire entries.
    let tick = async || {
        time.sleep(TICK).await;
        world.step(|_| {});
    };
    let finish = async {
        while time.now() < scenario.end && !calls.iter().all(JoinHandle::is_finished) {
            tick().await;
        }
    };
    tokio::join!(finish, inject_fault(world, &clients[0], &calls));
    if scenario.workload == Workload::Overload {
        return;
    }

    // Let the last releases arrive. After a fault, also wait for what it left behind to expire.
    let expiry = if scenario.fault == Fault::None { 0 } else { CALM + scenario.longest_ttl() };
    let end = time.now() + expiry + 8 * scenario.round_trip;
    while time.now() < end {
        tick().await;
    }

    // No process may still be subscribed to wake-ups. The first is exempt if its store was closed.
    let closed = usize::from(matches!(scenario.fault, Fault::Close(_)));
    let is_empty = world.waiters[closed..].iter().all(|waiters| waiters.is_empty());
    world.state().report.require(is_empty, "L17", format_args!("a subscription remains"));
}

/// Injects the scenario's fault, unless it is a network fault.
async fn inject_fault(world: &Arc<World>, first: &Client, calls: &[JoinHandle<()>]) {
    let fault = &world.scenario.fault;
    let (Fault::Displace { at, .. } | Fault::Break(at) | Fault::Death(at) | Fault::Close(at)) =
        *fault
    else {
        return;
    };

    world.time.sleep_until(at).await;
    world.note(format_args!("{fault:?}"));
    if let Fault::Displace { keeps, .. } = *fault {
        world.step(|state| state.servers.queues.displace(NAME, DISPLACED_WAITERS, keeps, at));
    } else if let Fault::Break(_) = fault {
        world.step(|state| state.servers.list.clear(NAME));
    } else if let Fault::Close(_) = fault {
        first.close().await;
        world.step(|state| {
            for (name, nonce) in &state.first_sessions {
                state.servers.sessions.close(name, *nonce);
            }
        });
    } else {
        // The first process dies.
        for call in world.state().history.calls.iter_mut().filter(|it| it.caller.process == 0) {
            match &mut call.outcome {
                Outcome::Waiting => {
                    call.outcome = Outcome::Cancelled;
                    call.ended = at.max(call.caller.at);
                }
                Outcome::Granted { until, .. } if !calls[call.id].is_finished() => *until = at,
                Outcome::Granted { .. } | Outcome::Cancelled | Outcome::Failed(_) => {}
            }
            calls[call.id].abort();
        }
    }
}

/// Holds three unrelated leases for two TTLs, and checks that the waiters for the main lock do not
/// cause their loss (L2). They are renewed in batches.
async fn hold_other_locks(world: Arc<World>, client: Client, process: usize) {
    let locks = [0, 1, 2].map(|number| {
        let name = format!("other-{process}-{number}");
        caller::builder(&world, &client, &name, Settings::Usual).build().expect("valid settings")
    });
    // The library identifies a store by its memory address. Leak the allocation, so that no later
    // run reuses the address of a store whose leases were cut off.
    mem::forget(Arc::downgrade(locks[0].store()));

    let Ok(guards) = try_join_all(locks.iter().map(Lock::acquire)).await else { return };
    world.time.sleep(2 * Settings::Usual.ttl()).await;
    let is_kept = guards.iter().all(|guard| guard.check().is_ok());
    let may_lose = world.scenario.fault != Fault::None;
    world.state().report.require(is_kept || may_lose, "L2", format_args!("another lock was lost"));
}
