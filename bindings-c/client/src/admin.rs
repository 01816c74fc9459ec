//! Operators' requests: the status of a lock, lists of locks, and breaking a lock.

use std::ffi::c_char;

use tenure::{
    LockName, Store as _, StoreError, Token,
    admin::BreakOutcome,
    blocking::{Pending, admin},
};

use crate::{
    boundary::{Output, bytes, call},
    error::Error,
    handles,
    report::tenure_client_report,
    status::tenure_client_status,
    store::{OpenStore, tenure_client_store},
};

/// Reads the holders of the lock `name`, like `tenure status`. The report has exactly one lock. This is
/// for monitoring: it may be out of date when it arrives, so never base a write on it.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_get_status(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    report: *mut tenure_client_report,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (report, name) =
            unsafe { (Output::handle("report", report)?, bytes("name", name, name_length)?) };
        let store = handles::get::<OpenStore>(store.id)?;
        let status = admin::status(&store.client, &LockName::new(name)?)?;
        report.write(tenure_client_report::new(&[status], None));
        Ok(())
    })
}

/// Reads one page of the held locks whose names start with `prefix`, like `tenure list`. Pass a NULL
/// `cursor` for the first page, and then each report's until that is NULL. A page can be empty
/// although more follow, and a lock can appear twice.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_list(
    store: tenure_client_store,
    prefix: *const c_char,
    prefix_length: usize,
    cursor: *const c_char,
    cursor_length: usize,
    report: *mut tenure_client_report,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (report, prefix, position) = unsafe {
            (
                Output::handle("report", report)?,
                bytes("prefix", prefix, prefix_length)?,
                bytes("cursor", cursor, cursor_length)?,
            )
        };
        let store = handles::get::<OpenStore>(store.id)?;
        let admin = store.client.admin().ok_or_else(|| {
            StoreError::unsupported("this store cannot list its locks: ask for each name's status")
        })?;
        let position = (!cursor.is_null()).then_some(position);
        let page = Pending::new(admin.list(prefix, position)).wait()?;
        report.write(tenure_client_report::new(&page.locks, page.next.as_deref()));
        Ok(())
    })
}

/// Frees the grant of the lock `name` that has this token, like `tenure break`, and writes 1 to `freed`,
/// or 0 if there is no such grant. Take the token from the status of the same name: a permit is the
/// lock of its slot.
///
/// The holder relies on its lease until its next renewal fails, so it can overlap with its successor.
/// Fences still reject its writes. A key that no lock client wrote is never deleted.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_break_lock(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    token: u64,
    freed: *mut u32,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (freed, name) =
            unsafe { (Output::new("freed", freed)?, bytes("name", name, name_length)?) };
        let store = handles::get::<OpenStore>(store.id)?;
        let token = Token::new(token).ok_or_else(Error::invalid_token)?;
        let outcome = admin::break_lock(&store.client, &LockName::new(name)?, token)?;
        freed.write(matches!(outcome, BreakOutcome::Freed { .. }).into());
        Ok(())
    })
}
