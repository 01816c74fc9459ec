//! Finds the host of an address that accepts a login. A host is *silent* if it has neither accepted
//! nor failed.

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
    // Stop just before the caller's timeout, whose error could not name the silent hosts.
    let deadline = Instant::now() + connecting::just_within(address.total_timeout());
    let search =
        Search { address, tls: address.tls.connector(), deadline, errors: Mutex::default() };

    // Try all hosts, and meanwhile keep retrying those that have failed.
    let all = Box::pin(search.race(|_| true));
    let again = Box::pin(search.retry_failed());
    if let Some(login) = select(all, again).await.factor_first().0 {
        return Ok(login);
    }

    // If a host was of the wrong kind, such as a standby, pause so that retries do not spin.
    if locked(&search.errors).values().any(|error| matches!(error, LoginError::WrongKind { .. })) {
        let _ = timeout_at(deadline, sleep(RETRY_PAUSE)).await;
    }
    let errors: Vec<_> =
        address.hosts().map(|(index, host)| search.error_of(index, host)).collect();
    Err(of_all_hosts(&errors))
}

/// The state of one search for a host.
struct Search<'a> {
    address: &'a Address,
    tls: MakeRustlsConnect,
    deadline: Instant,
    /// The latest error of each host that is not silent, by its index.
    errors: Mutex<BTreeMap<usize, LoginError>>,
}

impl Search<'_> {
    /// Races the hosts whose index `includes` accepts, and returns the first login.
    async fn race(&self, includes: impl Fn(usize) -> bool) -> Option<Login> {
        let mut attempts = Vec::new();
        for (index, host) in self.address.hosts() {
            if includes(index) {
                attempts.push(self.attempt(index, host));
            }
        }
        race_connect(attempts, CONNECT_STAGGER).await.ok()
    }

    /// Logs in to one host. Records its error, unless it timed out.
    async fn attempt(&self, index: usize, host: &Config) -> Result<Login, ()> {
        let deadline = self.deadline.min(Instant::now() + self.address.connect_timeout);
        match timeout_at(deadline, log_in(host, &self.tls)).await {
            Ok(Ok(login)) => {
                self.address.answered(index);
                Ok(login)
            }
            Ok(Err(error)) => {
                locked(&self.errors).insert(index, error);
                Err(())
            }
            Err(_timed_out) => Err(()),
        }
    }

    /// Keeps retrying the hosts that have failed, because a silent host may be a dead primary whose
    /// standby is being promoted. The silent host may also just be slow, so a refusal that no
    /// failover will cure ends the search only after a short wait.
    async fn retry_failed(&self) -> Option<Login> {
        let started = Instant::now();
        loop {
            sleep(RETRY_PAUSE).await;
            let mut refused = Vec::new();
            for (index, host) in self.address.hosts() {
                let kind = self.error_of(index, host).kind();
                let is_refusal = matches!(
                    kind,
                    ErrorKind::Authentication
                        | ErrorKind::Tls
                        | ErrorKind::Permission
                        | ErrorKind::InvalidAddress
                );
                if is_refusal {
                    refused.push(index);
                }
            }
            if !refused.is_empty() && started.elapsed() + RETRY_PAUSE >= timeouts::DEFAULT {
                return None;
            }
            let failed =
                |index| locked(&self.errors).contains_key(&index) && !refused.contains(&index);
            if let Some(login) = self.race(failed).await {
                return Some(login);
            }
        }
    }

    /// Returns a host's latest error, or a timeout if the host is silent.
    fn error_of(&self, index: usize, host: &Config) -> StoreError {
        let host = self.address.shown_as(host);
        let limit = self.address.connect_timeout;
        match locked(&self.errors).get(&index) {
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
    // If the hosts failed in different ways, report a failure that can be retried: a host that is
    // down may accept the login later.
    let unanimous = errors.iter().all(|other| other.failure() == error.failure());
    let failure = if unanimous { error.failure() } else { Failure::NotSent };
    let all = StoreError::new(failure, text).with_kind(error.kind());
    match error.code() {
        Some(code) => all.with_code(code),
        None => all,
    }
}
