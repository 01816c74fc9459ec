//! The results of operators' requests as C structs, and the memory that they point into.

use std::{
    any::Any,
    ffi::c_char,
    ptr,
    time::{Duration, UNIX_EPOCH},
};

use tenure::{Grant, LockStatus, Token};

use crate::{
    boundary::call,
    error::c_string,
    handles::{self, Object},
    status::tenure_client_status,
};

/// One holder of a lock. Its texts come from other processes, and nothing verifies them.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_holder {
    /// The fencing token, or 0 if the store does not know it.
    pub token: u64,
    /// The remaining TTL, or -1 if there is none or the store does not know it.
    pub remaining_ms: i64,
    /// When the lock was acquired, in Unix milliseconds by the holder's clock. It is 0 without `host`.
    pub since_ms: i64,
    /// What the store itself knows about the holder, such as a process or a session, or NULL.
    pub description: *const c_char,
    /// The holder's host name, or NULL if it did not record it: see `label` and `anonymous` in the
    /// options.
    pub host: *const c_char,
    /// The holder's label, or NULL.
    pub label: *const c_char,
    /// The holder's process id. It is 0 without `host`, and for a detached lease.
    pub pid: u32,
}

/// A lock and its holders.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_lock_status {
    /// The lock's name, followed by a NUL.
    pub name: *const c_char,
    /// The number of bytes in `name`, without the NUL.
    pub name_length: usize,
    /// The holders.
    pub holders: *const tenure_client_holder,
    /// Their number, which is 0 if the lock is free.
    pub holder_count: usize,
    /// A writer that waits and holds off new readers, or NULL. A listing need not include it.
    pub waiting_writer: *const tenure_client_holder,
    /// One line for each key that blocks the lock and may be application data, or "".
    pub warnings: *const c_char,
    /// 1 if the holders are readers, otherwise 0.
    pub shared: u32,
}

/// The status of one lock, or a page of a listing. Its pointers are valid until it is closed.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_report {
    /// Opaque; 0 is no report.
    pub id: u64,
    /// The locks.
    pub locks: *const tenure_client_lock_status,
    /// Their number.
    pub count: usize,
    /// Where the next page begins, or NULL if there is none.
    pub cursor: *const c_char,
    /// The number of bytes in `cursor`.
    pub cursor_length: usize,
}

/// Frees everything that the report points to.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_report_close(report: tenure_client_report) -> tenure_client_status {
    call(|| handles::remove::<Memory>(report.id).map(drop))
}

impl tenure_client_report {
    pub(crate) fn new(locks: &[LockStatus], cursor: Option<&[u8]>) -> Self {
        let mut memory = Memory::default();
        let converted = locks.iter().map(|lock| memory.lock(lock)).collect();
        Self {
            locks: memory.keep(converted),
            count: locks.len(),
            cursor: cursor.map_or(ptr::null(), |cursor| memory.bytes(cursor)),
            cursor_length: cursor.map_or(0, <[u8]>::len),
            id: handles::insert(memory),
        }
    }
}

/// The arrays that a report points to.
#[derive(Default)]
struct Memory(Vec<Box<dyn Any>>);

// SAFETY: the arrays hold only numbers and pointers to each other, and never change.
unsafe impl Send for Memory {}
// SAFETY: as above.
unsafe impl Sync for Memory {}

impl Object for Memory {
    const NAME: &'static str = "report";
}

impl Memory {
    fn lock(&mut self, lock: &LockStatus) -> tenure_client_lock_status {
        let holders = lock.grants.iter().map(|grant| self.holder(grant)).collect();
        let writer = lock.waiting_writer.iter().map(|grant| self.holder(grant)).collect();
        let warnings: String = lock.warnings.iter().flat_map(|line| [line, "\n"]).collect();
        tenure_client_lock_status {
            name: self.bytes(lock.name.as_bytes()),
            name_length: lock.name.as_bytes().len(),
            holders: self.keep(holders),
            holder_count: lock.grants.len(),
            waiting_writer: self.keep(writer),
            warnings: self.text(Some(&warnings)),
            shared: lock.shared.into(),
        }
    }

    fn holder(
        &mut self,
        Grant { token, remaining, holder, info, .. }: &Grant,
    ) -> tenure_client_holder {
        let milliseconds = |time: Duration| time.as_millis().try_into().unwrap_or(i64::MAX);
        let info = info.as_ref();
        let since = info.and_then(|info| info.since.duration_since(UNIX_EPOCH).ok());
        tenure_client_holder {
            token: token.map_or(0, Token::get),
            remaining_ms: remaining.map_or(-1, milliseconds),
            since_ms: since.map_or(0, milliseconds),
            description: self.text(holder.as_deref()),
            host: self.text(info.map(|info| &*info.host)),
            label: self.text(info.and_then(|info| info.label.as_deref())),
            pid: info.map_or(0, |info| info.pid),
        }
    }

    fn text(&mut self, text: Option<&str>) -> *const c_char {
        text.map_or(ptr::null(), |text| self.bytes(c_string(text).as_bytes()))
    }

    fn bytes(&mut self, bytes: &[u8]) -> *const c_char {
        self.keep([bytes, &[0]].concat()).cast()
    }

    /// Returns the address of `array`, or NULL if it is empty.
    fn keep<T: Copy + 'static>(&mut self, array: Vec<T>) -> *const T {
        let address = if array.is_empty() { ptr::null() } else { array.as_ptr() };
        self.0.push(Box::new(array));
        address
    }
}
