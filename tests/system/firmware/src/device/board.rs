//! What QEMU's lm3s6965evb needs to be told; the real board wants its clocks and pins set up besides.

use cortex_m::{asm::wfi, interrupt::InterruptNumber, peripheral::NVIC};
use cortex_m_rt::{STACK_PAINT_VALUE, exception};
use embassy_executor::{InterruptExecutor, SpawnToken};

use super::{clock, link};

/// An interrupt that no device has.
const TASKS: i16 = 63;

/// Runs in an interrupt, so that the processor sleeps by `WFI`. The executor for threads sleeps by `WFE`,
/// which QEMU goes round and round in, and its clocks and lines hardly get a turn on a busy host.
static EXECUTOR: InterruptExecutor = InterruptExecutor::new();

/// Runs this task, and what it consists of, for ever.
pub(crate) fn run<S: Send>(task: SpawnToken<S>) -> ! {
    clock::start();
    link::start();
    for interrupt in [clock::ALARM, link::RECEIVED] {
        // SAFETY: both have a handler, and no critical section rests on the mask.
        unsafe { NVIC::unmask(Interrupt(interrupt)) };
    }
    EXECUTOR.start(Interrupt(TASKS)).spawn(task);
    loop {
        wfi();
    }
}

#[derive(Clone, Copy)]
struct Interrupt(i16);

// SAFETY: the board has 64, and `TASKS` is the last.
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
        // SAFETY: this is its handler, and it was started before.
        TASKS => unsafe { EXECUTOR.on_interrupt() },
        _ => panic!("nobody asked for interrupt {interrupt}"),
    }
}

/// A register of a device.
#[derive(Clone, Copy)]
pub(super) struct Register(pub(super) usize);

impl Register {
    pub(super) fn read(self) -> u32 {
        // SAFETY: all registers here are those of the board's manual.
        unsafe { (self.0 as *const u32).read_volatile() }
    }

    pub(super) fn write(self, value: u32) {
        // SAFETY: as above; none of them makes a device write to memory.
        unsafe { (self.0 as *mut u32).write_volatile(value) };
    }
}

/// The most bytes of stack that were ever in use.
pub(crate) fn deepest_stack() -> usize {
    unsafe extern "C" {
        static _stack_start: u32;
        static _stack_end: u32;
    }
    let (top, mut lowest) = (&raw const _stack_start, &raw const _stack_end);
    // SAFETY: between the two lies the stack, which was painted before the program began.
    while lowest < top && unsafe { lowest.read_volatile() } == STACK_PAINT_VALUE {
        lowest = lowest.wrapping_add(1);
    }
    top as usize - lowest as usize
}
