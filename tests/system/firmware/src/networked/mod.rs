//! What the programs on Ethernet share: the board, the network stack and the server's settings.

#[path = "../device/board.rs"]
pub(crate) mod board;
#[path = "../device/clock.rs"]
mod clock;
mod ethernet;
#[cfg(feature = "defmt")]
mod logger;

use core::{net::SocketAddr, time::Duration};

use cortex_m_semihosting::{nr::GET_CMDLINE, syscall1};
use embassy_net::{
    Config, DhcpConfig, Runner, Stack, StackResources,
    tcp::client::{TcpClient, TcpClientState},
};
use panic_semihosting as _;
use static_cell::StaticCell;
use tenure_core::{LeaseConfig, LeaseConfigBuilder};
use tenure_embassy::Options;

use self::ethernet::{self as link, Ethernet};

/// Creates the network stack, which gets its address by DHCP. Not inlined, to save stack.
#[inline(never)]
pub(crate) fn network() -> (Stack<'static>, Runner<'static, Ethernet>) {
    static RESOURCES: StaticCell<StackResources<2>> = StaticCell::new();
    let config = Config::dhcpv4(DhcpConfig::default());
    embassy_net::new(Ethernet, config, RESOURCES.init_with(StackResources::new), 1)
}

pub(crate) fn client(stack: Stack<'static>) -> TcpClient<'static, 1, 1024, 512> {
    static STATE: StaticCell<TcpClientState<1, 1024, 512>> = StaticCell::new();
    TcpClient::new(stack, STATE.init_with(TcpClientState::new))
}

/// QEMU forwards this address to the host's 127.0.0.1. The port is the semihosting command line.
pub(crate) fn server() -> SocketAddr {
    let mut line = [0_u8; 8];
    let mut block = [line.as_mut_ptr() as usize, line.len()];
    // SAFETY: the host writes only to `block`, and to the buffer that it describes.
    unsafe { syscall1(GET_CMDLINE, block.as_mut_ptr() as usize) };
    let digits = line.into_iter().take_while(u8::is_ascii_digit);
    ([10, 0, 2, 2], digits.fold(0, |port, digit| port * 10 + u16::from(digit - b'0'))).into()
}

pub(crate) fn options() -> Options<'static> {
    Options::new().login("app", "sesame").database(2).prefix("shop:").unwrap()
}

pub(crate) fn config() -> LeaseConfigBuilder {
    LeaseConfig::builder().ttl(Duration::from_secs(15)).grace(Duration::from_secs(4))
}
