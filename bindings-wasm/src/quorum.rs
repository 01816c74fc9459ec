//! The `Quorum` state machine, and its inputs and outputs as JavaScript sees them.

use tenure_core::{
    Event, Failure, Instant, NodeReply, NodeRequest, Nonce, OpId, Quorum, QuorumInput,
    QuorumOutput, Token, Wait,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{convert::Entropy, declare::js_enum},
    machine::{RawMachine, driven},
    vocabulary::Micros,
};

driven!(Quorum<3>, Quorum<5>);

/// Creates a `Quorum`. `nodes` is 3 or 5.
#[wasm_bindgen]
pub fn new_quorum(nodes: u8, config: &JsValue, instance: &JsValue) -> Result<RawMachine, JsValue> {
    match nodes {
        3 => RawMachine::new(Quorum::<3>::new, config, instance),
        _ => RawMachine::new(Quorum::<5>::new, config, instance),
    }
}

js_enum! {
    /// A request for one node of a `Quorum`.
    NodeRequest: FromJs, ToJs {
        Lock { nonce: Nonce, term: Micros, guess: Token },
        Raise { nonce: Nonce, token: Token },
        Renew { nonce: Nonce, term: Micros },
        Release { nonce: Nonce },
    }
}

js_enum! {
    /// The reply of one node of a `Quorum`.
    NodeReply: FromJs, ToJs {
        Locked { nonce: Nonce, term: Micros, accepted: bool, counter: Option<Token> },
        Busy { retry_after: Option<Micros>, counter: Option<Token> },
        Raised,
        Higher { counter: Token },
        Renewed { term: Micros },
        Gone,
        Released,
    }
}

js_enum! {
    /// An input to a `Quorum`. See `Input`.
    QuorumInput: FromJs {
        Acquire { entropy: Entropy, wait: Wait },
        Release,
        Cancel,
        Reply { op: OpId, reply: NodeReply },
        Failed { op: OpId, failure: Failure },
        Hint,
        Tick,
    }
}

js_enum! {
    /// An output of a `Quorum`. See `Output`.
    QuorumOutput: ToJs {
        Event { generation: u32, event: Event },
        Request { node: u8, op: OpId, request = kind: NodeRequest, respond_by: Instant },
        Wait { until = 0: Option<Instant> },
    }
}
