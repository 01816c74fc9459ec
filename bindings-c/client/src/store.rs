//! Connects to a store, initialises it, and closes it.

use std::ffi::{CString, c_char};

use tenure::{Client, Store as _, blocking};

use crate::{
    boundary::{Output, allocate, call, text},
    error::c_string,
    handles::{self, Object},
    status::tenure_client_status,
};

/// A connection to a store. Open one, and share it between all threads and locks.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_store {
    /// Opaque; 0 is no store.
    pub id: u64,
}

pub(crate) struct OpenStore {
    pub(crate) client: Client,
    pub(crate) warnings: CString,
}

impl Object for OpenStore {
    const NAME: &'static str = "store";
}

/// Connects to the store at `url`, which is anything that the `tenure` command accepts: for example
/// "rediss://:password@host", "postgres://user@host/database" or the path of a folder. A server
/// whose settings are unsafe for locks is refused. Broken connections are reopened automatically.
///
/// For tests, "memory://NAME" is one store for each name and process.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_connect(
    url: *const c_char,
    store: *mut tenure_client_store,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (store, url) = unsafe { (Output::handle("store", store)?, text("url", url)?) };
        let client = blocking::connect(url)?;
        let warnings = client.guarantees().findings.iter().map(|finding| format!("{finding}\n"));
        let warnings = c_string(warnings.collect::<String>());
        let open = OpenStore { client, warnings };
        store.write(tenure_client_store { id: handles::insert(open) });
        Ok(())
    })
}

/// Closes the handle. Leases, observers and waits that use the store go on, and the connections are
/// closed after the last of them.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_close(store: tenure_client_store) -> tenure_client_status {
    call(|| handles::remove::<OpenStore>(store.id).map(drop))
}

/// Creates the tables or the container that the store at `url` needs, like `tenure store init`. It
/// keeps whatever exists.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_init_store(url: *const c_char) -> tenure_client_status {
    // SAFETY: the header requires valid pointers.
    call(|| Ok(blocking::init(unsafe { text("url", url) }?)?))
}

/// Writes the SQL that tenure_client_init_store() runs, for a migration tool. `url` may be a scheme
/// alone, such as "postgres". Nothing is sent to the store. Free the text with free().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_schema(
    url: *const c_char,
    sql: *mut *mut c_char,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (sql, url) = unsafe { (Output::handle("sql", sql)?, text("url", url)?) };
        sql.write(allocate(tenure::schema(url)?.as_bytes())?);
        Ok(())
    })
}
