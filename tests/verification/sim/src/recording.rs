//! Records every machine's inputs and outputs in `postcard` format, and replays them.

use serde::{Deserialize, Serialize};
use tenure_core::{
    Election, ElectionInput, ElectionOutput, Input, Instant, Lease, LeaseConfig, Output, Quorum,
    QuorumElection, QuorumElectionInput, QuorumElectionOutput, QuorumInput, QuorumOutput, Token,
};

use crate::{
    machine::{AnyInput, AnyOutput, Machine},
    scenario::{ClientPlan, Kind},
};

/// The version of the format: the file's first byte.
const VERSION: u8 = 1;

/// One machine, from its creation to its crash.
#[derive(Debug, Serialize, Deserialize)]
struct Recording {
    config: LeaseConfig,
    instance: u32,
    /// The token passed to `remember` after a restart.
    remembered_token: Option<Token>,
    steps: Steps,
}

/// A time, an input, and the outputs polled after it. There are none if the driver did not poll.
type Step<I, O> = (Instant, I, Vec<O>);

#[derive(Debug, Serialize, Deserialize)]
enum Steps {
    Lease(Vec<Step<Input, Output>>),
    Quorum3(Vec<Step<QuorumInput, QuorumOutput>>),
    Quorum4(Vec<Step<QuorumInput, QuorumOutput>>),
    Quorum5(Vec<Step<QuorumInput, QuorumOutput>>),
    Election(Vec<Step<ElectionInput, ElectionOutput>>),
    /// The number of nodes, and the steps.
    QuorumElection(usize, Vec<Step<QuorumElectionInput, QuorumElectionOutput>>),
}

/// Records all machines of one run.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    machines: Vec<Recording>,
}

impl Recorder {
    /// Starts the recording of a new machine.
    pub(crate) fn add_machine(&mut self, kind: Kind, plan: &ClientPlan, instance: u32) {
        let steps = match kind {
            _ if plan.elects && kind.is_quorum() => Steps::QuorumElection(kind.sites(), Vec::new()),
            Kind::Quorum3 => Steps::Quorum3(Vec::new()),
            Kind::Quorum4 => Steps::Quorum4(Vec::new()),
            Kind::Quorum5 => Steps::Quorum5(Vec::new()),
            _ if plan.elects => Steps::Election(Vec::new()),
            Kind::Polled | Kind::Hinted | Kind::Queue | Kind::Session | Kind::Blocking => {
                Steps::Lease(Vec::new())
            }
        };
        let config = plan.config;
        self.machines.push(Recording { config, instance, remembered_token: None, steps });
    }

    pub(crate) fn record_token(&mut self, instance: u32, token: Token) {
        if let Some(machine) = self.machine(instance) {
            machine.remembered_token = Some(token);
        }
    }

    /// Starts a new step with this input, unless the machine's type has no such input.
    pub(crate) fn record_input(&mut self, instance: u32, now: Instant, input: AnyInput) {
        let Some(machine) = self.machine(instance) else { return };
        match &mut machine.steps {
            Steps::Lease(steps) => {
                steps.extend(input.input().map(|input| (now, input, Vec::new())));
            }
            Steps::Quorum3(steps) | Steps::Quorum4(steps) | Steps::Quorum5(steps) => {
                steps.extend(input.quorum_input().map(|input| (now, input, Vec::new())));
            }
            Steps::QuorumElection(_, steps) => {
                steps.extend(input.quorum_election_input().map(|input| (now, input, Vec::new())));
            }
            Steps::Election(steps) => {
                steps.extend(input.election_input().map(|input| (now, input, Vec::new())));
            }
        }
    }

    /// Adds an output to the machine's last step.
    pub(crate) fn record_output(&mut self, instance: u32, output: AnyOutput) {
        let Some(machine) = self.machine(instance) else { return };
        match &mut machine.steps {
            Steps::Lease(steps) => {
                if let Some((.., outputs)) = steps.last_mut() {
                    outputs.extend(output.output());
                }
            }
            Steps::Quorum3(steps) | Steps::Quorum4(steps) | Steps::Quorum5(steps) => {
                if let Some((.., outputs)) = steps.last_mut() {
                    outputs.extend(output.quorum_output());
                }
            }
            Steps::QuorumElection(_, steps) => {
                if let Some((.., outputs)) = steps.last_mut() {
                    outputs.extend(output.quorum_election_output());
                }
            }
            Steps::Election(steps) => {
                if let Some((.., outputs)) = steps.last_mut() {
                    outputs.extend(output.election_output());
                }
            }
        }
    }

    /// Serializes the recording.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        postcard::to_vec(&(VERSION, &self.machines))
            .expect("postcard supports every type of a recording")
    }

    fn machine(&mut self, instance: u32) -> Option<&mut Recording> {
        self.machines.iter_mut().rev().find(|machine| machine.instance == instance)
    }
}

/// Replays a recorded trace on new machines, and returns the number of steps.
///
/// # Errors
///
/// The bytes are not a trace, or an output differs from the recorded one.
pub fn replay_trace(bytes: &[u8]) -> Result<usize, String> {
    let (version, machines): (u8, Vec<Recording>) =
        postcard::from_bytes(bytes).map_err(|error| format!("not a trace: {error}"))?;
    if version != VERSION {
        return Err(format!("unsupported trace version {version}, expected {VERSION}"));
    }
    machines.into_iter().map(|machine| machine.replay()).sum()
}

impl Recording {
    fn replay(self) -> Result<usize, String> {
        let Self { config, instance, remembered_token, steps } = self;
        let same = match steps {
            Steps::Lease(steps) => {
                run(Lease::new(config, instance), remembered_token, steps.into_iter().map(common))
            }
            Steps::Election(steps) => run(
                Election::new(config, instance),
                remembered_token,
                steps.into_iter().map(common),
            ),
            Steps::QuorumElection(nodes, steps) => {
                let steps = steps.into_iter().map(common);
                match nodes {
                    3 => run(QuorumElection::<3>::new(config, instance), remembered_token, steps),
                    4 => run(QuorumElection::<4>::new(config, instance), remembered_token, steps),
                    5 => run(QuorumElection::<5>::new(config, instance), remembered_token, steps),
                    _ => return Err(format!("machine {instance} has {nodes} nodes, not 3 to 5")),
                }
            }
            Steps::Quorum3(steps) => run(
                Quorum::<3>::new(config, instance),
                remembered_token,
                steps.into_iter().map(common),
            ),
            Steps::Quorum4(steps) => run(
                Quorum::<4>::new(config, instance),
                remembered_token,
                steps.into_iter().map(common),
            ),
            Steps::Quorum5(steps) => run(
                Quorum::<5>::new(config, instance),
                remembered_token,
                steps.into_iter().map(common),
            ),
        };
        same.map_err(|step| format!("machine {instance} gives a different output at step {step}"))
    }
}

fn common<I: Into<AnyInput>, O: Into<AnyOutput>>(
    (now, input, outputs): Step<I, O>,
) -> (Instant, AnyInput, Vec<AnyOutput>) {
    (now, input.into(), outputs.into_iter().map(Into::into).collect())
}

fn run(
    mut machine: impl Machine,
    remembered_token: Option<Token>,
    steps: impl Iterator<Item = (Instant, AnyInput, Vec<AnyOutput>)>,
) -> Result<usize, usize> {
    if let Some(token) = remembered_token {
        machine.remember(token);
    }
    let mut taken = 0;
    for (now, input, recorded) in steps {
        machine.handle(now, input);
        if recorded.iter().any(|output| machine.poll() != *output) {
            return Err(taken);
        }
        taken += 1;
    }
    Ok(taken)
}
