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
    ground::{Ground, give_back, is_taken, take, within},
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

const LABEL: &str = "it's \"quoted\" %41 \\ é\n\u{1b}[2J";

async fn the_status_says_whether_a_lock_is_held(ground: &Ground) -> Result<()> {
    let (client, lock) = (ground.client().await?, ground.lock().await?);
    ensure!(!admin::status(&client, lock.name()).await?.is_held());
    let guard = take(&lock).await?;
    let status = admin::status(&client, lock.name()).await?;
    let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
    ensure!(!status.shared && grant.info.is_none() && status.name == *lock.name(), "{status:?}");
    ensure!(grant.token.is_none_or(|token| token == guard.token()), "{status:?}");
    give_back(guard).await
}

async fn the_status_names_only_the_current_holder(ground: &Ground) -> Result<()> {
    let (client, anonymous) = (ground.client().await?, ground.lock().await?);
    for label in [Some(LABEL), None, Some("later")] {
        #[expect(clippy::disallowed_methods, reason = "`since` is a time of day")]
        let before = SystemTime::now() - Duration::from_secs(1);
        let guard = take(&identified(ground, label).await?).await?;
        let status = admin::status(&client, guard.name()).await?;
        let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
        let info = grant.info.as_ref().with_context(|| format!("{status:?}"))?;
        ensure!(grant.token == Some(guard.token()), "{status:?}");
        ensure!(info.pid == process::id() && !info.host.is_empty(), "{info:?}");
        ensure!(info.label.as_deref() == label && info.since >= before, "{info:?}");
        is_taken(&anonymous).await?;
        give_back(guard).await?;
    }
    let guard = take(&anonymous).await?;
    let status = admin::status(&client, guard.name()).await?;
    ensure!(status.is_held() && status.grants.iter().all(|it| it.info.is_none()), "{status:?}");
    give_back(guard).await
}

async fn a_named_holder_is_not_a_leader(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let leaders = client.leaders().context("no elections")?;
    let guard = take(&ground.lock().await?).await?;
    let anonymous = leaders.look(guard.name()).await?.map(|shown| shown.value);
    give_back(guard).await?;
    let guard = take(&identified(ground, Some(LABEL)).await?).await?;
    let named = leaders.look(guard.name()).await?.map(|shown| shown.value);
    ensure!(named.is_some() == anonymous.is_some(), "{named:?}");
    give_back(guard).await
}

async fn the_status_names_every_reader(ground: &Ground) -> Result<()> {
    let mut readers = Vec::new();
    for label in ["first", "second", "third"] {
        readers.push((label, read(identified(ground, Some(label)).await?).await?));
    }
    readers.remove(1).1.release().await;
    let status = admin::status(&ground.client().await?, &LockName::new(ground.name())?).await?;
    ensure!(status.shared && status.grants.len() == 2, "{status:?}");
    for (label, reader) in readers {
        let grant = status.grants.iter().find(|it| it.token == Some(reader.token().to_grant()));
        let seen = grant.and_then(|grant| grant.info.as_ref()?.label.as_deref());
        ensure!(seen == Some(label), "{status:?}");
        reader.release().await;
    }
    Ok(())
}

async fn a_listing_has_the_held_locks_with_a_prefix(ground: &Ground) -> Result<()> {
    let (client, prefix) = (ground.client().await?, format!("{}.", ground.name()));
    let mut held = Vec::new();
    for name in ["a", "ab", "b c", "é"] {
        let builder = ground.builder(client.clone(), format!("{prefix}{name}"));
        held.push(take(&builder.identify(Some(name)).build()?).await?);
    }
    let outside = take_named(ground, &client, format!("x{prefix}a")).await?;
    let freed = take_named(ground, &client, format!("{prefix}freed")).await?;
    if ground.traits().fenced {
        freed.install_fence().await?;
    }
    give_back(freed).await?;

    let operator = ground.client().await?;
    let seen = listed(&operator, &prefix).await?;
    ensure!(seen.keys().eq(held.iter().map(Guard::name)), "{seen:?}");
    for (status, guard) in seen.values().zip(&held) {
        let [grant] = status.grants.as_slice() else { bail!("{status:?}") };
        ensure!(grant.token == Some(guard.token()), "{status:?}");
        ensure!(grant.info.is_some() == ground.traits().holder_info, "{status:?}");
    }
    ensure!(listed(&operator, &format!("{prefix}a")).await?.len() == 2);
    ensure!(listed(&operator, "").await?.contains_key(outside.name()));
    held.push(outside);
    for guard in held {
        give_back(guard).await?;
    }
    Ok(())
}

async fn a_prefix_is_not_a_pattern(ground: &Ground) -> Result<()> {
    let (client, mut held) = (ground.client().await?, Vec::new());
    let names = ["*", "?", "%", "_", "[a]", "\\", "{a}", "'", "a", "A"];
    let names = names.map(|name| format!("{}.{name}", ground.name()));
    for name in &names {
        held.push(take_named(ground, &client, format!("{name}.end")).await?);
    }
    for (name, guard) in names.iter().zip(&held) {
        let seen = listed(&client, name).await?;
        ensure!(seen.keys().eq([guard.name()]), "{name}: {seen:?}");
    }
    for guard in held {
        give_back(guard).await?;
    }
    Ok(())
}

async fn a_listing_has_every_reader(ground: &Ground) -> Result<()> {
    let readers = [read(ground.lock().await?).await?, read(ground.lock().await?).await?];
    let seen = listed(&ground.client().await?, ground.name()).await?;
    let status = seen.get(&LockName::new(ground.name())?).with_context(|| format!("{seen:?}"))?;
    ensure!(status.shared && status.grants.len() == 2, "{status:?}");
    for reader in readers {
        let token = Some(reader.token().to_grant());
        ensure!(status.grants.iter().any(|grant| grant.token == token), "{status:?}");
        reader.release().await;
    }
    Ok(())
}

async fn breaking_frees_only_the_grant_with_that_token(ground: &Ground) -> Result<()> {
    let (operator, one, other) =
        (ground.client().await?, ground.lock().await?, ground.lock().await?);
    let break_lock = async |token| admin::break_lock(&operator, one.name(), token).await;
    ensure!(break_lock(Token::MIN).await? == BreakOutcome::NotHeld, "broke an unused name");
    let earlier = take(&one).await?;
    let old = earlier.token();
    give_back(earlier).await?;
    ensure!(break_lock(old).await? == BreakOutcome::NotHeld, "broke a free lock");

    let victim = take(&one).await?;
    for wrong in [old, Token::MAX] {
        ensure!(break_lock(wrong).await? == BreakOutcome::NotHeld, "broke it with {wrong}");
        is_taken(&other).await?;
    }
    let BreakOutcome::Freed { remaining } = break_lock(victim.token()).await? else {
        bail!("not broken");
    };
    if let Some((told, relied_on)) = remaining.zip(victim.remaining()) {
        // Some stores count in whole seconds.
        ensure!(told + Duration::from_secs(1) >= relied_on, "{told:?} is under {relied_on:?}");
    }
    let successor = other.try_acquire().await?;
    ensure!(successor.token() > victim.token(), "the counter was reset");
    ensure!(break_lock(victim.token()).await? == BreakOutcome::NotHeld, "broke the successor");
    victim.release().await;
    is_taken(&one).await?;
    give_back(successor).await
}

async fn the_holder_of_a_broken_lock_learns_of_it(ground: &Ground) -> Result<()> {
    let victim = take(&ground.brief_lock().await?).await?;
    let outcome = admin::break_lock(&ground.client().await?, victim.name(), victim.token()).await?;
    ensure!(matches!(outcome, BreakOutcome::Freed { .. }), "{outcome:?}");
    within("the loss", victim.lost()).await?;
    Ok(())
}

async fn the_release_of_a_broken_lock_reports_the_loss(ground: &Ground) -> Result<()> {
    let (operator, other) = (ground.client().await?, ground.lock().await?);
    let break_lock = async |token| {
        let outcome = admin::break_lock(&operator, other.name(), token).await?;
        ensure!(matches!(outcome, BreakOutcome::Freed { .. }), "{outcome:?}");
        Ok(())
    };
    // Some stores release a holder that has identified itself in another way.
    for lock in [ground.lock().await?, identified(ground, None).await?] {
        let intact = within("the work", lock.with(async |_| ())).await?;
        ensure!(intact.is_ok(), "{intact:?}");
        for taken_over in [false, true] {
            let mut successor = None;
            let work = async |victim: &Guard| {
                break_lock(victim.token()).await?;
                if taken_over {
                    successor = Some(take(&other).await?);
                }
                anyhow::Ok(())
            };
            let outcome = within("the work", lock.with(work)).await?;
            let Err(WithError::Lost { error, output }) = outcome else { bail!("{outcome:?}") };
            output.transpose()?;
            ensure!(error.reason == LossReason::Gone, "wrong reason: {error}");
            if let Some(successor) = successor {
                give_back(successor).await?;
            }
        }
    }
    if ground.traits().readers {
        let reader = read(ground.lock().await?).await?;
        break_lock(reader.token().to_grant()).await?;
        let released = reader.release().await;
        ensure!(!released.confirmed, "{released:?}");
    }
    Ok(())
}

async fn breaking_one_reader_leaves_the_others(ground: &Ground) -> Result<()> {
    let (operator, writer) = (ground.client().await?, ground.lock().await?);
    let readers = [read(ground.lock().await?).await?, read(ground.lock().await?).await?];
    for reader in &readers {
        is_taken(&writer).await?;
        let token = reader.token().to_grant();
        let outcome = admin::break_lock(&operator, writer.name(), token).await?;
        ensure!(matches!(outcome, BreakOutcome::Freed { .. }), "{outcome:?}");
        let again = admin::break_lock(&operator, writer.name(), token).await?;
        ensure!(again == BreakOutcome::NotHeld, "{again:?}");
    }
    give_back(writer.try_acquire().await?).await
}

async fn what_a_store_does_not_offer_is_refused(ground: &Ground) -> Result<()> {
    let (operator, other) = (ground.client().await?, ground.lock().await?);
    let guard = take(&ground.lock().await?).await?;
    let listing = admin::list(&operator, ground.name()).next_page().await;
    let refused = listing.is_err_and(|error| error.kind() == ErrorKind::Unsupported);
    ensure!(refused != ground.traits().list, "`list` does not match the store's traits");
    if !ground.traits().break_lock {
        let outcome = admin::break_lock(&operator, guard.name(), guard.token()).await;
        ensure!(outcome.is_err_and(|error| error.kind() == ErrorKind::Unsupported));
        is_taken(&other).await?;
    }
    give_back(guard).await
}

async fn identified(ground: &Ground, label: Option<&str>) -> Result<Lock> {
    Ok(ground.builder(ground.client().await?, ground.name()).identify(label).build()?)
}

async fn take_named(ground: &Ground, client: &Client, name: String) -> Result<Guard> {
    take(&ground.builder(client.clone(), name).build()?).await
}

async fn read(lock: Lock) -> Result<ReadGuard> {
    Ok(within("a read lock", RwLock::from_lock(lock)?.read()).await??)
}

async fn listed(client: &Client, prefix: &str) -> Result<BTreeMap<LockName, LockStatus>> {
    let (mut listing, mut seen) = (admin::list(client, prefix), BTreeMap::new());
    while let Some(page) = within("a page", listing.next_page()).await?? {
        seen.extend(page.into_iter().map(|status| (status.name.clone(), status)));
    }
    Ok(seen)
}
