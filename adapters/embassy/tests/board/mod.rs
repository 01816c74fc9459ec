// Stubs for the board functions that the README's examples call. They are compiled, but not run.

async fn start_network(_: embassy_executor::Spawner) -> embassy_net::Stack<'static> {
    unreachable!()
}

fn password() -> &'static str {
    unreachable!()
}

fn random() -> [u8; 16] {
    unreachable!()
}

async fn let_water_through(_: tenure_embassy::Token) {}

fn shut() {}

fn raise_alarm() {}

fn deep_sleep() -> ! {
    unreachable!()
}
