//! The time driver for embassy: SysTick keeps the time, and timer 0 wakes tasks.
//!
//! SysTick alone could do both if it interrupted every millisecond. But pending interrupts are
//! merged, so the clock of a busy processor would run slow, and a lease would end late. This clock
//! loses time only if a whole period of SysTick (1.3 s) is missed.

use core::{cell::RefCell, task::Waker};

use cortex_m::peripheral::{SCB, SYST, syst::SystClkSource};
use cortex_m_rt::exception;
use critical_section::Mutex;
use embassy_time_driver::Driver;
use embassy_time_queue_utils::Queue;

use super::board::Register;

/// Timer 0's interrupt.
pub(super) const ALARM: i16 = 19;

// The registers of timer 0.
const CONFIG: Register = Register(0x4003_0000);
const MODE: Register = Register(0x4003_0004);
const CONTROL: Register = Register(0x4003_000c);
const INTERRUPT_MASK: Register = Register(0x4003_0018);
const INTERRUPT_CLEAR: Register = Register(0x4003_0024);
const INTERVAL: Register = Register(0x4003_0028);

/// The number of cycles in 2 µs. The processor runs at 12.5 MHz.
const CYCLES: u64 = 25;
/// The number of cycles in one period of SysTick, its longest possible.
const ROUND: u32 = 1 << 24;

struct Clock(Mutex<RefCell<State>>);

struct State {
    /// The number of SysTick periods that have passed.
    rounds: u64,
    queue: Queue,
}

embassy_time_driver::time_driver_impl!(static CLOCK: Clock = Clock(Mutex::new(RefCell::new(State {
    rounds: 0,
    queue: Queue::new(),
}))));

pub(super) fn start() {
    // SAFETY: nothing else uses SysTick.
    let mut systick = unsafe { cortex_m::Peripherals::steal() }.SYST;
    systick.set_clock_source(SystClkSource::Core);
    systick.set_reload(ROUND - 1);
    systick.clear_current();
    systick.enable_counter();
    systick.enable_interrupt();
    while SYST::get_current() == 0 {}

    // Configure timer 0 as one 32-bit, one-shot timer, and enable its interrupt.
    CONFIG.write(0);
    MODE.write(1);
    INTERRUPT_MASK.write(1);
}

#[exception]
fn SysTick() {
    critical_section::with(|cs| CLOCK.0.borrow_ref_mut(cs).rounds += 1);
}

/// Handles timer 0's interrupt.
pub(super) fn alarm() {
    INTERRUPT_CLEAR.write(1);
    critical_section::with(|cs| CLOCK.0.borrow_ref_mut(cs).ring());
}

impl Driver for Clock {
    fn now(&self) -> u64 {
        critical_section::with(|cs| self.0.borrow_ref(cs).now())
    }

    fn schedule_wake(&self, at: u64, waker: &Waker) {
        critical_section::with(|cs| {
            let mut state = self.0.borrow_ref_mut(cs);
            if state.queue.schedule_wake(at, waker) {
                state.ring();
            }
        });
    }
}

impl State {
    /// Returns the time since the start, in microseconds.
    fn now(&self) -> u64 {
        // SysTick counts down, and begins a new period after 0.
        let mut cycles = ROUND - SYST::get_current();
        let mut rounds = self.rounds;
        // A pending interrupt means that a period has ended and has not been counted yet.
        if SCB::is_pendst_pending() {
            cycles = (ROUND - SYST::get_current()) % ROUND;
            rounds += 1;
        }
        (rounds * u64::from(ROUND) + u64::from(cycles)) * 2 / CYCLES
    }

    /// Wakes the tasks that are due, and sets the timer for the next one.
    fn ring(&mut self) {
        let now = self.now();
        let left = self.queue.next_expiration(now).saturating_sub(now);
        let cycles = left.saturating_mul(CYCLES).div_ceil(2);
        CONTROL.write(0);
        INTERVAL.write(u32::try_from(cycles).unwrap_or(u32::MAX).max(1));
        CONTROL.write(1);
    }
}
