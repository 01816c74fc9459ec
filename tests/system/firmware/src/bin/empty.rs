//! An empty program, as the baseline for the size of `lease`.
#![cfg_attr(target_os = "none", no_std, no_main)]

#[cfg(not(target_os = "none"))]
fn main() {}

#[cfg(target_os = "none")]
mod thumb {
    use core::panic::PanicInfo;

    use cortex_m::asm::wfi;

    #[cortex_m_rt::entry]
    fn main() -> ! {
        loop {
            wfi();
        }
    }

    #[panic_handler]
    fn panic(_: &PanicInfo<'_>) -> ! {
        loop {}
    }
}
