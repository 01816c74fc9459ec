//! What an election adds to a lock: the leader's value beside it, and the clients who look at it.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tenure_core::{
    ElectionInput, ElectionOutput, Failure, Held, Instant, Leader, LeaseConfig, Nonce, OpId,
};

use crate::{
    client::Client,
    clock::{MILLIS, Micros, SECONDS},
    coverage::Seen,
    machine::Told,
    scenario::Kind,
    trace::What,
    violation::{Violation, require},
    world::{Happens, World},
};

/// What the store shows beside the lock, and what the judges know of it.
#[derive(Debug, Default)]
pub(crate) struct Board {
    shown: Option<(Leader, u64)>,
    /// Which value each edition stands for.
    values: BTreeMap<(Nonce, u32), u64>,
    /// Who was shown in answer to a look.
    answers: BTreeSet<(OpId, Nonce, u32)>,
    /// Whoever had the lock and gave up some of its term.
    gave_up: BTreeSet<Nonce>,
    /// Who leads with which value, and since when.
    steady: (Option<(Nonce, u64)>, Micros),
    /// Since when there are candidates and no leader.
    vacant: Option<Micros>,
}

/// One client's part in it.
#[derive(Debug, Default)]
pub(crate) struct Voice {
    /// What it would say as the leader. No two clients ever have the same.
    value: u64,
    /// Since when it wants to know who leads.
    observes: Option<Micros>,
    look: Option<OpId>,
    told: Option<Leader>,
    /// Its clock went back, so what it saw may seem fresh for longer, until then.
    unsure_until: Micros,
}

impl Voice {
    /// What it saw would have been forgotten by `forgotten`, and seems fresh for `by` longer.
    pub(crate) fn clock_went_back(&mut self, forgotten: Micros, by: Micros) {
        self.unsure_until = self.unsure_until.max(forgotten) + by;
    }
}

/// A question to the board.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Question {
    client: usize,
    op: OpId,
    /// The value to show; otherwise it is a look.
    shows: Option<(Leader, u64)>,
}

impl World {
    /// What an application does in an election, beside what it does with any lock.
    pub(crate) fn take_part(&mut self, client: usize) -> Result<(), Violation> {
        let often = if self.is_calm() { 20_000 } else { 100_000 };
        let input = if self.clients[client].voice.observes.is_none() {
            self.clients[client].voice.observes = Some(self.now);
            ElectionInput::Observe
        } else if self.random.chance(often) {
            self.clients[client].voice.value = self.random.between(1, u64::MAX - 1);
            ElectionInput::Proclaim
        } else {
            return Ok(());
        };
        self.input(client, Told::Election(input))
    }

    /// What a driver does with what only elections say.
    pub(crate) fn said_by_election(
        &mut self,
        client: usize,
        said: ElectionOutput,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        match said {
            ElectionOutput::Lease(_) => Ok(()),
            ElectionOutput::Proclaim { op, leader, .. } => {
                let holds = (state.ledger.nonce(), held.map(|held| held.token));
                let value = state.voice.value;
                self.ask_board(Question { client, op, shows: Some((leader, value)) });
                require(holds == (Some(leader.nonce), Some(leader.token)), "S28", || {
                    format!("client {client} speaks as {leader:?}, and holds {holds:?}")
                })?;
                let first =
                    *self.board.values.entry((leader.nonce, leader.edition)).or_insert(value);
                require(first == value, "S32", || format!("{leader:?} is said of two values"))
            }
            ElectionOutput::Look { op, .. } => {
                state.voice.look = Some(op);
                self.ask_board(Question { client, op, shows: None });
                Ok(())
            }
            ElectionOutput::LeaderChanged(leader) => {
                let (look, last) = (state.voice.look, state.voice.told);
                state.voice.told = leader;
                self.coverage.note(Seen::LeaderChanged);
                require(leader != last, "C1", || format!("{leader:?} is told twice"))?;
                let answers = &self.board.answers;
                let shown = |leader: Leader| {
                    look.is_some_and(|op| answers.contains(&(op, leader.nonce, leader.edition)))
                };
                require(leader.is_none_or(shown), "S31", || {
                    format!("client {client} names {leader:?}, whom its last look did not show")
                })
            }
        }
    }

    /// Everything is said: what was told is what the machine would answer.
    pub(crate) fn election_sleeps(&self, client: usize, now: Instant) -> Result<(), Violation> {
        let Client { machine, voice, .. } = &self.clients[client];
        let leader = machine.leader(now);
        require(leader == voice.told, "S31", || {
            format!("client {client} was told of {:?}, but names {leader:?}", voice.told)
        })
    }

    fn ask_board(&mut self, question: Question) {
        let Question { client, op, .. } = question;
        if self.struck(self.scenario.faults.not_sent) {
            return self.fail(client, op, Failure::NotSent);
        }
        let cut = self.now < self.clients[client].cut_to[0];
        let copies = if cut { self.cut_off() } else { self.copies() };
        for delay in copies.into_iter().flatten() {
            self.after(delay, Happens::ToBoard(question));
        }
    }

    pub(crate) fn board_is_asked(&mut self, question: Question) {
        let Question { client, op, shows } = question;
        let site = &self.sites[0];
        if self.now < site.stalled_until {
            return self.at(site.stalled_until, Happens::ToBoard(question));
        }
        let owner = self.leading();
        let remaining = site.remaining(self.now).filter(|_| self.tells_remaining());
        let told = if let Some(failure) = self.refusal(client) {
            Told::Failed { op, failure }
        } else if let Some((leader, value)) = shows {
            let later = |(shown, _): (Leader, u64)| {
                shown.nonce == leader.nonce && shown.edition > leader.edition
            };
            if owner == Some(leader.nonce) && !self.board.shown.is_some_and(later) {
                self.board.shown = Some((leader, value));
                Told::Election(ElectionInput::Proclaimed { op })
            } else {
                self.coverage.note(Seen::ValueRefused);
                let failure = Failure::Refused { permanent: false, retry_after: None };
                Told::Failed { op, failure }
            }
        } else {
            let leader = self.visible().map(|(leader, _)| leader);
            if let Some(Leader { nonce, edition, .. }) = leader {
                self.board.answers.insert((op, nonce, edition));
            }
            Told::Election(ElectionInput::Seen { op, leader, remaining })
        };
        self.trace.note(self.now, What::Board(client, told));
        let cut = self.now < self.clients[client].cut_from[0];
        let copies = if cut { self.cut_off() } else { self.copies() };
        for delay in copies.into_iter().flatten() {
            self.after(delay, Happens::ToClient { client, life: op.instance, told });
        }
        if self.struck(self.scenario.faults.misdelivered) {
            let other = self.random.between(0, self.clients.len() as u64 - 1) as usize;
            let life = self.clients[other].life;
            self.after(MILLIS, Happens::ToClient { client: other, life, told });
        }
    }

    /// `nonce` has the lock for less long than it was promised.
    pub(crate) fn gave_up(&mut self, nonce: Nonce) {
        self.board.gave_up.insert(nonce);
    }

    /// Returns the nonce that owns the lock in the store, or on a majority of its nodes.
    fn leading(&self) -> Option<Nonce> {
        let owners = || self.sites.iter().filter_map(|site| site.owner(self.now));
        let votes = |nonce: &Nonce| owners().filter(|owner| owner == nonce).count();
        owners().find(|nonce| votes(nonce) >= self.scenario.kind.majority())
    }

    /// What a look would show now.
    fn visible(&self) -> Option<(Leader, u64)> {
        let owner = self.leading()?;
        self.board.shown.filter(|(leader, _)| leader.nonce == owner)
    }

    fn tells_remaining(&self) -> bool {
        matches!(self.scenario.kind, Kind::Polled | Kind::Hinted)
    }

    /// After every step: nobody names a leader whom somebody may have succeeded (S31), and in calm times
    /// everybody names the one there is, with its last value (L9).
    pub(crate) fn check_election(&mut self) -> Result<(), Violation> {
        let owner = self.leading();
        if self.tells_remaining() && !self.forgot && !self.lied {
            for (number, client) in self.clients.iter().enumerate() {
                let now = Instant::from_micros(client.clock.read(self.now));
                let Some(leader) = client.machine.leader(now) else { continue };
                let excused = client.down || self.now < client.voice.unsure_until;
                let leads =
                    owner == Some(leader.nonce) || self.board.gave_up.contains(&leader.nonce);
                require(excused || leads, "S31", || {
                    format!("client {number} still names {leader:?}, but {owner:?} has the lock")
                })?;
            }
        }
        if !self.is_calm() {
            return Ok(());
        }
        let leads = self
            .clients
            .iter()
            .find(|client| !client.down && client.holds && client.ledger.believes());
        let leads = leads.and_then(|client| Some((client.ledger.nonce()?, client.voice.value)));
        // A quorum's leader whose node lost its data cannot proclaim until it has a majority again.
        let listed = leads.is_some_and(|(nonce, _)| owner == Some(nonce));
        if leads != self.board.steady.0 || !listed {
            self.board.steady = (leads, self.now);
        }
        self.check_succession(leads.is_some())?;
        let (settles, hears) = self.hearing_times();
        let since = self.board.steady.1.max(self.scenario.calm_from + settles);
        // One that was refused for good renews no more, and is forgotten a little early.
        let owned = self.sites.iter().filter(|site| site.owner(self.now) == owner);
        let ends = owned.filter_map(|site| site.remaining(self.now)).min();
        let ends = ends.is_some_and(|left| left.as_micros() < u128::from(2 * hears + SECONDS));
        if !listed || ends || self.now < since + hears {
            return Ok(());
        }
        self.coverage.note(Seen::ObserversConverged);
        let visible = self.visible();
        let shown = visible.map(|(leader, value)| (leader.nonce, value));
        require(shown == leads, "L9", || format!("{leads:?} leads, but {visible:?} is shown"))?;
        let leader = visible.map(|(leader, _)| leader);
        let listens = |client: &&Client| {
            !client.down && client.voice.observes.is_some_and(|from| from <= since)
        };
        let astray = self.clients.iter().filter(listens).find(|client| client.voice.told != leader);
        require(astray.is_none(), "L9", || {
            format!("{leader:?} leads, but {:?} was told of", astray.map(|client| &client.voice))
        })
    }

    /// One term after faults stop, somebody leads again (L1).
    fn check_succession(&mut self, led: bool) -> Result<(), Violation> {
        let mut clients = self.clients.iter().filter(|client| !client.down);
        // Split votes have no such bound (L6).
        let bounded = !self.scenario.kind.is_session() && !self.scenario.kind.is_quorum();
        if led || !bounded || !clients.any(|client| client.app.is_waiting()) {
            self.board.vacant = None;
            return Ok(());
        }
        // What was slow on its way may take the lock until then.
        let slow = if self.scenario.faults.slow > 0 { self.scenario.faults.slow_by } else { 0 };
        let since = *self.board.vacant.get_or_insert(self.now);
        let since = since.max(self.scenario.calm_from + slow);
        let (settles, _) = self.hearing_times();
        let term = Duration::from_micros(self.scenario.longest_term());
        let lapses = self.clients.iter().map(|client| client.plan.deductions.lapse(term)).max();
        let bound = since + lapses.unwrap_or(0) + settles;
        require(self.now < bound, "L1", || format!("nobody has led since {since}"))
    }

    /// How long it takes until nobody waits for a message that was lost in bad times, and until everybody
    /// has heard then what a leader says. By the slowest clock there may be.
    fn hearing_times(&self) -> (Micros, Micros) {
        let longest = |of: fn(&LeaseConfig) -> Duration| {
            let spans = self.clients.iter().map(|client| of(&client.plan.config));
            spans.max().unwrap_or_default().as_micros() as Micros * 6 / 5
        };
        let pause = longest(|config| config.poll_pause().1.min(config.term() / 3));
        let timeout = longest(LeaseConfig::attempt_timeout);
        (timeout + pause + SECONDS, pause + 8 * self.scenario.faults.latency)
    }
}
