//! The state machines of elections, and their inputs and outputs as JavaScript sees them.
//!
//! To *proclaim* is to publish the leader's value, and to *look* is to read it. `Proclaimed` and
//! `Seen` are the replies to those two requests.

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Input, Instant, Leader as Leading, OpId, Output,
    QuorumElection, QuorumElectionInput, QuorumElectionOutput, QuorumInput, QuorumOutput,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::declare::js_enum,
    machine::{RawMachine, driven},
    vocabulary::Micros,
};

driven!(Election {
    fn renew_soon(&mut self) {
        self.renew_soon();
    }
});
#[cfg(feature = "redlock_election")]
driven!(QuorumElection<3>, QuorumElection<5>);

#[wasm_bindgen]
pub fn new_election(config: &JsValue, instance: &JsValue) -> Result<RawMachine, JsValue> {
    RawMachine::new(Election::new, config, instance)
}

/// Creates an election on a quorum. `nodes` is 3 or 5.
#[cfg(feature = "redlock_election")]
#[wasm_bindgen]
pub fn new_quorum_election(
    nodes: u8,
    config: &JsValue,
    instance: &JsValue,
) -> Result<RawMachine, JsValue> {
    match nodes {
        3 => RawMachine::new(QuorumElection::<3>::new, config, instance),
        _ => RawMachine::new(QuorumElection::<5>::new, config, instance),
    }
}

js_enum! {
    /// An input to the state machine of an election.
    ElectionInput: FromJs {
        Lease { input = 0: Input },
        Proclaim,
        Observe,
        Proclaimed { op: OpId },
        Seen { op: OpId, leader: Option<Leading>, remaining: Option<Micros> },
    }
}

js_enum! {
    /// An output of the state machine of an election.
    ElectionOutput: ToJs {
        Lease { output = 0: Output },
        Proclaim { op: OpId, leader: Leading, respond_by: Instant },
        Look { op: OpId, respond_by: Instant },
        LeaderChanged { leader = 0: Option<Leading> },
    }
}

#[cfg(feature = "redlock_election")]
js_enum! {
    /// An input to the state machine of an election on a quorum.
    QuorumElectionInput: FromJs {
        Quorum { input = 0: QuorumInput },
        Proclaim,
        Observe,
        Proclaimed { op: OpId },
        Seen { op: OpId, leader: Option<Leading>, remaining: Option<Micros> },
    }
}

#[cfg(feature = "redlock_election")]
js_enum! {
    /// An output of the state machine of an election on a quorum.
    QuorumElectionOutput: ToJs {
        Quorum { output = 0: QuorumOutput },
        Proclaim { op: OpId, leader: Leading, respond_by: Instant },
        Look { op: OpId, respond_by: Instant },
        LeaderChanged { leader = 0: Option<Leading> },
    }
}
