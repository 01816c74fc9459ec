// What the program in the README takes for granted.

struct Uart;

impl embedded_io_async::ErrorType for Uart {
    type Error = core::convert::Infallible;
}

impl embedded_io_async::Read for Uart {
    async fn read(&mut self, _: &mut [u8]) -> Result<usize, Self::Error> {
        unreachable!("compiled, and not run")
    }
}

impl embedded_io_async::Write for Uart {
    async fn write(&mut self, _: &[u8]) -> Result<usize, Self::Error> {
        unreachable!("compiled, and not run")
    }

    async fn flush(&mut self) -> Result<(), Self::Error> {
        unreachable!("compiled, and not run")
    }
}

fn uart() -> Uart {
    Uart
}

fn random() -> [u8; 16] {
    unreachable!("compiled, and not run")
}

async fn let_water_through(_: tenure_embassy::Token) {}

fn shut() {}

fn raise_alarm() {}
