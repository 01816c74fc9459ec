//! Measures the code size of the core and the Redis dialect. This program keeps a lease and fences
//! a resource, with `black_box` in place of all I/O.
#![cfg_attr(target_os = "none", no_std, no_main)]

#[cfg(not(target_os = "none"))]
fn main() {}

#[cfg(target_os = "none")]
mod thumb {
    use core::{hint::black_box, panic::PanicInfo};

    use cortex_m as _;
    use static_cell::StaticCell;
    use tenure_core::{Fence, Input, Instant, Lease, LeaseConfig, Output, Wait};
    use tenure_dialects::redis::{Answer, Layout, Step, resp, start};

    /// A static, so that its size is counted in the program's.
    static LEASE: StaticCell<Lease> = StaticCell::new();

    #[cortex_m_rt::entry]
    fn main() -> ! {
        let lease = LEASE.init(Lease::new(LeaseConfig::default(), 1));
        let mut fence = Fence::new();
        let mut buffer = [0; 256];
        let mut input = Input::Acquire { entropy: black_box([7; 16]), wait: Wait::Forever };
        loop {
            lease.handle(Instant::from_micros(black_box(0)), input);
            input = Input::Tick;
            while let Output::Request { op, kind, .. } = black_box(lease.poll()) {
                let (mut conversation, mut step) = start(Layout::Standalone, b"valve", kind);
                let outcome = loop {
                    match step {
                        Step::Done(outcome) => break outcome,
                        Step::Send(command) => {
                            black_box(resp::encode_part(command.args(), black_box(0), &mut buffer));
                        }
                    }
                    let answer = resp::decode(black_box(&buffer)).ok().flatten();
                    step =
                        conversation.next(answer.map_or(Answer::Other, |(value, _)| value.into()));
                };
                input = match outcome {
                    Ok(reply) => Input::Reply { op, reply, as_of: None },
                    Err(trouble) => Input::Failed { op, failure: trouble.failure() },
                };
            }
            if let Some(held) = lease.held(Instant::from_micros(black_box(0))) {
                black_box(fence.install(held.token).is_ok() && fence.admit(held.token).is_ok());
            }
            if black_box(false) {
                input = Input::Release;
            }
        }
    }

    #[panic_handler]
    fn panic(_: &PanicInfo<'_>) -> ! {
        loop {}
    }
}
