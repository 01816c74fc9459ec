//! Runs each client of the main simulation: its application's actions and its machine's driver.

use tenure_core::{Event, Instant, OpId, RequestKind, Token, Wait};

use super::{SimEvent, World};
use crate::{
    app::{Action, WaitPlan},
    client::Client,
    clock::MILLIS,
    coverage::Covered,
    machine::{AnyInput, AnyOutput, Request},
    random::Random,
    resource::Verdict,
    trace::TraceEvent,
    violation::{Violation, require},
};

/// A machine must reach `Wait` within this many outputs, because its work is bounded (C6).
const MAX_OUTPUTS_PER_DRAIN: u32 = 64;

impl World {
    pub(super) fn on_timer(&mut self, client: usize, timer: u64) -> Result<(), Violation> {
        let Client { clock, wake_at, timer: current, .. } = &self.clients[client];
        let reading = clock.read(self.now);
        match *wake_at {
            Some(wake_at) if timer == *current && reading >= wake_at => {
                if reading >= wake_at + 100 * MILLIS {
                    self.coverage.note(Covered::WokeLate);
                }
                self.input(client, AnyInput::Tick)
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn step(&mut self, client: usize) -> Result<(), Violation> {
        let faults_stopped = self.faults_stopped();
        let Client { plan, app, .. } = &mut self.clients[client];
        let action = app.step(self.now, &plan.app, faults_stopped, &mut self.random);
        let pause = if faults_stopped { plan.app.step.min(500 * MILLIS) } else { plan.app.step };
        let pause = self.random.between(pause / 2, pause);
        self.act(client, action)?;
        if self.clients[client].plan.elects {
            self.election_step(client)?;
        }
        if !self.finishing {
            self.after(pause, SimEvent::Step { client });
        }
        Ok(())
    }

    pub(super) fn act(&mut self, client: usize, action: Action) -> Result<(), Violation> {
        match action {
            Action::Nothing => Ok(()),
            Action::Acquire(plan) => {
                let now = self.clients[client].clock.read(self.now);
                let wait = match plan {
                    WaitPlan::Once => Wait::Once,
                    WaitPlan::For(span) => Wait::Until(Instant::from_micros(now + span)),
                    WaitPlan::Forever => Wait::Forever,
                };
                let entropy = self.entropy(client);
                self.input(client, AnyInput::Acquire { entropy, wait })
            }
            Action::Release => self.input(client, AnyInput::Release),
            Action::Cancel => self.input(client, AnyInput::Cancel),
            Action::Install(token) => {
                let instance = self.clients[client].instance;
                let delay = self.random.between(1, 5 * MILLIS);
                self.after(delay, SimEvent::Install { client, instance, token });
                Ok(())
            }
            Action::Write(token) => {
                let Client { plan, clock, machine, .. } = &self.clients[client];
                let held = machine.held(Instant::from_micros(clock.read(self.now)));
                if held.is_some_and(|held| held.token == token) {
                    let delay = self.random.between(1, plan.app.write_delay);
                    let last = self.clients[client].writes.filter(|(under, _)| *under == token);
                    let number = last.map_or(1, |(_, number)| number + 1);
                    self.clients[client].writes = Some((token, number));
                    self.after(delay, SimEvent::Write { client, token, number });
                }
                Ok(())
            }
        }
    }

    /// Returns the entropy for an `Acquire`. Cloned hosts get identical sequences.
    fn entropy(&mut self, client: usize) -> [u8; 16] {
        let drawn = self.random.bytes();
        if !self.scenario.clones || client > 1 {
            return drawn;
        }
        let number = self.clients[client].drawn;
        self.clients[client].drawn += 1;
        Random::new(number).bytes()
    }

    pub(super) fn write(
        &mut self,
        client: usize,
        token: Token,
        number: u64,
    ) -> Result<(), Violation> {
        let ordered = self.scenario.ordered;
        let written = self.resource.write(token, number, ordered, self.tokens_rise())?;
        let verdict = written.verdict;
        self.trace.note(self.now, TraceEvent::Write { client, token, verdict });
        match verdict {
            Verdict::Applied => {}
            Verdict::Stale => self.coverage.note(Covered::StaleWriteRefused),
            Verdict::OutOfOrder => self.coverage.note(Covered::WriteOutOfOrder),
        }
        if written.overwritten {
            self.coverage.note(Covered::Overwritten);
        }
        if written.by_install_alone {
            self.coverage.note(Covered::RefusedByInstallAlone);
        }
        if !self.holds(client) {
            self.coverage.note(Covered::WroteAfterLoss);
        }
        Ok(())
    }

    pub(super) fn delivered(
        &mut self,
        client: usize,
        instance: u32,
        input: AnyInput,
    ) -> Result<(), Violation> {
        // A restarted process can receive its predecessor's replies, except on a session's
        // connection.
        if instance != self.clients[client].instance && self.scenario.kind.is_session() {
            return Ok(());
        }
        self.coverage.messages += 1;
        if input == AnyInput::Hint {
            self.coverage.note(Covered::Hinted);
            if self.sites[0].owner(self.now).is_some() {
                self.coverage.note(Covered::SpuriousHint);
            }
        }
        self.input(client, input)
    }

    /// Acts as the driver: passes `input` to the machine, checks the result, and drains the machine
    /// unless polling is suspended.
    pub(crate) fn input(&mut self, client: usize, input: AnyInput) -> Result<(), Violation> {
        let Client {
            clock, machine, checker, monitor, undrained_until, holds, paused_holding, ..
        } = &mut self.clients[client];
        let now = clock.read(self.now);
        let instant = Instant::from_micros(now);
        self.trace.note(self.now, TraceEvent::In(client, now, input));
        let before = checker.before(now, &input, &**machine);
        machine.handle(instant, input);
        if let Some(recorder) = &mut self.recorder {
            recorder.record_input(checker.instance(), instant, input);
        }
        let held = checker.after(now, &input, &before, &**machine, &mut self.coverage)?;
        monitor.handled(instant, input, machine.held(instant));
        *holds = held.is_some();
        if std::mem::take(paused_holding) && held.is_none() {
            self.coverage.note(Covered::WokeUpLost);
        }
        if self.now < *undrained_until {
            return Ok(());
        }
        self.drain(client, instant)?;
        if !self.faults_stopped() && self.random.chance(self.scenario.faults.undrained) {
            self.suspend_polling(client);
        }
        Ok(())
    }

    fn drain(&mut self, client: usize, instant: Instant) -> Result<(), Violation> {
        self.clients[client].checker.drain_begins();
        for _ in 0..MAX_OUTPUTS_PER_DRAIN {
            let Client { machine, checker, monitor, .. } = &mut self.clients[client];
            let output = machine.poll();
            monitor.polled(output, machine.held(instant));
            self.trace.note(self.now, TraceEvent::Out(client, output));
            if let Some(recorder) = &mut self.recorder {
                recorder.record_output(checker.instance(), output);
            }
            if let AnyOutput::Event { event: Event::Released { .. }, .. } = output {
                checker.check_release(machine.release_found_gone())?;
            }
            checker.on_output(&output, machine.held(instant), &mut self.coverage)?;
            match output {
                AnyOutput::Event { event, .. } => self.on_event(client, event)?,
                AnyOutput::Request { site, op, request, respond_by } => {
                    self.check_nonce(client, op, request)?;
                    self.send(client, site, op, request, respond_by.saturating_since(instant));
                }
                AnyOutput::Election(output) => {
                    let held = machine.held(instant);
                    self.on_election_output(client, output, held)?;
                }
                AnyOutput::Wait(until) => {
                    let wake_at = until.filter(|at| *at != Instant::NEVER);
                    self.clients[client].wake_at = wake_at.map(Instant::as_micros);
                    self.set_timer(client);
                    self.check_reported_leader(client, instant)?;
                    return self.check_jitter(client);
                }
            }
        }
        require(false, "C6", || "`poll` never returns `Wait`".into())
    }

    /// Checks that no three consecutive pauses occur twice. Clients with identical pauses could
    /// collide forever (L6).
    fn check_jitter(&mut self, client: usize) -> Result<(), Violation> {
        if self.clients[client].plan.elects {
            // An election also wakes for its `Look`, so its `Wait` does not show the pause.
            return Ok(());
        }
        let Some(pauses) = self.clients[client].checker.pauses() else { return Ok(()) };
        require(self.pauses.insert(pauses), "L6", || {
            format!("client {client} repeats an earlier sequence of pauses: {pauses:?}")
        })
    }

    fn on_event(&mut self, client: usize, event: Event) -> Result<(), Violation> {
        require(!self.scenario.faultless || !indicates_fault(event), "L2", || {
            format!("{event:?} in a run without faults")
        })?;
        let went_back = matches!(event, Event::TokenWentBack { .. });
        require(!self.tokens_rise() || !went_back, "S13", || {
            format!("{event:?}, though the store has lost no data")
        })?;
        self.note_event(client, event);
        let faults_stopped = self.faults_stopped();
        let Client { plan, app, .. } = &mut self.clients[client];
        match app.on_event(event, self.now, &plan.app, faults_stopped, &mut self.random) {
            Some(token) => self.acquired(client, token),
            None => Ok(()),
        }
    }

    pub(crate) fn set_timer(&mut self, client: usize) {
        let Client { wake_at, timer, .. } = &mut self.clients[client];
        *timer += 1;
        let timer = *timer;
        let Some(wake_at) = *wake_at else { return };
        let late = match self.scenario.faults.late_wake {
            most if most > 0 && !self.faults_stopped() => self.random.between(0, most),
            _ => 0,
        };
        let at = self.clients[client].clock.when(self.now, wake_at).saturating_add(late);
        self.at(at, SimEvent::Timer { client, timer });
    }

    fn acquired(&mut self, client: usize, token: Token) -> Result<(), Violation> {
        self.check_token(client, token)?;
        self.highest_acquired = self.highest_acquired.max(Some(token));
        let instance = self.clients[client].instance;
        let delay = self.random.between(1, 5 * MILLIS);
        self.after(delay, SimEvent::Install { client, instance, token });
        Ok(())
    }

    /// Checks that the store granted this token (S14) or a majority accepted it (S25), and that it
    /// exceeds all tokens acquired before (S13).
    fn check_token(&self, client: usize, token: Token) -> Result<(), Violation> {
        if self.lost_data {
            return Ok(());
        }
        let Some(nonce) = self.clients[client].checker.nonce() else { return Ok(()) };
        if self.scenario.kind.is_quorum() {
            let nodes = self.tokens.get(&token);
            let accepted =
                nodes.map_or(0, |nodes| nodes.iter().filter(|(_, n)| *n == nonce).count());
            require(accepted >= self.scenario.kind.majority(), "S25", || {
                format!("client {client} has token {token}, but only {accepted} nodes accepted it")
            })?;
        } else {
            let granted = self.grants.get(&nonce);
            require(granted == Some(&token), "S14", || {
                format!("client {client} has token {token}, but the store granted {granted:?}")
            })?;
        }
        let promised = !self.scenario.kind.is_session() && !self.false_renewal;
        if promised && self.clients[client].checker.is_clock_trusted() {
            require(self.highest_acquired < Some(token), "S13", || {
                format!("token {token} after {:?}", self.highest_acquired)
            })?;
        }
        Ok(())
    }

    fn check_nonce(&mut self, client: usize, op: OpId, request: Request) -> Result<(), Violation> {
        let nonce = request.nonce();
        if self.scenario.clones {
            // Clones share nonces on purpose, so skip the ownership checks.
            self.nonces.insert(nonce, (client, op.instance, op.generation));
            return Ok(());
        }
        let user = (client, op.instance, op.generation);
        if request.acquires() || matches!(request, Request::Store(RequestKind::Watch { .. })) {
            let known = *self.nonces.entry(nonce).or_insert(user);
            return require(known == user, "S12", || {
                format!("{user:?} reuses a nonce of {known:?}")
            });
        }
        let known = self.nonces.get(&nonce).map(|&(client, instance, _)| (client, instance));
        require(known == Some((client, op.instance)), "S8", || {
            format!("{request:?} by client {client}, for a nonce of {known:?}")
        })
    }

    pub(super) fn restart(&mut self, client: usize) {
        let instance = self.next_instance;
        self.next_instance += 1;
        self.clients[client].restart(instance, self.scenario.kind);
        if let Some(recorder) = &mut self.recorder {
            recorder.add_machine(self.scenario.kind, &self.clients[client].plan, instance);
        }
        if let Some(token) = self.resource.highest()
            && self.random.coin()
        {
            self.clients[client].machine.remember(token);
            if let Some(recorder) = &mut self.recorder {
                recorder.record_token(instance, token);
            }
        }
    }
}

fn indicates_fault(event: Event) -> bool {
    matches!(
        event,
        Event::AtRisk | Event::Stopping { .. } | Event::Lost { .. } | Event::TokenWentBack { .. }
    )
}
