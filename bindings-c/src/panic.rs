//! What a panic does without the standard library.

use core::{
    ptr,
    sync::atomic::{AtomicPtr, Ordering},
};

static HOOK: AtomicPtr<()> = AtomicPtr::new(ptr::null_mut());

/// Sets the function that a firmware build calls after a panic, which means a bug in the library or
/// corrupted memory. NULL removes it. The hook should stop the protected work and reset the device,
/// and must not call the library. Without a hook, or if it returns, the failed call spins for ever.
///
/// The hook runs on the stack of the failed call. It gets no message or source location, because
/// those would cost every program several KiB of flash.
///
/// Other builds never call the hook: they return TENURE_ERROR_PANIC, or trap in WebAssembly.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_set_panic_hook(hook: Option<unsafe extern "C" fn()>) {
    HOOK.store(hook.map_or(ptr::null_mut(), |hook| hook as *mut ()), Ordering::Release);
}

// A build that can unwind gets its handler from the program that links it. Reading the
// `PanicInfo`, even only its location, would add 2 to 5 KiB of flash to every program.
#[cfg(all(not(feature = "std"), panic = "abort", not(target_arch = "wasm32")))]
#[panic_handler]
fn call_hook(_: &core::panic::PanicInfo<'_>) -> ! {
    // SAFETY: `HOOK` holds null or a function of this type.
    let hook: Option<unsafe extern "C" fn()> =
        unsafe { core::mem::transmute(HOOK.load(Ordering::Acquire)) };
    if let Some(hook) = hook {
        // SAFETY: the program supplied the function for this call.
        unsafe { hook() };
    }
    loop {
        core::hint::spin_loop();
    }
}

#[cfg(all(not(feature = "std"), panic = "abort", target_arch = "wasm32"))]
#[panic_handler]
fn trap(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
