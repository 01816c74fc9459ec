//! Tells JavaScript how to acquire a name as a reader, a writer or a semaphore's permit.
//!
//! The core computes a *plan*: which leases to take, and in which order. A *role* is a helper lock
//! or fence that belongs to a name, such as its turnstile or one of its slots.

use alloc::string::ToString as _;

use tenure_core::{Access, Arrival, Hold, Role, Turnstile, Waiting};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{
        convert::{FromJs as _, ToJs as _},
        declare::{js_enum, js_strings, js_struct},
    },
    machine::read_config,
    vocabulary::Micros,
};

/// Returns the `AccessPlan` for an `Access`, or `undefined` if its limit is out of range.
#[wasm_bindgen]
pub fn plan_access(
    access: &JsValue,
    needs_turnstile: bool,
    waiting: &JsValue,
) -> Result<JsValue, JsValue> {
    let plan = Access::from_js(access)?.plan(needs_turnstile, Waiting::from_js(waiting)?);
    let slots = |plan: tenure_core::SlotPlan| SlotPlan {
        limit: plan.limit,
        arrival: plan.arrival,
        arrival_after_local_wait: plan.arrival_after_local_wait(),
        tries_before_waiting: plan.tries_before_waiting,
    };
    Ok(plan.map(|plan| AccessPlan { slots: plan.slots.map(slots), hold: plan.hold }).to_js())
}

/// Returns the `WaiterTiming` of a `WaiterEntry`, or `undefined` if that keeps the caller's `Config`.
#[wasm_bindgen]
pub fn waiter_timing(config: &JsValue, entry: &JsValue) -> Result<JsValue, JsValue> {
    let entry = WaiterEntry::from_js(entry)?;
    // Invalid settings are ignored here, because the caller's own request reports them. The minimum
    // TTL is zero, because a dialect raises a TTL that is too short.
    let config = read_config(config).ok().and_then(|config| match entry {
        WaiterEntry::Ordering => Some(config.for_waiter(Micros::ZERO)),
        WaiterEntry::PermitQueue => Some(config.for_permit_queue(Micros::ZERO)),
        WaiterEntry::Slot => config.for_slot_wait(Micros::ZERO),
    });
    let timing = config.map(|it| WaiterTiming {
        term: it.ttl(),
        grace: it.grace(),
        attempt_timeout: it.attempt_timeout(),
    });
    Ok(timing.to_js())
}

/// Returns the highest limit of a semaphore, which is the size of a stored list of readers.
#[wasm_bindgen]
pub fn max_limit() -> JsValue {
    Access::MAX_LIMIT.to_js()
}

/// Returns the suffix of a `Role`.
#[wasm_bindgen]
pub fn role_suffix(role: &JsValue) -> Result<JsValue, JsValue> {
    Ok(Role::from_js(role)?.to_string().to_js())
}

js_enum! {
    /// The mode in which a name is acquired.
    Access: FromJs { Exclusive, Shared, Permit { limit: u32, slots_only: bool } }
}

js_struct! {
    /// The leases of an `Access`: first any one slot, and then a hold on the name itself.
    struct AccessPlan: ToJs { slots: Option<SlotPlan>, hold: Option<Hold> }
}

js_enum! {
    /// How the name itself is held.
    Hold: ToJs { Exclusive { turnstile: Option<Turnstile> }, Shared { behind_turnstile: bool } }
}

js_strings! {
    /// When a waiting writer takes the turnstile.
    Turnstile { AtFirstRefusal, WhenReadersHold }
}

js_struct! {
    /// How a caller finds a free slot.
    struct SlotPlan: ToJs {
        limit: u32, arrival: Arrival, arrival_after_local_wait: Arrival, tries_before_waiting: bool
    }
}

js_strings! {
    /// What a caller does at a semaphore before it joins the queue.
    Arrival { WaitBriefly, TryEach, InspectQueue }
}

js_enum! {
    /// A lock or fence that belongs to a name.
    Role: FromJs { Turnstile, Slot { number = 0: u32 }, Queue { limit = 0: u32 }, Done }
}

js_enum! {
    /// What a waiter keeps in the store.
    enum WaiterEntry: FromJs { Ordering, PermitQueue, Slot }
}

js_struct! {
    struct WaiterTiming: ToJs { term: Micros, grace: Micros, attempt_timeout: Micros }
}
