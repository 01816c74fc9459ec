//! Replays a recorded trace, and compares each output with the recording.

use core::fmt;

use postcard::{take_from_bytes, to_slice};
use tenure_core::{Instant, Lease, LeaseConfig, PeriodCheck, Quorum, TimeLimit};

use crate::{Kind, Machine, Rule};

/// The version of the format. It is the first byte of a file.
pub const VERSION: u8 = 1;

/// An upper bound on the size of an encoded output, in bytes.
const MAX_OUTPUT_SIZE: usize = 128;

/// Gives the trace's inputs to a new machine, and compares its outputs with the recorded ones.
///
/// Calls `on_output` with the encoding of each output that the machine produces.
///
/// # Errors
///
/// Returns the first [`Difference`]. If an output differs, `on_output` has already received it.
pub fn replay(trace: &[u8], on_output: impl FnMut(&[u8])) -> Result<Replayed, Difference> {
    match trace {
        [VERSION, PeriodCheck::KIND, rest @ ..] => run_rule::<PeriodCheck>(rest, on_output),
        [VERSION, TimeLimit::KIND, rest @ ..] => run_rule::<TimeLimit>(rest, on_output),
        _ => replay_by::<Lease, Quorum<3>, Quorum<5>>(trace, on_output),
    }
}

/// Like [`replay`], with other machines than the core's, such as a binding's. It does not accept
/// the traces of a [`Rule`].
///
/// # Errors
///
/// See [`replay`].
pub fn replay_by<L: Machine, Q3: Machine, Q5: Machine>(
    trace: &[u8],
    on_output: impl FnMut(&[u8]),
) -> Result<Replayed, Difference> {
    if let Some(&version) = trace.first()
        && version != VERSION
    {
        return Err(Difference::Version(version));
    }

    let ((_version, kind, config, instance), steps) =
        take_from_bytes::<Header>(trace).map_err(unreadable)?;
    match Kind::of(kind).ok_or(Difference::Unreadable)? {
        Kind::Lease => run::<L>(config, instance, steps, on_output),
        Kind::Quorum3 => run::<Q3>(config, instance, steps, on_output),
        Kind::Quorum5 => run::<Q5>(config, instance, steps, on_output),
    }
}

/// The counts of a trace that replayed exactly as it was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replayed {
    /// The number of inputs.
    pub inputs: u32,
    /// The number of outputs.
    pub outputs: u32,
}

/// Why a replay failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Difference {
    /// The file has this unsupported version.
    Version(u8),
    /// The file is truncated or damaged, is for an unknown machine, or has trailing bytes.
    Unreadable,
    /// An output differs from the recording, after the input with this index.
    At(u32),
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Version(version) => {
                write!(f, "the trace has version {version}, but only {VERSION} is supported")
            }
            Self::Unreadable => f.write_str("not a trace, or a damaged one"),
            Self::At(step) => write!(f, "an output differs from the recording at input {step}"),
        }
    }
}

impl core::error::Error for Difference {}

/// The version, the [`Kind`], and the machine's configuration and instance number.
type Header = (u8, u8, LeaseConfig, u32);

fn run<M: Machine>(
    config: LeaseConfig,
    instance: u32,
    steps: &[u8],
    mut on_output: impl FnMut(&[u8]),
) -> Result<Replayed, Difference> {
    let mut machine = M::new(config, instance);
    let (inputs, mut rest) = take_from_bytes::<u32>(steps).map_err(unreadable)?;
    let mut outputs = 0_u32;
    for step in 0..inputs {
        let ((now, input, count), recorded) =
            take_from_bytes::<(Instant, M::Input, u32)>(rest).map_err(unreadable)?;
        rest = recorded;
        machine.handle(now, input);

        for _ in 0..count {
            let mut buffer = [0; MAX_OUTPUT_SIZE];
            let bytes = to_slice(&machine.poll(), &mut buffer).map_err(unreadable)?;
            on_output(bytes);
            rest = rest.strip_prefix(&*bytes).ok_or(Difference::At(step))?;
            outputs = outputs.saturating_add(1);
        }
    }

    if !rest.is_empty() {
        return Err(Difference::Unreadable);
    }
    Ok(Replayed { inputs, outputs })
}

fn run_rule<R: Rule>(
    trace: &[u8],
    mut on_output: impl FnMut(&[u8]),
) -> Result<Replayed, Difference> {
    let ((arguments, inputs), mut rest) =
        take_from_bytes::<(R::Arguments, u32)>(trace).map_err(unreadable)?;
    let mut rule = R::create(arguments).ok_or(Difference::Unreadable)?;
    for step in 0..inputs {
        let (call, recorded) = take_from_bytes(rest).map_err(unreadable)?;
        let mut buffer = [0; MAX_OUTPUT_SIZE];
        let bytes = to_slice(&rule.call(call), &mut buffer).map_err(unreadable)?;
        on_output(bytes);
        rest = recorded.strip_prefix(&*bytes).ok_or(Difference::At(step))?;
    }

    if !rest.is_empty() {
        return Err(Difference::Unreadable);
    }
    Ok(Replayed { inputs, outputs: inputs })
}

fn unreadable<E>(_: E) -> Difference {
    Difference::Unreadable
}
