//! Operators' requests: a lock's status, listing locks, and breaking a lock.

use std::{
    collections::BTreeMap,
    process,
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{
    ErrorKind, Guard, Lock, LockName, LockStatus, LossReason, ReadGuard, RwLock, Store as _, Token,
    WithError,
    admin::{self, BreakOutcome},
};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, ensure_busy, release, within},
    subject::Client,
};

cases![
    the_status_says_whether_a_lock_is_held,
    #[needs(HolderInfo)]
    the_status_names_only_the_current_holder,
    #[needs(HolderInfo, Elections)]
    a_named_holder_is_not_a_leader,
    #[needs(HolderInfo, Readers)]
    the_status_names_every_reader,
    #[needs(List)]
    a_listing_has_the_held_locks_with_a_prefix,
    #[needs(List)]
    a_prefix_is_not_a_pattern,
    #[needs(List, Readers)]
    a_listing_has_every_reader,
    #[needs(Break)]
    breaking_frees_only_the_grant_with_that_token,
    #[needs(Break)]
    the_holder_of_a_broken_lock_learns_of_it,
    #[needs(Break)]
    the_release_of_a_broken_lock_reports_the_loss,
    #[needs(Break, Readers)]
    breaking_one_reader_leaves_the_others,
    what_a_store_does_not_offer_is_refused,
];

/// A holder's label with characters that need escaping.
const LABEL: &str = "it's \"quoted\" %41 \\ é\n\u{1b}[2J";

async fn the_status_says_whether_a_lock_is_held(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let lock = fixture.lock().await?;
    ensure!(!admin::status(&client, lock.name()).await?.is_held());

    let guard = acquire(&lock).await?;
    let status = admin::status(&client, lock.name()).await?;
    let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
    ensure!(!status.shared && grant.info.is_none() && status.name == *lock.name(), "{status:?}");
    ensure!(grant.token.is_none_or(|token| token == guard.token()), "{status:?}");
    release(guard).await
}

async fn the_status_names_only_the_current_holder(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let anonymous = fixture.lock().await?;
    for label in [Some(LABEL), None, Some("later")] {
        #[expect(clippy::disallowed_methods, reason = "`since` is a time of day")]
        let before = SystemTime::now() - Duration::from_secs(1);
        let guard = acquire(&identified(fixture, label).await?).await?;
        let status = admin::status(&client, guard.name()).await?;
        let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
        let info = grant.info.as_ref().with_context(|| format!("{status:?}"))?;
        ensure!(grant.token == Some(guard.token()), "{status:?}");
        ensure!(info.pid == process::id() && !info.host.is_empty(), "{info:?}");
        ensure!(info.label.as_deref() == label && info.since >= before, "{info:?}");
        ensure_busy(&anonymous).await?;
        release(guard).await?;
    }

    let guard = acquire(&anonymous).await?;
    let status = admin::status(&client, guard.name()).await?;
    ensure!(status.is_held() && status.grants.iter().all(|it| it.info.is_none()), "{status:?}");
    release(guard).await
}

async fn a_named_holder_is_not_a_leader(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let leaders = client.leaders().context("no elections")?;
    let guard = acquire(&fixture.lock().await?).await?;
    let anonymous = leaders.look(guard.name()).await?.map(|record| record.value);
    release(guard).await?;

    let guard = acquire(&identified(fixture, Some(LABEL)).await?).await?;
    let named = leaders.look(guard.name()).await?.map(|record| record.value);
    ensure!(named.is_some() == anonymous.is_some(), "{named:?}");
    release(guard).await
}

async fn the_status_names_every_reader(fixture: &Fixture) -> Result<()> {
    let mut readers = Vec::new();
    for label in ["first", "second", "third"] {
        readers.push((label, read(identified(fixture, Some(label)).await?).await?));
    }
    let (_, second) = readers.remove(1);
    second.release().await;

    let status = admin::status(&fixture.client().await?, &LockName::new(fixture.name())?).await?;
    ensure!(status.shared && status.grants.len() == 2, "{status:?}");
    for (label, reader) in readers {
        let grant = status.grants.iter().find(|it| it.token == Some(reader.token().to_grant()));
        let seen = grant.and_then(|grant| grant.info.as_ref()?.label.as_deref());
        ensure!(seen == Some(label), "{status:?}");
        reader.release().await;
    }
    Ok(())
}

async fn a_listing_has_the_held_locks_with_a_prefix(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let prefix = format!("{}.", fixture.name());
    let mut held = Vec::new();
    for name in ["a", "ab", "b c", "é"] {
        let builder = fixture.builder(client.clone(), format!("{prefix}{name}"));
        held.push(acquire(&builder.identify(Some(name)).build()?).await?);
    }
    let outside = acquire_named(fixture, &client, format!("x{prefix}a")).await?;
    let freed = acquire_named(fixture, &client, format!("{prefix}freed")).await?;
    if fixture.traits().fenced {
        freed.install_fence().await?;
    }
    release(freed).await?;

    let operator = fixture.client().await?;
    let seen = listed(&operator, &prefix).await?;
    ensure!(seen.keys().eq(held.iter().map(Guard::name)), "{seen:?}");
    for (status, guard) in seen.values().zip(&held) {
        let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
        ensure!(grant.token == Some(guard.token()), "{status:?}");
        ensure!(grant.info.is_some() == fixture.traits().holder_info, "{status:?}");
    }
    ensure!(listed(&operator, &format!("{prefix}a")).await?.len() == 2);
    ensure!(listed(&operator, "").await?.contains_key(outside.name()));

    held.push(outside);
    for guard in held {
        release(guard).await?;
    }
    Ok(())
}

async fn a_prefix_is_not_a_pattern(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let mut held = Vec::new();
    let names = ["*", "?", "%", "_", "[a]", "\\", "{a}", "'", "a", "A"];
    let names = names.map(|name| format!("{}.{name}", fixture.name()));
    for name in &names {
        held.push(acquire_named(fixture, &client, format!("{name}.end")).await?);
    }
    for (name, guard) in names.iter().zip(&held) {
        let seen = listed(&client, name).await?;
        ensure!(seen.keys().eq([guard.name()]), "{name}: {seen:?}");
    }
    for guard in held {
        release(guard).await?;
    }
    Ok(())
}

async fn a_listing_has_every_reader(fixture: &Fixture) -> Result<()> {
    let readers = [read(fixture.lock().await?).await?, read(fixture.lock().await?).await?];
    let seen = listed(&fixture.client().await?, fixture.name()).await?;
    let status = seen.get(&LockName::new(fixture.name())?).with_context(|| format!("{seen:?}"))?;
    ensure!(status.shared && status.grants.len() == 2, "{status:?}");
    for reader in readers {
        let token = Some(reader.token().to_grant());
        ensure!(status.grants.iter().any(|grant| grant.token == token), "{status:?}");
        reader.release().await;
    }
    Ok(())
}

async fn breaking_frees_only_the_grant_with_that_token(fixture: &Fixture) -> Result<()> {
    let operator = fixture.client().await?;
    let one = fixture.lock().await?;
    let other = fixture.lock().await?;
    let break_lock = async |token| admin::break_lock(&operator, one.name(), token).await;
    ensure!(break_lock(Token::MIN).await? == BreakOutcome::NotHeld, "broke an unused name");

    let earlier = acquire(&one).await?;
    let old = earlier.token();
    release(earlier).await?;
    ensure!(break_lock(old).await? == BreakOutcome::NotHeld, "broke a free lock");

    let victim = acquire(&one).await?;
    for wrong in [old, Token::MAX] {
        ensure!(break_lock(wrong).await? == BreakOutcome::NotHeld, "broke it with {wrong}");
        ensure_busy(&other).await?;
    }
    let BreakOutcome::Freed { remaining } = break_lock(victim.token()).await? else {
        bail!("not broken");
    };
    if let Some((reported, relied_on)) = remaining.zip(victim.remaining()) {
        // Some stores count in whole seconds.
        ensure!(
            reported + Duration::from_secs(1) >= relied_on,
            "{reported:?} is under {relied_on:?}"
        );
    }

    let successor = other.try_acquire().await?;
    ensure!(successor.token() > victim.token(), "the counter was reset");
    ensure!(break_lock(victim.token()).await? == BreakOutcome::NotHeld, "broke the successor");
    victim.release().await;
    ensure_busy(&one).await?;
    release(successor).await
}

async fn the_holder_of_a_broken_lock_learns_of_it(fixture: &Fixture) -> Result<()> {
    let victim = acquire(&fixture.short_lock().await?).await?;
    let outcome =
        admin::break_lock(&fixture.client().await?, victim.name(), victim.token()).await?;
    ensure!(matches!(outcome, BreakOutcome::Freed { .. }), "{outcome:?}");
    within("the loss", victim.lost()).await?;
    Ok(())
}

async fn the_release_of_a_broken_lock_reports_the_loss(fixture: &Fixture) -> Result<()> {
    let operator = fixture.client().await?;
    let other = fixture.lock().await?;
    let break_lock = async |token| {
        let outcome = admin::break_lock(&operator, other.name(), token).await?;
        ensure!(matches!(outcome, BreakOutcome::Freed { .. }), "{outcome:?}");
        Ok(())
    };

    // Some stores use a different release for a holder that has identified itself.
    for lock in [fixture.lock().await?, identified(fixture, None).await?] {
        let intact = within("the work", lock.with(async |_| ())).await?;
        ensure!(intact.is_ok(), "{intact:?}");
        for has_successor in [false, true] {
            let mut successor = None;
            let work = async |victim: &Guard| {
                break_lock(victim.token()).await?;
                if has_successor {
                    successor = Some(acquire(&other).await?);
                }
                anyhow::Ok(())
            };
            let outcome = within("the work", lock.with(work)).await?;
            let Err(WithError::Lost { error, output }) = outcome else { bail!("{outcome:?}") };
            output.transpose()?;
            ensure!(error.reason == LossReason::Gone, "wrong reason: {error}");
            if let Some(successor) = successor {
                release(successor).await?;
            }
        }
    }

    if fixture.traits().readers {
        let reader = read(fixture.lock().await?).await?;
        break_lock(reader.token().to_grant()).await?;
        let released = reader.release().await;
        ensure!(!released.confirmed, "{released:?}");
    }
    Ok(())
}

async fn breaking_one_reader_leaves_the_others(fixture: &Fixture) -> Result<()> {
    let operator = fixture.client().await?;
    let writer = fixture.lock().await?;
    let readers = [read(fixture.lock().await?).await?, read(fixture.lock().await?).await?];
    for reader in &readers {
        ensure_busy(&writer).await?;
        let token = reader.token().to_grant();
        let outcome = admin::break_lock(&operator, writer.name(), token).await?;
        ensure!(matches!(outcome, BreakOutcome::Freed { .. }), "{outcome:?}");
        let again = admin::break_lock(&operator, writer.name(), token).await?;
        ensure!(again == BreakOutcome::NotHeld, "{again:?}");
    }
    release(writer.try_acquire().await?).await
}

async fn what_a_store_does_not_offer_is_refused(fixture: &Fixture) -> Result<()> {
    let operator = fixture.client().await?;
    let other = fixture.lock().await?;
    let guard = acquire(&fixture.lock().await?).await?;
    let listing = admin::list(&operator, fixture.name()).next_page().await;
    let refused = listing.is_err_and(|error| error.kind() == ErrorKind::Unsupported);
    ensure!(refused != fixture.traits().list, "`list` does not match the store's traits");
    if !fixture.traits().break_lock {
        let outcome = admin::break_lock(&operator, guard.name(), guard.token()).await;
        ensure!(outcome.is_err_and(|error| error.kind() == ErrorKind::Unsupported));
        ensure_busy(&other).await?;
    }
    release(guard).await
}

/// Returns the case's lock on a new client that identifies itself with `label`.
async fn identified(fixture: &Fixture, label: Option<&str>) -> Result<Lock> {
    Ok(fixture.builder(fixture.client().await?, fixture.name()).identify(label).build()?)
}

async fn acquire_named(fixture: &Fixture, client: &Client, name: String) -> Result<Guard> {
    acquire(&fixture.builder(client.clone(), name).build()?).await
}

async fn read(lock: Lock) -> Result<ReadGuard> {
    Ok(within("a read lock", RwLock::from_lock(lock)?.read()).await??)
}

async fn listed(client: &Client, prefix: &str) -> Result<BTreeMap<LockName, LockStatus>> {
    let mut listing = admin::list(client, prefix);
    let mut seen = BTreeMap::new();
    while let Some(page) = within("a page", listing.next_page()).await?? {
        seen.extend(page.into_iter().map(|status| (status.name.clone(), status)));
    }
    Ok(seen)
}
