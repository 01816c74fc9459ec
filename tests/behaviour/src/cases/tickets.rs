//! Transferring a lease to another client with a ticket.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{
    ErrorKind, Inspection, Lock, LockName, MultiGuard, MultiLock, Period, RwLock, Semaphore,
    Store as _, StoreError, Ticket, admin, ticket,
};
use tenure_core::{Detached, RequestKind};
use tenure_memory::MemoryStore;

use crate::{
    case::cases,
    fixture::{
        Fixture, TTL, acquire, acquire_freed, acquire_raw, ensure_busy, fresh_nonce, release,
        release_raw, send_raw, within,
    },
    subject::Client,
};

cases![
    a_lease_is_detached_or_else_refused_and_released,
    #[needs(Tickets)]
    another_client_extends_a_lease_and_releases_it_to_a_waiter,
    #[needs(Tickets)]
    a_stale_ticket_leaves_a_new_holder_alone,
    #[needs(Tickets)]
    a_detached_lease_expires_and_is_not_revived,
    #[needs(Tickets)]
    a_late_renewal_does_not_undo_an_extension,
    #[needs(Tickets)]
    only_a_plain_exclusive_lock_is_detached,
];

const HOUR: Duration = Duration::from_secs(3_600);

async fn a_lease_is_detached_or_else_refused_and_released(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let lock = fixture.lock().await?;
    let foreign = detached(&Lock::new(MemoryStore::new(), fixture.name())?).await?;
    let (kind, cause) = if client.tickets().is_some() {
        ensure!(ticket::release(&client, &detached(&lock).await?).await?);
        (ErrorKind::InvalidArgument, "from another store (memory")
    } else {
        let cause = "does not support tickets";
        ensure_fails(acquire(&lock).await?.detach().await, ErrorKind::Unsupported, cause)?;
        (ErrorKind::Unsupported, cause)
    };
    ensure_fails(ticket::extend(&client, &foreign, None).await, kind, cause)?;
    ensure_fails(ticket::release(&client, &foreign).await, kind, cause)?;
    release(acquire_freed(&lock).await?).await
}

async fn another_client_extends_a_lease_and_releases_it_to_a_waiter(
    fixture: &Fixture,
) -> Result<()> {
    let first = fixture.builder(fixture.client().await?, fixture.name()).identify(Some("first"));
    let ticket = detached(&first.build()?).await?;
    let client = fixture.client().await?;
    let lock = fixture.lock().await?;
    ensure_busy(&lock).await?;

    for ttl in [Some(HOUR), Some(Duration::from_secs(1)), None] {
        let left = ticket::extend(&client, &ticket, ttl).await?;
        ensure!(HOUR / 2 < left && left < HOUR + TTL, "{left:?} after an extension by {ttl:?}");
    }
    let status = admin::status(&client, ticket.name()).await?;
    let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
    let is_extended = grant.remaining.is_some_and(|left| left > HOUR / 2);
    ensure!(grant.token == Some(ticket.token()) && is_extended, "{status:?}");
    ensure!(grant.info.is_some() || !fixture.traits().holder_info, "{status:?}");

    let (next, released) = tokio::join!(acquire(&lock), ticket::release(&client, &ticket));
    let next = next?;
    ensure!(released? && next.token() > ticket.token());
    release(next).await
}

async fn a_stale_ticket_leaves_a_new_holder_alone(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let lock = fixture.lock().await?;
    let stale = detached(&lock).await?;
    ensure!(ticket::release(&client, &stale).await?);

    let guard = acquire(&lock).await?;
    ensure_ended(&client, &stale).await?;
    ensure!(remaining(&client, guard.name()).await?.is_some_and(|left| left < 2 * TTL));
    release(guard).await
}

async fn a_detached_lease_expires_and_is_not_revived(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let lock = fixture.short_lock().await?;
    let ticket = detached(&lock).await?;
    let expired = async {
        while remaining(&client, lock.name()).await?.is_some() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        anyhow::Ok(())
    };
    within("the lease to expire", expired).await??;
    ensure_ended(&client, &ticket).await?;
    release(acquire_freed(&fixture.lock().await?).await?).await
}

/// Simulates a renewal that arrives after its holder has abandoned it and detached the lease.
async fn a_late_renewal_does_not_undo_an_extension(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let nonce = fresh_nonce();
    let name = LockName::new(fixture.name())?;
    let token = acquire_raw(fixture, &client, nonce).await?;
    let grant = Detached { nonce, token, ttl: TTL, drift: Default::default(), margin: TTL / 100 };
    let tickets = client.tickets().context("no tickets")?;
    ensure!(tickets.extend_grant(&name, grant, HOUR).await?.is_some());

    send_raw(&client, fixture.name(), RequestKind::Renew { nonce, term: TTL }).await?;
    let left = remaining(&client, &name).await?;
    ensure!(left.is_some_and(|left| left > HOUR / 2), "the renewal shortened the lease");
    release_raw(fixture, &client, nonce).await
}

async fn only_a_plain_exclusive_lock_is_detached(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let lock = |name| fixture.builder(client.clone(), format!("{}-{name}", fixture.name()));
    let both = MultiLock::new([lock("a").build()?, lock("b").build()?])?;
    let permits = Semaphore::slots_only(lock("permits").build()?, 2)?;
    let mut guards: Vec<(&str, MultiGuard)> = vec![
        ("at_most", acquire(&lock("limited").at_most(HOUR).build()?).await?.into()),
        ("several locks", within("both", both.acquire()).await??),
        ("permit", within("a permit", permits.acquire()).await??.into()),
    ];
    if fixture.traits().readers {
        let shared = RwLock::from_lock(lock("shared").build()?)?;
        guards.push(("reader", within("a reader", shared.read()).await??.into()));
    }
    if fixture.traits().fenced {
        let turn = within("a turn", lock("job").build()?.once_per(Period::of(HOUR))).await??;
        guards.push(("period", turn.context("skipped")?.into_parts().0.into()));
    }

    for (cause, guard) in guards {
        ensure_fails(guard.detach().await, ErrorKind::Unsupported, cause)?;
    }
    Ok(())
}

/// Acquires `lock`, and returns its ticket as another process would read it.
async fn detached(lock: &Lock) -> Result<Ticket> {
    let guard = acquire(lock).await?;
    let token = guard.token();
    let ticket: Ticket = within("the ticket", guard.detach()).await??.expose().parse()?;
    ensure!(ticket.token() == token && ticket.name() == lock.name(), "{ticket:?}");
    Ok(ticket)
}

async fn ensure_ended(client: &Client, ticket: &Ticket) -> Result<()> {
    ensure_fails(
        ticket::extend(client, ticket, Some(HOUR)).await,
        ErrorKind::LeaseLost,
        "has ended",
    )?;
    ensure!(!ticket::release(client, ticket).await?, "a lease that had ended was released");
    Ok(())
}

async fn remaining(client: &Client, name: &LockName) -> Result<Option<Duration>> {
    let inspection = client.inspect(name).await?;
    Ok(if let Inspection::Held { remaining, .. } = inspection { remaining } else { None })
}

fn ensure_fails<T>(result: Result<T, StoreError>, kind: ErrorKind, cause: &str) -> Result<()> {
    let error = result.err().with_context(|| format!("no error with \"{cause}\""))?;
    ensure!(error.kind() == kind && error.to_string().contains(cause), "wrong error: {error:?}");
    Ok(())
}
