use core::fmt;

use postcard::{take_from_bytes, to_slice};
use tenure_core::{Instant, Lease, LeaseConfig, PeriodCheck, Quorum, TimeLimit};

use crate::{Kind, Machine, Rule};

/// The version of the format: the first byte of a file.
pub const VERSION: u8 = 1;

/// More than the longest output takes.
const LONGEST_OUTPUT: usize = 128;

/// Gives the trace's inputs to a new machine, and compares what it says with what was recorded.
///
/// Every output's bytes, as the machine says them now, are handed to `said`.
///
/// # Errors
///
/// A [`Difference`]. `said` has then heard the output that differs.
pub fn replay(trace: &[u8], said: impl FnMut(&[u8])) -> Result<Replayed, Difference> {
    match trace {
        [VERSION, PeriodCheck::KIND, rest @ ..] => run_rule::<PeriodCheck>(rest, said),
        [VERSION, TimeLimit::KIND, rest @ ..] => run_rule::<TimeLimit>(rest, said),
        _ => replay_by::<Lease, Quorum<3>, Quorum<5>>(trace, said),
    }
}

/// The same with other machines in the place of those of the core: a binding's, for one. It reads
/// no trace of a [`Rule`].
///
/// # Errors
///
/// As [`replay`].
pub fn replay_by<L: Machine, Q3: Machine, Q5: Machine>(
    trace: &[u8],
    said: impl FnMut(&[u8]),
) -> Result<Replayed, Difference> {
    if let Some(&version) = trace.first().filter(|version| **version != VERSION) {
        return Err(Difference::Version(version));
    }
    let ((_, kind, config, instance), steps) =
        take_from_bytes::<Header>(trace).map_err(unreadable)?;
    match Kind::of(kind).ok_or(Difference::Unreadable)? {
        Kind::Lease => run::<L>(config, instance, steps, said),
        Kind::Quorum3 => run::<Q3>(config, instance, steps, said),
        Kind::Quorum5 => run::<Q5>(config, instance, steps, said),
    }
}

/// A trace that replayed as it was recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replayed {
    /// How many inputs it gave.
    pub inputs: u32,
    /// How many outputs came.
    pub outputs: u32,
}

/// How a replay went wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Difference {
    /// The file is of another version.
    Version(u8),
    /// The file is cut, damaged, of a machine that is not known, or has something behind its end.
    Unreadable,
    /// The machine says something else than was recorded, at this input (from 0).
    At(u32),
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Version(version) => {
                write!(f, "a trace of version {version}, where {VERSION} is known")
            }
            Self::Unreadable => f.write_str("not a trace, or a damaged one"),
            Self::At(step) => write!(f, "another output than was recorded, at input {step}"),
        }
    }
}

impl core::error::Error for Difference {}

type Header = (u8, u8, LeaseConfig, u32);

fn run<M: Machine>(
    config: LeaseConfig,
    instance: u32,
    steps: &[u8],
    mut said: impl FnMut(&[u8]),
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
            let mut buffer = [0; LONGEST_OUTPUT];
            let bytes = to_slice(&machine.poll(), &mut buffer).map_err(unreadable)?;
            said(bytes);
            rest = rest.strip_prefix(&*bytes).ok_or(Difference::At(step))?;
            outputs = outputs.saturating_add(1);
        }
    }
    if !rest.is_empty() {
        return Err(Difference::Unreadable);
    }
    Ok(Replayed { inputs, outputs })
}

fn run_rule<R: Rule>(trace: &[u8], mut said: impl FnMut(&[u8])) -> Result<Replayed, Difference> {
    let ((arguments, inputs), mut rest) =
        take_from_bytes::<(R::Arguments, u32)>(trace).map_err(unreadable)?;
    let mut rule = R::create(arguments).ok_or(Difference::Unreadable)?;
    for step in 0..inputs {
        let (call, recorded) = take_from_bytes(rest).map_err(unreadable)?;
        let mut buffer = [0; LONGEST_OUTPUT];
        let bytes = to_slice(&rule.call(call), &mut buffer).map_err(unreadable)?;
        said(bytes);
        rest = recorded.strip_prefix(&*bytes).ok_or(Difference::At(step))?;
    }
    rest.is_empty().then_some(Replayed { inputs, outputs: inputs }).ok_or(Difference::Unreadable)
}

const fn unreadable(_: postcard::Error) -> Difference {
    Difference::Unreadable
}
