//! The link between the clients and the server. It drops and delays IP packets in user space,
//! because not every kernel has `netem`.
//!
//! Both ends are on 127.0.0.1. Each packet for the remote address comes back with its addresses
//! swapped, which changes no checksum, so each end sees the other as remote.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{Read as _, Write as _},
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc},
    thread::{self, sleep},
    time::Duration,
};

use anyhow::Result;

use super::fault::Fault;
use crate::log::now;

/// Half of the round trip during [`Fault::Delay`].
const DELAY_MICROS: u64 = 150_000;

/// The first byte of an IPv4 header without options, the protocol number of TCP, and its flag.
const IPV4: u8 = 0x45;
const TCP: u8 = 6;
const SYN: u8 = 2;

// Offsets in a TCP packet whose IPv4 header has no options.
const PROTOCOL: usize = 9;
/// The source address and the destination address, four bytes each.
const ADDRESSES: Range<usize> = 12..20;
const SOURCE_PORT: usize = 20;
const DESTINATION_PORT: usize = 22;
const TCP_FLAGS: usize = 33;

#[derive(Clone, Default)]
pub(super) struct Link(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    fault: Option<Fault>,
    has_hit: bool,
    /// The clients' ports of the connections that are passed on, as in the table of a NAT.
    connections: BTreeSet<u16>,
}

impl Link {
    /// Passes on the packets of a TUN device until the process ends.
    pub(super) fn start(mut device: File) -> Result<Self> {
        let link = Self::default();
        let mut writer = device.try_clone()?;
        let (sender, in_flight) = mpsc::channel::<(u64, Vec<u8>)>();
        thread::spawn(move || {
            for (due, packet) in in_flight {
                sleep(Duration::from_micros(due.saturating_sub(now())));
                // If this fails, TCP sends the packet again.
                let _ = writer.write_all(&packet);
            }
        });

        let reader = link.clone();
        thread::spawn(move || {
            let mut packet = [0; 2048];
            while let Ok(length) = device.read(&mut packet) {
                let Some(delay) = reader.state().route(&packet) else { continue };
                packet[ADDRESSES].rotate_left(4);
                let _ = sender.send((now() + delay, packet[..length].to_vec()));
            }
        });
        Ok(link)
    }

    pub(super) fn begin(&self, fault: Fault) {
        let mut state = self.state();
        state.fault = Some(fault);
        state.has_hit = false;
        if fault == Fault::Forgotten {
            state.connections.clear();
        }
    }

    pub(super) fn heal(&self) {
        self.state().fault = None;
    }

    /// Returns whether `fault` is in force, for a caller that then applies it.
    pub(super) fn hits(&self, fault: Fault) -> bool {
        self.state().hits(fault)
    }

    /// Returns whether the latest fault has affected a packet.
    pub(super) fn has_hit(&self) -> bool {
        self.state().has_hit
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the delay of a packet in microseconds, or `None` to drop it.
    fn route(&mut self, packet: &[u8]) -> Option<u64> {
        if packet[0] != IPV4 || packet[PROTOCOL] != TCP {
            return None;
        }

        let port_at = |offset: usize| u16::from_be_bytes([packet[offset], packet[offset + 1]]);
        let from = port_at(SOURCE_PORT);
        let to = port_at(DESTINATION_PORT);
        // The test servers' ports are below those of clients.
        let (client, loss) =
            if from > to { (from, Fault::LostRequests) } else { (to, Fault::LostReplies) };

        if packet[TCP_FLAGS] & SYN != 0 {
            self.connections.insert(client);
        }
        if !self.connections.contains(&client) {
            self.hits(Fault::Forgotten);
            return None;
        }
        if self.hits(loss) || self.hits(Fault::Partition) {
            return None;
        }
        Some(if self.hits(Fault::Delay) { DELAY_MICROS } else { 0 })
    }

    /// Returns whether `fault` is in force, and if so records that it has affected a packet.
    fn hits(&mut self, fault: Fault) -> bool {
        let hits = self.fault == Some(fault);
        if hits {
            self.has_hit = true;
        }
        hits
    }
}
