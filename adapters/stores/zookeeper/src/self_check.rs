//! The self-check: tests this user's permissions, and derives the store's guarantees and findings
//! from the servers' settings.

use std::time::Duration;

use tenure_dialects::zookeeper::survey::voters;
use tenure_store::{
    ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Sharing, Tenancy,
};
use tokio::{task::JoinSet, time::timeout};
use zookeeper_client::{Acls, Client, CreateMode, Error};

use crate::{
    address::Address,
    chroot::create_if_missing,
    failure::{failed, not_connected},
    sessions::DEFAULT_TTL,
    survey::Survey,
};

/// ZooKeeper's default `tickTime`.
const DEFAULT_TICK: Duration = Duration::from_secs(3);

/// The oldest version that is still maintained.
const OLDEST_MAINTAINED: (u32, u32, u32) = (3, 8, 0);

/// The result of the self-check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SetUp {
    pub(crate) guarantees: Guarantees,
    /// The servers' `tickTime`, or `None` for a standalone server.
    pub(crate) tick: Option<Duration>,
}

/// Creates the chroot if it is missing, and checks that this user can create locks in it.
///
/// # Errors
///
/// Fails if the user cannot, or if a request fails.
pub(crate) async fn check_permissions(
    client: &Client,
    acls: Acls<'static>,
) -> Result<(), ConnectError> {
    let chroot = client.path();
    create_if_missing(client, acls).await.map_err(|error| refused(chroot, &error))?;

    // Create and delete a node in one transaction, so that nothing is left behind.
    let mut probe = client.new_multi_writer();
    let node = format!("/tenure-check-{:016x}", client.session_id().0);
    let options = CreateMode::Container.with_acls(acls);
    let probed = async {
        probe.add_create(&node, b"", &options)?;
        probe.add_delete(&node, None)?;
        probe.commit().await?;
        client.list_children("/").await.map(|_| ())
    };
    probed.await.map_err(|error: Error| refused(chroot, &error))
}

/// Converts the error of the permission check, and adds a remedy where one is known.
#[expect(clippy::wildcard_enum_match_arm, reason = "other errors are not configuration errors")]
fn refused(chroot: &str, error: &Error) -> ConnectError {
    match error {
        Error::NoAuth => ConnectError::Unsafe(format!(
            "this user may not create and list nodes in {chroot} (error -102, NoAuth): check the \
             password, which ZooKeeper's digest scheme does not verify; grant the permissions cdr \
             (in a new zkCli.sh, addauth digest USER:PASSWORD and setAcl {chroot} auth::cdra; for \
             auth=sasl, as an administrator, setAcl {chroot} sasl:USER:cdra); or use another chroot"
        )),
        Error::InvalidAcl => ConnectError::Unsafe(
            "acl=creator needs a login (error -114, InvalidACL): write zookeeper://user:password@host, or \
             acl=open"
                .into(),
        ),
        Error::Unimplemented => ConnectError::Unsafe(
            "this server does not support container nodes (error -6, Unimplemented): use ZooKeeper 3.5.3 or later"
                .into(),
        ),
        other => ConnectError::Unreachable(failed(&chroot, other)),
    }
}

/// Refuses a URL that names a standalone server together with a different one, since each would
/// grant the same lock. Several names for one server are fine. A server that is down is skipped.
pub(crate) async fn check_one_server(
    client: &Client,
    address: &Address,
    limit: Duration,
) -> Result<(), ConnectError> {
    if address.hosts().count() < 2 {
        return Ok(());
    }

    // Create a node, and look for it on each server. It is ephemeral, so that it is removed with
    // the session if the check is cancelled.
    let unreachable = |error| ConnectError::Unreachable(failed(address, &error));
    let node = format!("/tenure-check-{:016x}", client.session_id().0);
    let options = CreateMode::Ephemeral.with_acls(address.acls);
    client.create(&node, b"", &options).await.map_err(unreachable)?;
    let lookups = address.each_server().map(|server| {
        let node = node.clone();
        timeout(limit, async move {
            let found = server
                .for_slow_link()
                .open_probe(DEFAULT_TTL)
                .await
                .ok()?
                .check_stat(&node)
                .await
                .ok()?;
            found.is_none().then_some(server)
        })
    });
    let lookups = lookups.collect::<JoinSet<_>>().join_all().await;
    client.delete(&node, None).await.map_err(unreachable)?;

    match lookups.into_iter().flatten().flatten().next() {
        None => Ok(()),
        Some(other) => Err(ConnectError::Unsafe(format!(
            "{other} does not share its data with the other servers in the URL, so each would \
             grant the same lock: name one server, or the members of one ensemble"
        ))),
    }
}

/// Returns the number of voting servers, which is 0 for a standalone server, or `None` if the
/// configuration is not readable.
///
/// # Errors
///
/// Fails if the server does not respond.
pub(crate) async fn count_voters(client: &Client) -> Result<Option<usize>, ConnectError> {
    match client.get_config().await {
        Ok((config, _)) => Ok(Some(voters(&String::from_utf8_lossy(&config)))),
        Err(Error::NoNode | Error::NoAuth) => Ok(None),
        Err(error) => Err(ConnectError::Unreachable(not_connected(&"/zookeeper/config", &error))),
    }
}

/// Derives the guarantees and findings from the servers' settings.
pub(crate) fn assess(
    survey: Survey,
    stated_tick: Option<Duration>,
    voters: Option<usize>,
) -> SetUp {
    let failover = match voters {
        Some(2..) => Failover::Keeps,
        Some(_) | None => Failover::Impossible,
    };
    let mut guarantees = Guarantees::new(Fencing::Durable, Tenancy::Term, failover, Fairness::Fifo)
        .with_sharing(Sharing::Queued);
    guarantees.unique_tokens = true;

    // A standalone server's configuration lists no voters.
    let is_standalone = voters == Some(0);
    let known_tick = stated_tick.or(survey.tick);
    // By default, the shortest session timeout is two ticks.
    let estimated_tick = survey.shortest.map(|shortest| shortest / 2);
    let tick = known_tick.or(estimated_tick).unwrap_or(DEFAULT_TICK);

    let mut findings = Vec::new();
    match voters {
        None => findings.push(
            "/zookeeper/config is not readable, so the number of servers is unknown: allow this \
             user to read it"
                .to_owned(),
        ),
        Some(2) => findings.push(
            "there are two servers: if one stops then so does the other; use three".to_owned(),
        ),
        Some(_) => {}
    }
    if !is_standalone && known_tick.is_none() {
        let millis = tick.as_millis();
        findings.push(format!(
            "tickTime could not be read, and is assumed to be {millis} ms: if it is longer then a lease \
             may be relied on for too long; put conf into 4lw.commands.whitelist, or write \
             ?tickTime={millis} with the right number into the address"
        ));
    }
    if let Some((shortest, longest)) = survey.shortest.zip(survey.longest)
        && !(shortest..=longest).contains(&DEFAULT_TTL)
    {
        findings.push(format!(
            "this server keeps every TTL between {shortest:?} and {longest:?}: set \
             minSessionTimeout and maxSessionTimeout to allow other TTLs"
        ));
    }
    if let Some(version @ (major, minor, patch)) = survey.version
        && version < OLDEST_MAINTAINED
    {
        findings.push(format!(
            "version {major}.{minor}.{patch} is no longer maintained: use 3.8 or later"
        ));
    }
    guarantees.findings = findings.into_iter().map(Finding::new).collect();

    SetUp { guarantees, tick: (!is_standalone).then_some(tick) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: Survey = Survey {
        version: Some((3, 8, 0)),
        tick: Some(Duration::from_secs(2)),
        shortest: Some(Duration::from_secs(4)),
        longest: Some(Duration::from_secs(40)),
    };

    #[test]
    fn a_good_ensemble_has_no_findings() {
        let SetUp { guarantees, tick } = assess(GOOD, None, Some(3));
        assert_eq!(guarantees.findings, []);
        assert_eq!((guarantees.tenancy, guarantees.failover), (Tenancy::Term, Failover::Keeps));
        assert_eq!(tick, Some(Duration::from_secs(2)));
    }

    #[test]
    fn one_server_has_no_failover_and_needs_no_tick() {
        let SetUp { guarantees, tick } = assess(Survey { tick: None, ..GOOD }, None, Some(0));
        assert_eq!((guarantees.failover, tick), (Failover::Impossible, None));
        assert_eq!(guarantees.findings, []);
    }

    #[test]
    fn weak_settings_are_reported() {
        let old = Survey { version: Some((3, 6, 4)), ..GOOD };
        let short = Survey { longest: Some(Duration::from_secs(10)), ..GOOD };
        for (survey, voters, word) in [
            (GOOD, Some(2), "use three"),
            (GOOD, None, "/zookeeper/config"),
            (old, Some(3), "3.6.4"),
            (short, Some(3), "between 4s and 10s"),
        ] {
            let findings = assess(survey, None, voters).guarantees.findings;
            let [finding] = findings.as_slice() else { panic!("{findings:?}") };
            assert!(finding.text.contains(word), "{finding}");
        }
    }

    /// Overestimating the tick wastes part of the TTL. Underestimating it can lose the lease.
    #[test]
    fn unknown_tick_is_estimated_and_reported() {
        let millis = Duration::from_millis;
        let hidden = Survey { tick: None, ..GOOD };
        for (survey, stated, expected, is_reported) in [
            (GOOD, None, millis(2_000), false),
            (GOOD, Some(millis(700)), millis(700), false),
            (hidden, Some(millis(700)), millis(700), false),
            (hidden, None, millis(2_000), true),
            (Survey { shortest: None, ..hidden }, None, millis(3_000), true),
        ] {
            let SetUp { guarantees, tick } = assess(survey, stated, Some(3));
            assert_eq!(tick, Some(expected));
            let found =
                guarantees.findings.iter().any(|finding| finding.text.contains("tickTime="));
            assert_eq!(found, is_reported, "{guarantees}");
        }
    }
}
