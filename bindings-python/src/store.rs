//! A connection to a store.

use pyo3::{prelude::*, pybacked::PyBackedBytes, types::PyInt};
use tenure::{
    Access, Client, ErrorKind, Grant, LockName, LockStatus, ReadToken, Request, Role, Store as _,
    Token,
    admin::{self, BreakOutcome},
};

use crate::{
    convert::{unix_seconds, variant_name},
    election::Election,
    error::{Error, Result},
    lock::{Lock, Target},
    operation::Operation,
    settings::{Period, Settings},
};

#[pyfunction]
pub(crate) fn connect(address: String) -> Operation {
    Operation::new(async move { Ok(Store(tenure::connect(address).await?)) })
}

#[pyfunction]
pub(crate) fn init(address: String) -> Operation {
    Operation::new(async move { Ok(tenure::init(address).await.map(|()| None::<()>)?) })
}

#[pyfunction]
pub(crate) fn schema(address: &str) -> Result<String> {
    Ok(tenure::schema(address)?)
}

#[pyfunction]
pub(crate) fn slot_name(name: &[u8], slot: u32) -> Vec<u8> {
    [name, Role::Slot(slot).to_string().as_bytes()].concat()
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Store(pub(crate) Client);

#[pymethods]
impl Store {
    #[getter]
    fn scope(&self) -> Option<&str> {
        self.0.scope()
    }

    /// Starts closing at once, and continues even if the operation is cancelled.
    fn close(&self) -> Operation {
        let closing = self.0.close();
        Operation::new(async move {
            closing.await;
            Ok(None::<()>)
        })
    }

    /// Returns the names of the five guarantee levels, and the self-check's findings.
    fn guarantees(&self) -> ((String, String, String, String, String), Vec<String>) {
        let given = self.0.guarantees();
        let levels = (
            variant_name(given.fencing),
            variant_name(given.tenancy),
            variant_name(given.failover),
            variant_name(given.fairness),
            variant_name(given.sharing),
        );
        (levels, given.findings.iter().map(ToString::to_string).collect())
    }

    fn lock(&self, name: &[u8], settings: &Settings, period: Option<&Period>) -> Result<Lock> {
        self.exclusive([name], settings, period)
    }

    /// Returns the locks for reading and for writing.
    fn rwlock(&self, name: &[u8], settings: &Settings) -> Result<(Lock, Lock)> {
        let lock = settings.build(&self.0, name)?;
        Ok((request([(lock.clone(), Access::Shared)])?, request([(lock, Access::Writer)])?))
    }

    fn semaphore(
        &self,
        name: &[u8],
        limit: &Bound<'_, PyInt>,
        slots_only: bool,
        settings: &Settings,
    ) -> Result<Lock> {
        let out_of_range = |_| {
            let text = format!("limit must be from 1 to {}, not {limit}", Access::MAX_LIMIT);
            Error::new(ErrorKind::InvalidArgument, text)
        };
        let lock = settings.build(&self.0, name)?;
        let limit = limit.extract().map_err(out_of_range)?;
        request([(lock, Access::Permit { limit, slots_only })])
    }

    fn multi_lock(
        &self,
        names: Vec<PyBackedBytes>,
        settings: &Settings,
        period: Option<&Period>,
    ) -> Result<Lock> {
        self.exclusive(names.iter().map(|name| &**name), settings, period)
    }

    fn election(&self, name: &[u8], settings: &Settings) -> Result<Election> {
        Ok(Election(tenure::Election::new(settings.build(&self.0, name)?)?, self.0.clone()))
    }

    /// Installs or admits a token. `read` says that it is a reader's.
    fn fence(
        &self,
        name: &[u8],
        token: &Bound<'_, PyInt>,
        read: bool,
        install: bool,
    ) -> Result<Operation> {
        let store = self.0.clone();
        let name = LockName::new(name)?;
        let token = to_token(token)?;
        Ok(Operation::new(async move {
            let text = "this store has no fences: check the token at the resource";
            let fences = store.fences().ok_or_else(|| Error::new(ErrorKind::Unsupported, text))?;
            let name = name.as_bytes();
            match (read, install) {
                (false, true) => fences.install(name, token),
                (false, false) => fences.admit(name, token),
                (true, true) => fences.install_read(name, ReadToken::from_grant(token)),
                (true, false) => fences.admit_read(name, ReadToken::from_grant(token)),
            }
            .await?;
            Ok(None::<()>)
        }))
    }

    fn status(&self, name: &[u8]) -> Result<Operation> {
        let store = self.0.clone();
        let name = LockName::new(name)?;
        Ok(Operation::new(async move { Ok(raw_status(admin::status(&store, &name).await?)) }))
    }

    fn last_attempt(&self, name: &[u8]) -> Result<Operation> {
        let store = self.0.clone();
        let name = LockName::new(name)?;
        Ok(Operation::new(
            async move { Ok(admin::last_attempt(&store, &name).await?.map(raw_attempt)) },
        ))
    }

    fn list_page(&self, prefix: &[u8], cursor: Option<&[u8]>) -> Operation {
        let store = self.0.clone();
        let prefix = prefix.to_vec();
        let cursor = cursor.map(<[u8]>::to_vec);
        Operation::new(async move {
            let text = "this store cannot list its locks: ask for the status of each name";
            let admin = store.admin().ok_or_else(|| Error::new(ErrorKind::Unsupported, text))?;
            let page = admin.list(&prefix, cursor.as_deref()).await?;
            Ok((page.locks.into_iter().map(raw_status).collect::<Vec<_>>(), page.next))
        })
    }

    fn break_lock(&self, name: &[u8], token: &Bound<'_, PyInt>) -> Result<Operation> {
        let store = self.0.clone();
        let name = LockName::new(name)?;
        let token = to_token(token)?;
        Ok(Operation::new(async move {
            let outcome = admin::break_lock(&store, &name, token).await?;
            Ok(matches!(outcome, BreakOutcome::Freed { .. }))
        }))
    }
}

impl Store {
    fn exclusive<'a>(
        &self,
        names: impl IntoIterator<Item = &'a [u8]>,
        settings: &Settings,
        period: Option<&Period>,
    ) -> Result<Lock> {
        let member = |name| Ok((settings.build(&self.0, name)?, Access::Exclusive));
        let request = Request::new(names.into_iter().map(member).collect::<Result<Vec<_>>>()?)?;
        let Some(period) = period else { return Ok(Lock::new(Target::Locks(request))) };
        let mut lock = Lock::new(Target::Locks(request.period(period.period)?));
        lock.records_success = period.retry;
        Ok(lock)
    }
}

fn request(locks: impl IntoIterator<Item = (tenure::Lock, Access)>) -> Result<Lock> {
    Ok(Lock::new(Target::Locks(Request::new(locks)?)))
}

pub(crate) fn to_token(number: &Bound<'_, PyInt>) -> Result<Token> {
    number.extract().ok().and_then(Token::new).ok_or_else(|| {
        let text = format!("a token must be from 1 to {}, not {number}", Token::MAX);
        Error::new(ErrorKind::InvalidArgument, text)
    })
}

/// A holder's host, process ID, label and start time.
type RawHolderInfo = (String, Option<u32>, Option<String>, f64);
/// A grant's token, remaining seconds, holder and holder's details.
type RawGrant = (Option<u64>, Option<f64>, Option<String>, Option<RawHolderInfo>);

/// Returns a lock's name, whether it is shared, its grants, any warnings and its waiting writer.
fn raw_status(status: LockStatus) -> (Vec<u8>, bool, Vec<RawGrant>, Vec<String>, Option<RawGrant>) {
    let grants = status.grants.into_iter().map(raw_grant).collect();
    let writer = status.waiting_writer.map(raw_grant);
    (status.name.as_bytes().to_vec(), status.shared, grants, status.warnings, writer)
}

/// An attempt's state, token, host, process ID, label, start and end.
type RawAttempt = (&'static str, u64, String, u32, Option<String>, f64, Option<f64>);

fn raw_attempt(
    admin::JobAttempt { token, holder, ended, state, .. }: admin::JobAttempt,
) -> RawAttempt {
    let started = unix_seconds(holder.since);
    let ended = ended.map(unix_seconds);
    (state.as_str(), token.get(), holder.host, holder.pid, holder.label, started, ended)
}

fn raw_grant(Grant { token, remaining, holder, info, .. }: Grant) -> RawGrant {
    let info = info.map(|info| {
        (info.host, (!info.detached).then_some(info.pid), info.label, unix_seconds(info.since))
    });
    (token.map(Token::get), remaining.map(|left| left.as_secs_f64()), holder, info)
}
