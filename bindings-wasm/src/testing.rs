//! The exploration behind `tenure/testing`, which tests the user's code under every pause.
//!
//! The code runs twice, as two *sides*: the first holder and its *rival*. A *point* is a place in
//! the code at which a side can be paused. The exploration decides which side runs and when the
//! lease expires. JavaScript runs the sides and the user's callbacks.

use alloc::string::String;

use tenure_core::Token;
use tenure_pauses::{Action, Ending, Event, Exploration, Grant, Language, Options, Point, Side};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{
        convert::{FromJs as _, ToJs as _},
        declare::{js_enum, js_struct},
        host,
    },
    vocabulary::Micros,
};

js_enum!(Ending: FromJs { Returned, LeaseLost, Refused, Failed });

js_struct! {
    struct ExplorationOptions: FromJs {
        replay: Option<String>,
        max_schedules: Option<u32>,
        timeout: Option<Micros>,
        blocked_after: Option<Micros>,
        can_ask: bool,
        has_database: bool,
    }
}

js_enum! {
    enum SideEvent: FromJs {
        Granted { name: String, token: Token },
        Released { name: String, token: Token },
        Busy,
        Step { text: String },
        Ended { ending: Ending, text: String },
    }
}

js_enum! {
    enum ExplorationAction: ToJs {
        Setup,
        Start { is_rival: bool },
        Resume { is_rival: bool },
        Expire,
        RevealLoss,
        Wait { time: Micros },
        AskIfBlocked,
        Check,
        Pass { schedules: u32, blocked: u32 },
        Fail { message: String, replay: Option<String> },
    }
}

/// An exploration in the module's memory, which its caller frees.
#[wasm_bindgen]
pub(crate) struct RawExploration(Exploration);

/// Begins an exploration with `ExplorationOptions`.
#[wasm_bindgen]
pub fn new_exploration(options: &JsValue) -> Result<RawExploration, JsValue> {
    let ExplorationOptions { replay, max_schedules, timeout, blocked_after, can_ask, has_database } =
        ExplorationOptions::from_js(options)?;
    let options = Options {
        replay,
        max_schedules,
        timeout,
        blocked_after,
        can_ask,
        points_may_vary: false,
        has_database,
        language: Language::JavaScript,
    };
    Exploration::new(options).map(RawExploration).map_err(|message| host::range_error(&message))
}

#[wasm_bindgen]
impl RawExploration {
    /// Returns the next `ExplorationAction`. `elapsed` is in `Micros`.
    pub fn next_action(&mut self, elapsed: &JsValue) -> Result<JsValue, JsValue> {
        let action = match self.0.next(Micros::from_js(elapsed)?) {
            Action::Setup => ExplorationAction::Setup,
            Action::Start(side) => ExplorationAction::Start { is_rival: side == Side::Rival },
            Action::Resume(side) => ExplorationAction::Resume { is_rival: side == Side::Rival },
            Action::Expire => ExplorationAction::Expire,
            Action::RevealLoss => ExplorationAction::RevealLoss,
            Action::Wait(time) => ExplorationAction::Wait { time },
            Action::AskIfBlocked => ExplorationAction::AskIfBlocked,
            Action::Check => ExplorationAction::Check,
            Action::Pass { schedules, blocked } => ExplorationAction::Pass { schedules, blocked },
            Action::Fail { message, replay } => ExplorationAction::Fail { message, replay },
        };
        Ok(action.to_js())
    }

    /// Reports a point, and returns whether the side may go on at once.
    pub fn reach(&mut self, is_rival: bool, label: &str, is_own: bool) -> bool {
        let point = if is_own { Point::Own(label) } else { Point::User(label) };
        self.0.reach(to_side(is_rival), point)
    }

    /// Reports a `SideEvent`.
    pub fn report(&mut self, is_rival: bool, event: &JsValue) -> Result<(), JsValue> {
        let grant = |name: String, token| Grant { name: name.into_bytes(), token };
        let event = match SideEvent::from_js(event)? {
            SideEvent::Granted { name, token } => Event::Granted(grant(name, token)),
            SideEvent::Released { name, token } => Event::Released(grant(name, token)),
            SideEvent::Busy => Event::Busy,
            SideEvent::Step { text } => Event::Step(text),
            SideEvent::Ended { ending, text } => Event::Ended(ending, text),
        };
        self.0.handle(to_side(is_rival), event);
        Ok(())
    }

    /// Gives the answer to `askIfBlocked`.
    pub fn answered(&mut self, is_blocked: bool) {
        self.0.answered(is_blocked);
    }

    /// Reports that the check has failed.
    pub fn check_failed(&mut self, message: &str) {
        self.0.check_failed(message);
    }
}

const fn to_side(is_rival: bool) -> Side {
    if is_rival { Side::Rival } else { Side::First }
}
