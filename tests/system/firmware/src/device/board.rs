//! Interrupts, registers and the executor on QEMU's lm3s6965evb.
//!
//! A real board would also need its clocks and pins set up.

use cortex_m::{asm::wfi, interrupt::InterruptNumber, peripheral::NVIC};
use cortex_m_rt::{STACK_PAINT_VALUE, exception};
use embassy_executor::{InterruptExecutor, SpawnToken};

use super::{clock, link};

/// The interrupt that runs the executor. No peripheral uses it.
const TASKS: i16 = 63;

/// The executor runs in an interrupt, so that the processor can sleep with `WFI`. The thread-mode
/// executor sleeps with `WFE`, on which QEMU spins. On a busy host, that starves QEMU's timers and
/// serial ports.
static EXECUTOR: InterruptExecutor = InterruptExecutor::new();

/// Starts the clock and the link to the server, then runs `task` forever.
pub(crate) fn run<S: Send>(task: SpawnToken<S>) -> ! {
    clock::start();
    link::start();
    for interrupt in [clock::ALARM, link::RECEIVED] {
        // SAFETY: both interrupts have a handler, and no critical section relies on their mask.
        unsafe { NVIC::unmask(Interrupt(interrupt)) };
    }
    EXECUTOR.start(Interrupt(TASKS)).spawn(task);
    loop {
        wfi();
    }
}

#[derive(Clone, Copy)]
struct Interrupt(i16);

// SAFETY: the board has 64 interrupts, and the highest number used, `TASKS`, is the last of them.
unsafe impl InterruptNumber for Interrupt {
    fn number(self) -> u16 {
        self.0.cast_unsigned()
    }
}

#[exception]
unsafe fn DefaultHandler(interrupt: i16) {
    match interrupt {
        clock::ALARM => clock::alarm(),
        link::RECEIVED => link::received(),
        // SAFETY: this is the handler of the executor's interrupt, and the executor has started.
        TASKS => unsafe { EXECUTOR.on_interrupt() },
        _ => panic!("nobody asked for interrupt {interrupt}"),
    }
}

/// The address of a memory-mapped peripheral register.
#[derive(Clone, Copy)]
pub(super) struct Register(pub(super) usize);

impl Register {
    pub(super) fn read(self) -> u32 {
        // SAFETY: every `Register` in this program has an address from the board's manual.
        unsafe { (self.0 as *const u32).read_volatile() }
    }

    pub(super) fn write(self, value: u32) {
        // SAFETY: the address is valid, as in `read`. None of these registers starts a DMA write.
        unsafe { (self.0 as *mut u32).write_volatile(value) };
    }
}

/// Returns the peak stack use so far, in bytes.
pub(crate) fn deepest_stack() -> usize {
    unsafe extern "C" {
        static _stack_start: u32;
        static _stack_end: u32;
    }
    let (top, mut lowest) = (&raw const _stack_start, &raw const _stack_end);
    // SAFETY: the stack lies between these two symbols. It was filled with `STACK_PAINT_VALUE` at
    // reset, so the first other value marks its deepest use.
    while lowest < top && unsafe { lowest.read_volatile() } == STACK_PAINT_VALUE {
        lowest = lowest.wrapping_add(1);
    }
    top as usize - lowest as usize
}
