use tenure_core::Token;

use crate::{
    app::App,
    checker::Checker,
    clock::{Clock, Micros},
    election::Participant,
    machine::{Machine, machine},
    notifications::Notifications,
    scenario::{ClientPlan, Kind},
};

/// The most stores, or nodes of a quorum, that a world has.
pub(crate) const MAX_SITES: usize = 5;

/// One process: a machine, its driver's state, its application, its clock.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) plan: ClientPlan,
    pub(crate) clock: Clock,
    pub(crate) machine: Box<dyn Machine>,
    pub(crate) checker: Checker,
    pub(crate) app: App,
    pub(crate) participant: Participant,
    /// The machine's number; another one after each crash.
    pub(crate) instance: u32,
    pub(crate) down: bool,
    /// The process is stopped until then, while its clock goes on.
    pub(crate) paused_until: Micros,
    /// It held the lease when it was stopped.
    pub(crate) paused_holding: bool,
    /// The driver feeds the machine but does not drain it until then.
    pub(crate) undrained_until: Micros,
    /// What the machine last waited for, by its own clock.
    pub(crate) wake_at: Option<Micros>,
    /// Timers of an older number mean nothing any more.
    pub(crate) timer: u64,
    /// Under which token it wrote last, and how often.
    pub(crate) writes: Option<(Token, u64)>,
    /// How often the host has drawn entropy.
    pub(crate) drawn: u64,
    /// It held the lease after its last input; without another one it can only lose it.
    pub(crate) holds: bool,
    /// Messages to each store are dropped until then, and from each.
    pub(crate) cut_to: [Micros; MAX_SITES],
    pub(crate) cut_from: [Micros; MAX_SITES],
    pub(crate) notifications: Notifications,
    /// Stores refuse everything from it until then, and say that they will for ever.
    pub(crate) locked_out_until: Micros,
}

impl Client {
    pub(crate) fn new(plan: ClientPlan, instance: u32, kind: Kind) -> Self {
        Self {
            clock: Clock::new(plan.clock.reading, plan.clock.rates[0]),
            machine: machine(kind, &plan, instance),
            checker: Checker::new(instance, &plan, kind),
            app: App::default(),
            participant: Participant::default(),
            instance,
            down: false,
            paused_until: 0,
            paused_holding: false,
            undrained_until: 0,
            wake_at: None,
            timer: 0,
            writes: None,
            drawn: 0,
            holds: false,
            cut_to: [0; MAX_SITES],
            cut_from: [0; MAX_SITES],
            notifications: Notifications::default(),
            locked_out_until: 0,
            plan,
        }
    }

    /// A new process on the same host: no memory, the same clock.
    pub(crate) fn restart(&mut self, instance: u32, kind: Kind) {
        self.machine = machine(kind, &self.plan, instance);
        self.checker = Checker::new(instance, &self.plan, kind);
        self.app = self.app.restarted();
        self.participant = Participant::default();
        self.instance = instance;
        self.down = false;
        self.paused_holding = false;
        self.undrained_until = 0;
        self.wake_at = None;
        self.timer += 1;
        self.holds = false;
        self.writes = None;
        self.notifications = Notifications::default();
    }
}
