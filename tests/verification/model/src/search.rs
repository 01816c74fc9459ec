//! Depth-first and breadth-first search of a model's states.

use std::{
    collections::{HashMap, HashSet, VecDeque, hash_map::Entry},
    fmt,
    hash::{BuildHasher as _, Hash},
    panic::{AssertUnwindSafe, catch_unwind},
};

use crate::{trace::Trace, violation::Violation};

/// A transition system. A value is one of its states.
pub(crate) trait Model: Clone {
    /// A transition.
    type Action: Copy + fmt::Debug;

    /// Appends the enabled actions, in a deterministic order.
    fn actions(&self, into: &mut Vec<Self::Action>);

    /// Applies an action and checks the invariants.
    fn apply(&mut self, action: Self::Action, trace: &mut Trace) -> Result<(), Violation>;

    /// Hashes the state. The search treats states with equal fingerprints as the same state.
    fn fingerprint(&self) -> u64;

    /// Returns whether a run may end in this state. If not, having no enabled action is a deadlock.
    fn is_final(&self) -> bool;
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchResult {
    /// The number of distinct states visited.
    pub states: u64,
    /// The length of the longest explored path, in steps.
    pub depth: usize,
    /// Why the search ended.
    pub outcome: Outcome,
}

/// How a search ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// Every reachable state was visited without a violation.
    Exhausted,
    /// The state limit was reached without a violation.
    LimitReached,
    /// An invariant was violated.
    Violated {
        /// The first violation found.
        violation: Violation,
        /// The steps that lead to it, with the machines' outputs.
        trace: Trace,
    },
}

/// Searches depth-first, and checks both safety and liveness. A cycle is reported as an outcome
/// that never resolves (L7), and a deadlock as a lock that is never reclaimed (L1). So an
/// exhaustive search shows that every run ends in a final state.
///
/// Only the states on the current path are kept in full, and the others as fingerprints. Each
/// initial state gets an equal share of `max_states`, plus what the earlier ones left unused.
pub(crate) fn depth_first<W: Model>(initial: Vec<W>, max_states: u64) -> SearchResult {
    let mut search = Search { seen: HashSet::default(), depth: 0 };
    let mut outcome = Outcome::Exhausted;
    let share = max_states / initial.len().max(1) as u64;
    let mut limit = 0;
    for model in initial {
        limit += share;
        match search.explore(model, limit) {
            Outcome::Exhausted => {}
            Outcome::LimitReached => outcome = Outcome::LimitReached,
            violated @ Outcome::Violated { .. } => {
                outcome = violated;
                break;
            }
        }
    }
    SearchResult { states: search.seen.len() as u64, depth: search.depth, outcome }
}

/// Searches breadth-first for the shortest trace that violates safety. Does not check liveness.
pub(crate) fn breadth_first<W: Model>(initial: Vec<W>, max_states: u64) -> SearchResult {
    // Each state's fingerprint maps to the step that first reached it, to rebuild the trace.
    let mut parents: HashMap<u64, Step, Fingerprints> = HashMap::default();
    let mut queue = VecDeque::new();
    let mut actions = Vec::new();
    for (number, model) in initial.iter().enumerate() {
        let fingerprint = model.fingerprint();
        parents.insert(fingerprint, Step { before: None, number });
        queue.push_back((Box::new(model.clone()), fingerprint, 0));
    }

    let mut deepest = 0;
    while let Some((model, before, depth)) = queue.pop_front() {
        deepest = deepest.max(depth);
        actions.clear();
        model.actions(&mut actions);
        for (number, &action) in actions.iter().enumerate() {
            let step_to = Step { before: Some(before), number };
            let mut next = W::clone(&model);
            let result = step(&mut next, action, &mut Trace::disabled());
            let states = parents.len() as u64;

            if let Err(violation) = result {
                let trace = replay_path(&initial, &parents, step_to);
                let outcome = Outcome::Violated { violation, trace };
                return SearchResult { states, depth: depth + 1, outcome };
            }
            if states >= max_states {
                return SearchResult { states, depth, outcome: Outcome::LimitReached };
            }

            let fingerprint = next.fingerprint();
            if let Entry::Vacant(unseen) = parents.entry(fingerprint) {
                queue.push_back((Box::new(next), fingerprint, depth + 1));
                unseen.insert(step_to);
            }
        }
    }
    SearchResult { states: parents.len() as u64, depth: deepest, outcome: Outcome::Exhausted }
}

/// Hashes a state or a part of one to 64 bits. Among 10^8 states, the probability of any collision
/// is about 3 in 10,000.
pub(crate) fn fingerprint(part: impl Hash) -> u64 {
    foldhash::quality::FixedState::with_seed(0).hash_one(part)
}

type Fingerprints = foldhash::fast::FixedState;

/// The state of a depth-first search, shared by all initial states.
struct Search {
    seen: HashSet<u64, Fingerprints>,
    depth: usize,
}

impl Search {
    /// Explores the states that are reachable from `initial`, until `limit` have been seen in all.
    fn explore<W: Model>(&mut self, initial: W, limit: u64) -> Outcome {
        let mut path = Path { frames: Vec::new(), fingerprints: HashSet::default() };
        // `spare` keeps emptied vectors for reuse. `arrived` is the state that the last step
        // reached.
        let mut spare: Vec<Vec<W::Action>> = Vec::new();
        let mut arrived = Some(initial.clone());
        let violation = loop {
            if let Some(model) = arrived.take() {
                let fingerprint = model.fingerprint();
                if path.fingerprints.contains(&fingerprint) {
                    let message = "the run has a cycle".to_owned();
                    break Violation::new("L7", message);
                }
                if self.seen.insert(fingerprint) {
                    let states = self.seen.len() as u64;
                    if states.is_multiple_of(10_000_000) {
                        eprintln!("{states:>12} …");
                    }
                    if states >= limit {
                        return Outcome::LimitReached;
                    }
                    let mut actions = spare.pop().unwrap_or_default();
                    model.actions(&mut actions);
                    if actions.is_empty() && !model.is_final() {
                        let message = "deadlock: no action is enabled".to_owned();
                        break Violation::new("L1", message);
                    }
                    // Vary the first action, so that a bounded search does not favour one kind of
                    // run.
                    if !actions.is_empty() {
                        let first = fingerprint % actions.len() as u64;
                        actions.rotate_left(first as usize);
                    }
                    path.fingerprints.insert(fingerprint);
                    path.frames.push(Frame { model, actions, taken: 0, fingerprint });
                    self.depth = self.depth.max(path.frames.len());
                }
            }
            let Some(frame) = path.frames.last_mut() else { return Outcome::Exhausted };
            let Some(&action) = frame.actions.get(frame.taken) else {
                path.fingerprints.remove(&frame.fingerprint);
                if let Some(mut frame) = path.frames.pop() {
                    frame.actions.clear();
                    spare.push(frame.actions);
                }
                continue;
            };
            frame.taken += 1;
            let mut next = frame.model.clone();
            if let Err(violation) = step(&mut next, action, &mut Trace::disabled()) {
                break violation;
            }
            arrived = Some(next);
        };
        Outcome::Violated { violation, trace: replay(initial, path.taken()) }
    }
}

/// The path from the initial state to the current one.
struct Path<W: Model> {
    frames: Vec<Frame<W>>,
    fingerprints: HashSet<u64, Fingerprints>,
}

impl<W: Model> Path<W> {
    fn taken(&self) -> impl Iterator<Item = W::Action> {
        self.frames.iter().filter_map(|frame| {
            let last = frame.taken.checked_sub(1)?;
            frame.actions.get(last).copied()
        })
    }
}

struct Frame<W: Model> {
    model: W,
    actions: Vec<W::Action>,
    taken: usize,
    fingerprint: u64,
}

/// How a state was first reached. `number` indexes the actions of the state with the fingerprint
/// `before`, or the initial states if that is `None`.
#[derive(Clone, Copy)]
struct Step {
    before: Option<u64>,
    number: usize,
}

/// Applies an action. A panic becomes a violation, so that it is reported with a trace.
fn step<W: Model>(model: &mut W, action: W::Action, trace: &mut Trace) -> Result<(), Violation> {
    catch_unwind(AssertUnwindSafe(|| model.apply(action, trace)))
        .unwrap_or_else(|_| Err(Violation::new("panic", "see the message above".into())))
}

/// Replays `actions` with tracing enabled.
fn replay<W: Model>(mut model: W, actions: impl IntoIterator<Item = W::Action>) -> Trace {
    let mut trace = Trace::enabled();
    for (number, action) in actions.into_iter().enumerate() {
        trace.log(|| format!("{:>3}. {action:?}", number + 1));
        if let Err(violation) = step(&mut model, action, &mut trace) {
            trace.log(|| format!("     {violation}"));
        }
    }
    trace
}

/// Follows `parents` from `last` back to an initial state, and replays that path.
fn replay_path<W: Model>(
    initial: &[W],
    parents: &HashMap<u64, Step, Fingerprints>,
    last: Step,
) -> Trace {
    let mut steps = vec![last.number];
    let mut at = last;
    while let Some(before) = at.before.and_then(|before| parents.get(&before)) {
        steps.push(before.number);
        at = *before;
    }
    let Some(mut model) = steps.pop().and_then(|number| initial.get(number)).cloned() else {
        return Trace::disabled();
    };
    let first = model.clone();
    let mut taken = Vec::new();
    for number in steps.into_iter().rev() {
        let mut actions = Vec::new();
        model.actions(&mut actions);
        let Some(&action) = actions.get(number) else { break };
        taken.push(action);
        // The last step fails. `replay` records that violation.
        let _ = step(&mut model, action, &mut Trace::disabled());
    }
    replay(first, taken)
}
