//! The options of an acquire, and their validation.

use std::{ffi::c_char, sync::Arc, time::Duration};

use tenure::{
    Drift, Requirements,
    blocking::{Lock, LockBuilder},
};

use crate::{
    boundary::{array, text},
    canceller::{Canceller, tenure_client_canceller},
    error::{Error, Result},
    guarantees::{FAILOVER, FAIRNESS, FENCING, TENANCY, level},
    handles,
    store::{OpenStore, tenure_client_store},
};

/// The settings of an acquire. Start from all zeros, which selects every default, as does a NULL
/// pointer to this struct.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_options {
    /// The TTL of the lease: a holder that crashes is replaced after about this long. The default is
    /// 30 s.
    pub ttl_ms: u64,
    /// The grace period: how long before the deadline TENURE_CLIENT_STOPPING begins. Allow the time
    /// that your work needs to stop. The default is a tenth of the TTL, between 100 ms and 5 s.
    pub grace_ms: u64,
    /// Ends the lease this long after its grant, with a warning one grace period earlier, even if
    /// the work hangs. By default there is no limit.
    pub at_most_ms: u64,
    /// The timeout of one request. The default is a sixth of the TTL, and at most 5 s.
    pub attempt_timeout_ms: u64,
    /// Lets another thread cancel the wait.
    pub canceller: tenure_client_canceller,
    /// Unless it is NULL, the store records the host name, the process id and this label (which may
    /// be "") for `tenure status`. That takes one more request.
    pub label: *const c_char,
    /// If not 0, acquires a read lock, which readers share and which excludes every other holder.
    pub shared: u32,
    /// If not 0, acquires a permit of a semaphore with at most this many holders, up to 128.
    pub limit: u32,
    /// If not 0, the permit does not exclude a plain lock of the same name. A store without a shared
    /// mode offers semaphores only with this option.
    pub slots_only: u32,
    /// The weakest acceptable tenure_client_fencing. A weaker store gives TENURE_CLIENT_UNSUPPORTED.
    pub require_fencing: u32,
    /// The weakest acceptable tenure_client_tenancy.
    pub require_tenancy: u32,
    /// The weakest acceptable tenure_client_failover.
    pub require_failover: u32,
    /// The weakest acceptable tenure_client_fairness.
    pub require_fairness: u32,
    /// How far the clock rates of this host and the store may differ, in parts per million. The
    /// default is 1000, so the smallest bound is 1.
    pub drift_ppm: u32,
    /// If not 0, the store records nothing about the holder, even with a `label`. By default, up to 64
    /// leases of a process record their holder after their first renewal, on Redis and in
    /// PostgreSQL's lease table.
    pub anonymous: u32,
    /// For later options. Must be zero.
    pub reserved: [u32; 15],
}

/// Returns the size of tenure_client_options in bytes, for a language that does not read this header.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_options_size() -> usize {
    size_of::<tenure_client_options>()
}

/// Options that have been checked, and the store that they are for.
pub(crate) struct Settings<'a> {
    pub(crate) options: tenure_client_options,
    pub(crate) canceller: Arc<Canceller>,
    pub(crate) store: Arc<OpenStore>,
    label: Option<&'a str>,
    required: Requirements,
}

impl Settings<'_> {
    /// Copies and checks the caller's options. NULL selects the defaults.
    ///
    /// # Safety
    ///
    /// `options` and its label are each NULL, misaligned, or valid during the call.
    pub(crate) unsafe fn read(
        store: tenure_client_store,
        options: *const tenure_client_options,
    ) -> Result<Self> {
        let store = handles::get::<OpenStore>(store.id)?;
        // SAFETY: guaranteed by the caller.
        let options = unsafe { array("options", options, (!options.is_null()).into()) }?;
        let options = options.first().copied().unwrap_or_default();
        if options.reserved.iter().any(|word| *word != 0) {
            return Err(Error::argument(
                "`reserved` is not zero: zero the options before setting fields, and use a library \
                 that is at least as new as the header",
            ));
        }
        // SAFETY: guaranteed by the caller.
        let label = (!options.label.is_null()).then(|| unsafe { text("label", options.label) });
        let canceller = options.canceller.get()?;
        let mut required = Requirements::default();
        required.fencing = level("require_fencing", FENCING, options.require_fencing)?;
        required.tenancy = level("require_tenancy", TENANCY, options.require_tenancy)?;
        required.failover = level("require_failover", FAILOVER, options.require_failover)?;
        required.fairness = level("require_fairness", FAIRNESS, options.require_fairness)?;
        Ok(Self { options, canceller, store, label: label.transpose()?, required })
    }

    /// Returns a builder for the lock `name` with these settings.
    pub(crate) fn builder(&self, name: &[u8]) -> LockBuilder {
        let mut builder =
            Lock::builder(self.store.client.clone(), name).require(self.required.clone());
        for (milliseconds, set) in [
            (self.options.ttl_ms, LockBuilder::ttl as fn(_, _) -> _),
            (self.options.grace_ms, LockBuilder::grace),
            (self.options.at_most_ms, LockBuilder::at_most),
            (self.options.attempt_timeout_ms, LockBuilder::attempt_timeout),
        ] {
            if milliseconds != 0 {
                builder = set(builder, Duration::from_millis(milliseconds));
            }
        }
        if self.options.drift_ppm != 0 {
            builder = builder.drift(Drift::from_ppm(self.options.drift_ppm));
        }
        if self.options.anonymous != 0 {
            return builder.anonymous();
        }
        match self.label {
            Some(label) => builder.identify(Some(label).filter(|label| !label.is_empty())),
            None => builder,
        }
    }

    /// Fails if the options select a mode, which `function` would ignore.
    pub(crate) fn ensure_no_mode(&self, function: &str) -> Result {
        let tenure_client_options { shared, limit, slots_only, .. } = self.options;
        if (shared, limit, slots_only) == (0, 0, 0) {
            return Ok(());
        }
        let fields = "`shared`, `limit` and `slots_only`";
        Err(Error::argument(format!("{fields} must be 0 in the options of {function}()")))
    }
}
