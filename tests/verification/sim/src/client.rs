//! The state of one simulated client.

use tenure_core::Token;

use crate::{
    app::App,
    checker::Checker,
    clock::{Clock, Micros},
    election::Participant,
    machine::{Machine, machine},
    monitor::DeferredMonitor,
    notifications::Notifications,
    scenario::{ClientPlan, Kind},
};

/// The size of the largest simulated quorum.
pub(crate) const MAX_SITES: usize = 5;

/// A simulated process: a machine with its driver, application and clock.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) plan: ClientPlan,
    pub(crate) clock: Clock,
    pub(crate) machine: Box<dyn Machine>,
    pub(crate) checker: Checker,
    pub(crate) monitor: DeferredMonitor,
    pub(crate) app: App,
    pub(crate) participant: Participant,
    /// The machine's instance number, which changes at each restart.
    pub(crate) instance: u32,
    pub(crate) down: bool,
    /// The process is paused until this time. Its clock keeps running.
    pub(crate) paused_until: Micros,
    /// Whether it held the lease when the pause began.
    pub(crate) paused_holding: bool,
    /// Until this time, the driver passes inputs to the machine but does not poll it.
    pub(crate) undrained_until: Micros,
    /// The time in the machine's last `Wait`, on the client's clock.
    pub(crate) wake_at: Option<Micros>,
    /// The ID of the current timer. Older timers are ignored.
    pub(crate) timer: u64,
    /// The token and sequence number of the last write.
    pub(crate) writes: Option<(Token, u64)>,
    /// How often a cloned host has drawn entropy.
    pub(crate) drawn: u64,
    /// Whether it held the lease after its last input. If not, it cannot hold before the next
    /// input.
    pub(crate) holds: bool,
    /// For each site, until when messages to it (`cut_to`) and from it (`cut_from`) are dropped.
    pub(crate) cut_to: [Micros; MAX_SITES],
    pub(crate) cut_from: [Micros; MAX_SITES],
    pub(crate) notifications: Notifications,
    /// Until this time, stores answer all its requests with a permanent refusal.
    pub(crate) locked_out_until: Micros,
}

impl Client {
    pub(crate) fn new(plan: ClientPlan, instance: u32, kind: Kind) -> Self {
        Self {
            clock: Clock::new(plan.clock.reading, plan.clock.rates[0]),
            machine: machine(kind, &plan, instance),
            checker: Checker::new(instance, &plan, kind),
            monitor: DeferredMonitor::for_client(kind, &plan),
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

    /// Starts a new process on the same host. The machine's state is lost, and the clock continues.
    pub(crate) fn restart(&mut self, instance: u32, kind: Kind) {
        self.machine = machine(kind, &self.plan, instance);
        self.checker = Checker::new(instance, &self.plan, kind);
        self.monitor.restart(kind, &self.plan);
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
