//! The Ethernet controller of QEMU's lm3s6965evb, as an embassy-net driver.

use core::task::Context;

use embassy_net::driver::{Capabilities, Driver, HardwareAddress, LinkState, RxToken, TxToken};
use embassy_sync::waitqueue::AtomicWaker;

use super::board::Register;

/// The controller's interrupt.
pub(super) const RECEIVED: i16 = 42;

const ACKNOWLEDGE: Register = Register(0x4004_8000);
const INTERRUPT_MASK: Register = Register(0x4004_8004);
const RECEIVE_CONTROL: Register = Register(0x4004_8008);
const SEND_CONTROL: Register = Register(0x4004_800c);
const DATA: Register = Register(0x4004_8010);
const FRAMES: Register = Register(0x4004_8034);
const SEND: Register = Register(0x4004_8038);
static WAKER: AtomicWaker = AtomicWaker::new();

pub(super) fn start() {
    INTERRUPT_MASK.write(1);
    RECEIVE_CONTROL.write(1);
    SEND_CONTROL.write(7); // Enable, pad, and append the checksum.
}

pub(super) fn received() {
    ACKNOWLEDGE.write(0x7f);
    WAKER.wake();
}

pub(crate) struct Ethernet;

impl Driver for Ethernet {
    type RxToken<'a> = Self;
    type TxToken<'a> = Self;
    fn receive(&mut self, cx: &mut Context<'_>) -> Option<(Self, Self)> {
        WAKER.register(cx.waker());
        (FRAMES.read() > 0).then_some((Self, Self))
    }
    fn transmit(&mut self, _: &mut Context<'_>) -> Option<Self> {
        Some(Self)
    }
    fn link_state(&mut self, _: &mut Context<'_>) -> LinkState {
        LinkState::Up
    }
    fn hardware_address(&self) -> HardwareAddress {
        HardwareAddress::Ethernet([0x52, 0x54, 0, 0x12, 0x34, 0x56])
    }
    fn capabilities(&self) -> Capabilities {
        let mut capabilities = Capabilities::default();
        capabilities.max_transmission_unit = 1514;
        capabilities
    }
}

impl RxToken for Ethernet {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, read: F) -> R {
        let mut words = [DATA.read().to_le_bytes(); 380];
        // The length counts its own 2 bytes and the checksum's 4.
        let length = usize::from(u16::from_le_bytes([words[0][0], words[0][1]]));
        words[1..length.div_ceil(4)].fill_with(|| DATA.read().to_le_bytes());
        read(&mut words.as_flattened_mut()[2..length - 4])
    }
}

impl TxToken for Ethernet {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        // The length leaves out the header's 14 bytes.
        let mut words = [(length as u32 - 14).to_le_bytes(); 380];
        let result = write(&mut words.as_flattened_mut()[2..2 + length]);
        words[..(length + 2).div_ceil(4)]
            .iter()
            .for_each(|&word| DATA.write(u32::from_le_bytes(word)));
        SEND.write(1);
        result
    }
}
