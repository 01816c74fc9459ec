//! Finds the host of an address that accepts a login.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use futures_util::future::select;
use tenure_core::Failure;
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{connecting, locked, race_connect, timeouts};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_postgres::Config;
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::{
    address::Address,
    login::{CONNECT_STAGGER, Login, LoginError, log_in},
};

/// The pause before a host that was down or a standby is asked again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Connects to the first host that accepts.
pub(crate) async fn connect(address: &Address) -> Result<Login, StoreError> {
    // It ends before the caller's timeout, which could not name the silent hosts.
    let deadline = Instant::now() + connecting::just_within(address.total_timeout());
    let search =
        Search { address, tls: address.tls.connector(), deadline, errors: Mutex::default() };
    let (all, again) = (Box::pin(search.race(|_| true)), Box::pin(search.retry_failed()));
    if let Some(login) = select(all, again).await.factor_first().0 {
        return Ok(login);
    }
    if locked(&search.errors).values().any(|error| matches!(error, LoginError::WrongKind { .. })) {
        let _ = timeout_at(deadline, sleep(RETRY_PAUSE)).await;
    }
    let errors: Vec<_> =
        address.hosts().map(|(place, host)| search.error_of(place, host)).collect();
    Err(of_all_hosts(&errors))
}

struct Search<'a> {
    address: &'a Address,
    tls: MakeRustlsConnect,
    deadline: Instant,
    /// The latest error of each host that is not silent, by its place.
    errors: Mutex<BTreeMap<usize, LoginError>>,
}

impl Search<'_> {
    async fn race(&self, includes: impl Fn(usize) -> bool) -> Option<Login> {
        let mut attempts = Vec::new();
        for (place, host) in self.address.hosts() {
            attempts.extend(includes(place).then(|| self.attempt(place, host)));
        }
        race_connect(attempts, CONNECT_STAGGER).await.ok()
    }

    async fn attempt(&self, place: usize, host: &Config) -> Result<Login, ()> {
        let deadline = self.deadline.min(Instant::now() + self.address.connect_timeout);
        let login = timeout_at(deadline, log_in(host, &self.tls)).await.map_err(drop)?;
        let login = login.map_err(|error| drop(locked(&self.errors).insert(place, error)))?;
        self.address.answered(place);
        Ok(login)
    }

    /// A silent host may be slow, or a dead primary whose standby is being promoted. So the others are
    /// asked again meanwhile, and a refusal that no failover will cure does not wait for it for long.
    async fn retry_failed(&self) -> Option<Login> {
        let started = Instant::now();
        loop {
            sleep(RETRY_PAUSE).await;
            let mut refused = Vec::new();
            for (place, host) in self.address.hosts() {
                let kind = self.error_of(place, host).kind();
                let is_refusal = matches!(
                    kind,
                    ErrorKind::Authentication
                        | ErrorKind::Tls
                        | ErrorKind::Permission
                        | ErrorKind::InvalidAddress
                );
                refused.extend(is_refusal.then_some(place));
            }
            if !refused.is_empty() && started.elapsed() + RETRY_PAUSE >= timeouts::DEFAULT {
                return None;
            }
            let failed =
                |place| locked(&self.errors).contains_key(&place) && !refused.contains(&place);
            if let Some(login) = self.race(failed).await {
                return Some(login);
            }
        }
    }

    fn error_of(&self, place: usize, host: &Config) -> StoreError {
        let (host, limit) = (self.address.shown_as(host), self.address.connect_timeout);
        match locked(&self.errors).get(&place) {
            Some(error) => error.explain(&host),
            None if self.address.hosts().count() > 1 => {
                StoreError::not_sent(format!("{host}: no answer to the login"))
            }
            None => StoreError::not_sent(format!(
                "{host}: no answer within {limit:?}; check the host, the port and any firewall, or \
                 raise connect_timeout"
            )),
        }
    }
}

/// Lists each host's error, with the kind and code of the most specific one.
fn of_all_hosts(errors: &[StoreError]) -> StoreError {
    let text = errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    let Some(error) = errors.iter().max_by_key(|error| error.kind() != ErrorKind::Unreachable)
    else {
        return StoreError::not_sent("the address has no host");
    };
    // A host that is down may accept the login later.
    let unanimous = errors.iter().all(|other| other.failure() == error.failure());
    let failure = if unanimous { error.failure() } else { Failure::NotSent };
    let all = StoreError::new(failure, text).with_kind(error.kind());
    error.code().into_iter().fold(all, StoreError::with_code)
}
