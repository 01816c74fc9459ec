//! `RawMachine`, the one class through which JavaScript drives any state machine: a lease, a quorum
//! or an election.

use alloc::{boxed::Box, string::ToString as _};
use core::{task::Poll, time::Duration};

use tenure_core::{
    DetachError, Detached, Drift, Event, Held, Instant, Lease, LeaseConfig, LeaseConfigBuilder,
    TimeLimit, Token,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{
        convert::{Converted, FromJs as _, ToJs as _},
        declare::js_enum,
        host,
    },
    vocabulary::Config,
    waiting,
};

/// The methods that all state machines share.
pub(crate) trait Driven {
    fn handle(&mut self, now: Instant, input: &JsValue, reply_first: bool) -> Converted<()>;
    fn poll(&mut self) -> JsValue;
    fn held(&self, now: Instant) -> Option<Held>;
    fn remember(&mut self, token: Token);
    fn release_found_gone(&self) -> bool;

    /// Only a `Lease` reserves, and so polls often.
    fn poll_soon(&mut self) {}

    /// A quorum outlasts the restart of a node, so it renews as planned.
    fn renew_soon(&mut self) {}

    /// Only a `Lease` can be detached. JavaScript refuses the others first.
    fn detach(&mut self, _now: Instant) -> Poll<Result<Detached, DetachError>> {
        Poll::Ready(Err(DetachError::NotHeld))
    }
}

/// Implements [`Driven`] by the inherent methods of the same names.
macro_rules! driven {
    ($($Machine:ty $({ $($method:item)* })?),*) => {$(
        impl $crate::machine::Driven for $Machine {
            fn handle(
                &mut self,
                now: tenure_core::Instant,
                input: &wasm_bindgen::JsValue,
                reply_first: bool,
            ) -> $crate::js::convert::Converted<()> {
                let input = $crate::js::convert::FromJs::from_js(input)?;
                if reply_first {
                    self.handle_reply_first(now, input);
                } else {
                    self.handle(now, input);
                }
                Ok(())
            }

            fn poll(&mut self) -> wasm_bindgen::JsValue {
                $crate::js::convert::ToJs::to_js(&self.poll())
            }

            fn held(&self, now: tenure_core::Instant) -> Option<tenure_core::Held> {
                self.held(now)
            }

            fn remember(&mut self, token: tenure_core::Token) {
                self.remember(token);
            }

            fn release_found_gone(&self) -> bool {
                self.release_found_gone()
            }

            $($($method)*)?
        }
    )*};
}
pub(crate) use driven;

driven!(Lease {
    fn poll_soon(&mut self) {
        self.poll_soon();
    }

    fn renew_soon(&mut self) {
        self.renew_soon();
    }

    fn detach(&mut self, now: Instant) -> Poll<Result<Detached, DetachError>> {
        self.detach(now)
    }
});

/// A state machine in the module's memory. `js/wasm/machine.ts` wraps it and manages its lifetime.
#[wasm_bindgen]
pub(crate) struct RawMachine {
    machine: Box<dyn Driven>,
    config: LeaseConfig,
    limit: Option<TimeLimit>,
}

impl RawMachine {
    pub(crate) fn new<M: Driven + 'static>(
        new: impl FnOnce(LeaseConfig, u32) -> M,
        config: &JsValue,
        instance: &JsValue,
    ) -> Converted<Self> {
        let config = read_config(config)?;
        Ok(Self { machine: Box::new(new(config, u32::from_js(instance)?)), config, limit: None })
    }
}

#[wasm_bindgen]
impl RawMachine {
    pub fn handle(&mut self, now: f64, input: &JsValue, reply_first: bool) -> Result<(), JsValue> {
        self.machine.handle(instant(now), input, reply_first)
    }

    pub fn poll(&mut self) -> JsValue {
        self.machine.poll()
    }

    pub fn held(&self, now: f64) -> JsValue {
        self.machine.held(instant(now)).to_js()
    }

    pub fn remember(&mut self, token: &JsValue) -> Result<(), JsValue> {
        Token::from_js(token).map(|token| self.machine.remember(token))
    }

    pub fn release_found_gone(&self) -> bool {
        self.machine.release_found_gone()
    }

    pub fn poll_soon(&mut self) {
        self.machine.poll_soon();
    }

    pub fn renew_soon(&mut self) {
        self.machine.renew_soon();
    }

    /// Returns a `DetachStep`.
    pub fn detach(&mut self, now: f64) -> JsValue {
        let step = match self.machine.detach(instant(now)) {
            Poll::Pending => DetachStep::Pending,
            Poll::Ready(Ok(grant)) => DetachStep::Detached { grant },
            Poll::Ready(Err(DetachError::AtRisk)) => DetachStep::AtRisk,
            Poll::Ready(Err(_)) => DetachStep::NotHeld,
        };
        step.to_js()
    }

    /// Returns the TTL.
    pub fn term(&self) -> JsValue {
        self.config.ttl().to_js()
    }

    /// Returns the grace period.
    pub fn grace(&self) -> JsValue {
        self.config.grace().to_js()
    }

    /// Returns a `PassedOn`, for a release while others of the process wait.
    pub fn pass_on(&self, now: f64, streak: &JsValue) -> Result<JsValue, JsValue> {
        waiting::pass_on(streak, instant(now), &self.config)
    }

    /// Starts a time limit of `micros` with the lease's grace period. If the caller chose that and
    /// it does not fit, it is shortened like the default.
    pub fn start_limit(&mut self, now: f64, micros: f64, has_own_grace: bool) {
        let limit = Duration::from_micros((micros as u64).max(1));
        let grace = Some(self.config.grace()).filter(|grace| has_own_grace && *grace < limit);
        let mut limit = TimeLimit::new(limit, grace, &self.config)
            .unwrap_or_else(|_| unreachable!("the grace period is shorter than the limit"));
        limit.start(instant(now));
        self.limit = Some(limit);
    }

    /// Returns the next `LimitStep`.
    pub fn poll_limit(&mut self, now: f64) -> JsValue {
        let step = match self.limit.as_mut().and_then(|limit| limit.poll(instant(now))) {
            None => LimitStep::Wait { until: self.limit.and_then(|limit| limit.due()) },
            Some(Event::Stopping { .. }) => LimitStep::Warn,
            Some(_) => LimitStep::End,
        };
        step.to_js()
    }
}

js_enum! {
    /// The result of an attempt to detach a lease.
    enum DetachStep: ToJs { Pending, Detached { grant: Detached }, AtRisk, NotHeld }
}

js_enum! {
    /// What the time limit of a lease asks of its driver.
    enum LimitStep: ToJs { Wait { until: Option<Instant> }, Warn, End }
}

#[wasm_bindgen]
pub fn new_lease(config: &JsValue, instance: &JsValue) -> Result<RawMachine, JsValue> {
    RawMachine::new(Lease::new, config, instance)
}

/// Returns `config` with exactly the properties that a `Config` has.
#[wasm_bindgen]
pub fn known_settings(config: &JsValue) -> Result<JsValue, JsValue> {
    Ok(Config::from_js(config)?.to_js())
}

/// Converts a time from JavaScript. The cast saturates, so `Infinity` is an instant that never
/// comes.
const fn instant(micros: f64) -> Instant {
    Instant::from_micros(micros as u64)
}

#[inline(never)]
pub(crate) fn read_config(config: &JsValue) -> Converted<LeaseConfig> {
    fn set<T>(
        builder: &mut LeaseConfigBuilder,
        setter: impl FnOnce(LeaseConfigBuilder, T) -> LeaseConfigBuilder,
        value: Option<T>,
    ) {
        if let Some(value) = value {
            *builder = setter(*builder, value);
        }
    }

    let config = Config::from_js(config)?;
    let (floor, ceiling) = LeaseConfig::default().poll_pause();
    let mut builder = LeaseConfig::builder()
        .poll_pause(config.poll_floor.unwrap_or(floor), config.poll_ceiling.unwrap_or(ceiling));
    set(&mut builder, LeaseConfigBuilder::ttl, config.term);
    set(&mut builder, LeaseConfigBuilder::grace, config.grace);
    set(&mut builder, LeaseConfigBuilder::drift, config.drift.map(Drift::from_ppm));
    set(&mut builder, LeaseConfigBuilder::quantum, config.quantum);
    set(&mut builder, LeaseConfigBuilder::margin, config.margin);
    set(&mut builder, LeaseConfigBuilder::attempt_timeout, config.attempt_timeout);
    set(&mut builder, LeaseConfigBuilder::waiting, config.waiting);
    set(&mut builder, LeaseConfigBuilder::assurance, config.assurance);
    set(&mut builder, LeaseConfigBuilder::retry_refusals, config.retry_refusals);
    builder.build().map_err(|error| host::range_error(&error.to_string()))
}
