//! The arguments of a fenced call, and their validation.

use std::{sync::Arc, time::Duration};

use tenure::{Access, LockName, Token};
use tenure_support::fenced::{Isolation, Server};

use super::abi::*;
use crate::{
    acquire::tenure_client_member,
    boundary::{array, bytes, timeout},
    error::{Error, Result},
    handles,
    lease_state::Lease,
    status::tenure_client_status::TENURE_CLIENT_UNSUPPORTED,
};

pub(super) struct Request {
    pub(super) form: Form,
    pub(super) settings: Settings,
    /// The handles of the calls whose blocks may enclose this one.
    pub(super) enclosing: Vec<u64>,
}

/// Where the call's tokens come from.
#[derive(Clone)]
pub(super) enum Form {
    Lock { members: Vec<Member>, has_schedule: bool },
    Lease(Arc<Lease>),
    Token(LockName, Token),
}

#[derive(Clone)]
pub(super) struct Member {
    pub(super) name: LockName,
    pub(super) access: Access,
}

#[derive(Clone, Copy)]
pub(super) struct Settings {
    pub(super) server: Server,
    pub(super) placeholders: Placeholders,
    pub(super) isolation: Option<Level>,
    /// `None` selects the default.
    pub(super) timeout: Option<Duration>,
    pub(super) idle_timeout: Option<Duration>,
    /// The host's number for the database.
    pub(super) database: Option<u64>,
}

/// How the host's client spells a placeholder.
#[derive(Clone, Copy)]
pub(super) enum Placeholders {
    Dollars,
    QuestionMarks,
    Names,
}

/// An isolation level, and its number in the ABI.
#[derive(Clone, Copy)]
pub(super) struct Level {
    pub(super) isolation: Isolation,
    pub(super) number: u32,
}

impl Request {
    /// Copies and checks the host's request.
    ///
    /// # Safety
    ///
    /// `request` and its pointers are each NULL, misaligned, or valid during the call.
    pub(super) unsafe fn read(request: *const tenure_client_fenced_request) -> Result<Self> {
        // SAFETY: guaranteed by the caller.
        let request = unsafe { array("request", request, 1) }?[0];
        if request.reserved.iter().any(|word| *word != 0) {
            return Err(Error::argument(
                "the native library lacks an option of this fenced transaction: upgrade it",
            ));
        }

        // SAFETY: guaranteed by the caller.
        let (members, enclosing) = unsafe {
            (
                read_members(array("members", request.members, request.member_count)?)?,
                array("enclosing", request.enclosing, request.enclosing_count)?,
            )
        };
        Ok(Self {
            settings: settings(&request)?,
            form: form(&request, members)?,
            enclosing: enclosing.iter().map(|call| call.id).collect(),
        })
    }
}

/// # Safety
///
/// The name of each member is NULL, or valid during the call.
unsafe fn read_members(members: &[tenure_client_member]) -> Result<Vec<Member>> {
    let read = |member: &tenure_client_member| {
        // SAFETY: guaranteed by the caller.
        let name = unsafe { bytes("name", member.name, member.name_length) }?;
        Ok(Member { name: LockName::new(name)?, access: member.access()? })
    };
    members.iter().map(read).collect()
}

fn form(request: &tenure_client_fenced_request, members: Vec<Member>) -> Result<Form> {
    match (request.form, &members[..]) {
        (TENURE_CLIENT_FENCED_ON_LOCK, [_, ..]) => {
            Ok(Form::Lock { members, has_schedule: request.has_schedule != 0 })
        }
        (TENURE_CLIENT_FENCED_ON_LEASE, []) => Ok(Form::Lease(handles::get(request.lease.id)?)),
        (TENURE_CLIENT_FENCED_ON_TOKEN, [member]) => {
            let token = Token::new(request.token).ok_or_else(Error::invalid_token)?;
            Ok(Form::Token(member.name.clone(), token))
        }
        _ => Err(Error::argument("`form` is unknown, or does not fit `member_count`")),
    }
}

fn settings(request: &tenure_client_fenced_request) -> Result<Settings> {
    let server = match request.server {
        TENURE_CLIENT_FENCED_POSTGRES => Server::Postgres,
        TENURE_CLIENT_FENCED_MYSQL => Server::Mysql,
        TENURE_CLIENT_FENCED_SQLITE => Server::Sqlite,
        _ => return Err(Error::argument("`server` is unknown")),
    };
    let placeholders = match request.placeholders {
        TENURE_CLIENT_FENCED_DOLLARS => Placeholders::Dollars,
        TENURE_CLIENT_FENCED_QUESTION_MARKS => Placeholders::QuestionMarks,
        TENURE_CLIENT_FENCED_NAMES => Placeholders::Names,
        _ => return Err(Error::argument("`placeholders` is unknown")),
    };

    let has_idle_timeout = request.idle_timeout_ms != 0;
    if has_idle_timeout && server != Server::Postgres {
        return Err(Error::new(TENURE_CLIENT_UNSUPPORTED, "an idle timeout needs PostgreSQL"));
    }

    let mut own_timeout = None;
    if request.has_timeout != 0 {
        own_timeout = Some(timeout(request.timeout_ms)?.unwrap_or(Duration::MAX));
    }

    Ok(Settings {
        server,
        placeholders,
        isolation: level(request.isolation)?,
        timeout: own_timeout,
        idle_timeout: has_idle_timeout.then(|| Duration::from_millis(request.idle_timeout_ms)),
        database: Some(request.database).filter(|number| *number != 0),
    })
}

fn level(number: u32) -> Result<Option<Level>> {
    let isolation = match number {
        0 => return Ok(None),
        TENURE_CLIENT_FENCED_READ_UNCOMMITTED => Isolation::ReadUncommitted,
        TENURE_CLIENT_FENCED_READ_COMMITTED => Isolation::ReadCommitted,
        TENURE_CLIENT_FENCED_REPEATABLE_READ => Isolation::RepeatableRead,
        TENURE_CLIENT_FENCED_SERIALIZABLE => Isolation::Serializable,
        _ => return Err(Error::argument("`isolation` is unknown")),
    };
    Ok(Some(Level { isolation, number }))
}
