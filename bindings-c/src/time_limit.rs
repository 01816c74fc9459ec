//! Time limits: the C functions of the core's `TimeLimit`.

use core::time::Duration;

use tenure_core::{Basis, Event, Instant, LeaseConfig, TimeLimit};

use crate::{
    boundary::{OutParam, call, read},
    input::{kinds, token, unless_never},
    opaque::{Opaque, init, open},
    output::{
        split_basis,
        tenure_basis::{self, *},
        tenure_event,
        tenure_event_kind::{self, *},
        tenure_held, tenure_output,
    },
    tenure_config,
    tenure_result::{self, TENURE_ERROR_NO_SUCH_VALUE, TENURE_NOT_HELD},
};

/// Limits how long a lease is held, however often it is renewed. It warns one grace period before the
/// limit, and ends the lease at the limit. It works beside a lease, a quorum or an election.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_time_limit {
    opaque: [u64; 10],
}

impl Opaque for tenure_time_limit {
    /// The limit, and the generation of the lease that it applies to.
    type Inner = (TimeLimit, u32);

    const MARK: u64 = u64::from_be_bytes(*b"tnrLimit");
}

kinds!(tenure_basis { TENURE_BASIS_TERM, TENURE_BASIS_SESSION });
kinds!(tenure_event_kind {
    TENURE_EVENT_ACQUIRED,
    TENURE_EVENT_AT_RISK,
    TENURE_EVENT_RECOVERED,
    TENURE_EVENT_STOPPING,
    TENURE_EVENT_LOST,
    TENURE_EVENT_RELEASED,
    TENURE_EVENT_DENIED,
    TENURE_EVENT_TOKEN_WENT_BACK,
    TENURE_EVENT_CLOSED,
    TENURE_EVENT_LEADER_CHANGED,
});

/// Initialises a limit of `at_most`, which is not counting yet. `config` is that of the lease. If it
/// has the default `grace`, the warning comes no earlier than half-way to the limit. Returns
/// TENURE_ERROR_NO_SUCH_VALUE unless the limit is longer than the grace period.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_init(
    limit: *mut tenure_time_limit,
    config: *const tenure_config,
    at_most: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let config = unsafe { read(config) }?;
        let grace = unless_never(config.grace).map(Duration::from_micros);
        let at_most = Duration::from_micros(at_most);
        let time_limit = TimeLimit::new(at_most, grace, &LeaseConfig::try_from(config)?)
            .or(Err(TENURE_ERROR_NO_SUCH_VALUE))?;
        // The generation is 0 until the lease's first event.
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(limit, (time_limit, 0)) }
    })
}

/// Pass each event of the lease through this function before your application sees it.
/// TENURE_EVENT_ACQUIRED starts the limit, and no deadline is left later than the limit. An event that
/// would undo or repeat the warning is zeroed: drop it if its `kind` is 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_filter(
    limit: *mut tenure_time_limit,
    now: u64,
    event: *mut tenure_event,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (given, place) = unsafe { (read(event)?, OutParam::at(event)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (limit, generation) = unsafe { open(limit) }?;
        let basis = || join_basis(given.basis, given.until, given.last_ok);
        let event = match tenure_event_kind::read(given.kind)? {
            TENURE_EVENT_ACQUIRED => {
                Event::Acquired { token: token(given.token)?, basis: basis()? }
            }
            TENURE_EVENT_AT_RISK => Event::AtRisk,
            TENURE_EVENT_RECOVERED => Event::Recovered { basis: basis()? },
            TENURE_EVENT_STOPPING => Event::Stopping { until: Instant::from_micros(given.until) },
            TENURE_EVENT_LOST | TENURE_EVENT_RELEASED => {
                limit.cancel();
                return Ok(());
            }
            TENURE_EVENT_DENIED
            | TENURE_EVENT_TOKEN_WENT_BACK
            | TENURE_EVENT_CLOSED
            | TENURE_EVENT_LEADER_CHANGED => return Ok(()),
        };

        *generation = given.generation;
        place.put(match limit.filter(Instant::from_micros(now), event) {
            Some(event) => tenure_event { generation: given.generation, ..event.into() },
            None => tenure_event::default(),
        });
        Ok(())
    })
}

/// Writes TENURE_EVENT_STOPPING once the grace period has begun, and TENURE_EVENT_LOST with
/// TENURE_LOSS_TIME_LIMIT at the limit, each at most once. After that loss, release the lease.
/// Otherwise it writes TENURE_OUTPUT_WAIT, with the instant at which to call it again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_poll(
    limit: *mut tenure_time_limit,
    now: u64,
    output: *mut tenure_output,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (place, (limit, generation)) = unsafe { (OutParam::at(output)?, open(limit)?) };
        place.put(match limit.poll(Instant::from_micros(now)) {
            Some(event) => tenure_output::event(*generation, event),
            None => tenure_output::wait(limit.due()),
        });
        Ok(())
    })
}

/// Call it after tenure_lease_held() has filled `held`. Returns TENURE_NOT_HELD from the limit on, and
/// otherwise shortens the deadline to the limit.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_held(
    limit: *const tenure_time_limit,
    now: u64,
    held: *mut tenure_held,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (given, place) = unsafe { (read(held)?, OutParam::at(held)?) };
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let (limit, _) = unsafe { open(limit.cast_mut()) }?;
        let basis = limit.cap(join_basis(given.basis, given.until, given.last_ok)?);
        if limit.end() <= Instant::from_micros(now) {
            return Err(TENURE_NOT_HELD);
        }
        let (_, until, _) = split_basis(basis);
        place.put(tenure_held { until, ..given });
        Ok(())
    })
}

/// Stops counting, while the holder waits for another lease that its work needs. It does nothing once
/// a warning is due. Do not filter the events of that lease: any loss or release ends the limit.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_pause(
    limit: *mut tenure_time_limit,
    now: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(limit) }.map(|(limit, _)| limit.pause(Instant::from_micros(now))))
}

/// Counts the whole limit from `now`, when the last lease that the work needs is granted. It does
/// nothing once a warning is due.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_start(
    limit: *mut tenure_time_limit,
    now: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(limit) }.map(|(limit, _)| limit.start(Instant::from_micros(now))))
}

/// Ends the limit, so that it reports nothing more. Call it when you pass TENURE_INPUT_RELEASE.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_time_limit_cancel(limit: *mut tenure_time_limit) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(limit) }.map(|(limit, _)| limit.cancel()))
}

/// Builds a basis from its C fields. This is the inverse of [`split_basis`].
fn join_basis(kind: u32, until: u64, last_ok: u64) -> Result<Basis, tenure_result> {
    Ok(match tenure_basis::read(kind)? {
        TENURE_BASIS_TERM => Basis::Term { until: Instant::from_micros(until) },
        TENURE_BASIS_SESSION => Basis::Session { last_ok: Instant::from_micros(last_ok) },
    })
}
