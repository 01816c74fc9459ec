//! Runs a firmware in QEMU, and emulates a modem on its UART. The modem connects the firmware to
//! one local TCP port.
//!
//! Both sides send *frames*, each with a kind, a number and some bytes; see
//! `tests/system/firmware-c/board.h`. A *report* is a frame in which the firmware tells the test
//! what has happened.

use std::{
    io::{self, Read, Write as _},
    net::{Ipv4Addr, Shutdown, TcpStream},
    path::Path,
    process::{Child, ChildStdin, Stdio},
    sync::{
        Arc,
        mpsc::{self, Receiver, RecvTimeoutError, Sender},
    },
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};

use crate::shell::command;

// The kinds of frame.
const OPEN: u8 = b'O';
const DATA: u8 = b'D';
const CLOSE: u8 = b'C';
const REPORT: u8 = b'P';
pub(super) const ACQUIRE: u8 = b'A';
pub(super) const RELEASE: u8 = b'R';

const TIMEOUT: Duration = Duration::from_secs(180);

/// An emulated board, which stops when this is dropped.
pub(super) struct Device {
    qemu: Child,
    uart: Arc<ChildStdin>,
    reports: Receiver<(String, u32)>,
}

impl Device {
    /// Starts the firmware, and waits until it runs. Without a `port`, every connect fails.
    pub(super) fn start(firmware: &Path, port: Option<u16>) -> Result<Self> {
        let mut qemu = command("qemu-system-arm");
        qemu.args(["-machine", "lm3s6965evb", "-display", "none", "-monitor", "none"]);
        qemu.args(["-nic", "none", "-serial", "stdio", "-semihosting", "-kernel"]).arg(firmware);
        qemu.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut qemu = qemu.spawn().context("cannot start qemu-system-arm")?;
        let (input, output) = qemu.stdin.take().zip(qemu.stdout.take()).context("no pipes")?;
        let uart = Arc::new(input);
        let (sender, reports) = mpsc::channel();
        let device = Self { qemu, uart: uart.clone(), reports };
        thread::spawn(move || serve(output, &uart, port, &sender));
        device.reports("started")?;
        Ok(device)
    }

    pub(super) fn send(&self, kind: u8, number: u32, bytes: &[u8]) -> Result<()> {
        Ok(send(&self.uart, kind, number, bytes)?)
    }

    /// Fails unless the next report has this text. Returns its number.
    pub(super) fn reports(&self, wanted: &str) -> Result<u32> {
        let report = self.reports.recv_timeout(TIMEOUT);
        let (text, number) = report.with_context(|| format!("no report of `{wanted}`"))?;
        ensure!(text == wanted, "the device reported `{text}` ({number}) instead of `{wanted}`");
        Ok(number)
    }

    /// Like [`reports`](Self::reports), for the two halves of a token.
    pub(super) fn reports_token(&self, wanted: &str) -> Result<u64> {
        let high = self.reports(wanted)?;
        let low = self.reports(wanted)?;
        Ok(u64::from(high) << 32 | u64::from(low))
    }

    /// Fails if the device reports anything or stops within `time`.
    pub(super) fn stays_silent(&self, time: Duration) -> Result<()> {
        let report = self.reports.recv_timeout(time);
        ensure!(report == Err(RecvTimeoutError::Timeout), "unexpected report: {report:?}");
        Ok(())
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        let _ = self.qemu.kill();
        let _ = self.qemu.wait();
    }
}

/// Handles the device's frames until it stops.
fn serve(
    mut output: impl Read,
    uart: &Arc<ChildStdin>,
    port: Option<u16>,
    reports: &Sender<(String, u32)>,
) -> Result<()> {
    let mut socket = None;
    loop {
        let mut header = [[0; 4]; 3];
        output.read_exact(header.as_flattened_mut())?;
        let [kind, number, length] = header.map(u32::from_le_bytes);
        let mut bytes = vec![0; length.try_into()?];
        output.read_exact(&mut bytes)?;

        let text = String::from_utf8_lossy(&bytes);
        match kind.try_into()? {
            OPEN => socket = open(uart, port, number)?,
            // These two ignore errors, because the socket's reader thread reports a failure.
            DATA => {
                if let Some(socket) = &mut socket {
                    let _ = socket.write_all(&bytes);
                }
            }
            CLOSE => {
                if let Some(socket) = socket.take() {
                    let _ = socket.shutdown(Shutdown::Both);
                }
            }
            REPORT => {
                println!("    device: {text} {number}");
                reports.send((text.into(), number))?;
            }
            _ => println!("    device: {text}"),
        }
    }
}

/// Connects, and starts a thread that passes the socket's bytes to the device.
fn open(uart: &Arc<ChildStdin>, port: Option<u16>, number: u32) -> io::Result<Option<TcpStream>> {
    let Some(Ok(socket)) = port.map(|port| TcpStream::connect((Ipv4Addr::LOCALHOST, port))) else {
        send(uart, CLOSE, number, &[])?;
        return Ok(None);
    };
    send(uart, OPEN, number, &[])?;
    let mut reader = socket.try_clone()?;
    let uart = uart.clone();
    thread::spawn(move || {
        let mut bytes = [0; 256];
        while let Ok(length @ 1..) = reader.read(&mut bytes) {
            send(&uart, DATA, number, &bytes[..length])?;
        }
        send(&uart, CLOSE, number, &[])
    });
    Ok(Some(socket))
}

/// Sends one frame. A pipe takes up to 512 bytes atomically, so frames of two threads do not mix.
fn send(mut uart: &ChildStdin, kind: u8, number: u32, bytes: &[u8]) -> io::Result<()> {
    let header = [kind.into(), number, bytes.len() as u32].map(u32::to_le_bytes);
    uart.write_all(&[header.as_flattened(), bytes].concat())
}
