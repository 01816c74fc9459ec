//! The network and mount namespaces of one deployment. Nothing outside them is changed.

use std::{
    env,
    ffi::c_int,
    fs::{self, File},
    net::Ipv4Addr,
    path::Path,
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use rustix::{
    ioctl::{Opcode, Updater, ioctl, opcode},
    process::geteuid,
};
use tenure_servers::output;

/// The address that is routed into the link.
pub(super) const REMOTE: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

pub(super) const NAME_SERVERS: [&str; 2] = ["127.0.0.2", "127.0.0.3"];

const DEVICE: &str = "wan";

/// Returns the command that runs this program in new namespaces.
pub(super) fn this_program() -> Result<Command> {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig=KILL", "--", "unshare", "--net", "--mount"]);
    if !geteuid().is_root() {
        command.args(["--map-current-user", "--keep-caps"]);
    }
    command.arg(env::current_exe()?);
    Ok(command)
}

/// Sets up the route and the resolver, and returns the device that gets the packets for [`REMOTE`].
pub(super) fn set_up(folder: &Path) -> Result<File> {
    let ip = |args: &str| output(Command::new("ip").args(args.split(' ')));
    ensure!(ip("-oneline address")?.is_empty(), "this is not a new network namespace");
    let device = create_device().context("cannot create a device with /dev/net/tun")?;
    fs::write(format!("/proc/sys/net/ipv4/conf/{DEVICE}/route_localnet"), "1")?;
    ip("link set lo up")?;
    ip(&format!("link set {DEVICE} up"))?;
    // Node looks up IPv4 addresses only on a host that has one besides the loopback address.
    ip(&format!("address add 192.0.2.2/32 dev {DEVICE}"))?;
    ip(&format!("route add {REMOTE} dev {DEVICE} src 127.0.0.1"))?;

    let resolver = NAME_SERVERS.map(|address| format!("nameserver {address}\n")).concat();
    for (name, text) in [("resolv.conf", &*resolver), ("nsswitch.conf", "hosts: files dns\n")] {
        let file = folder.join(name);
        fs::write(&file, text)?;
        output(Command::new("mount").arg("--bind").arg(file).arg(format!("/etc/{name}")))?;
    }
    Ok(device)
}

fn create_device() -> Result<File> {
    const TUNSETIFF: Opcode = opcode::write::<c_int>(b'T', 202);
    const IFF_TUN: u16 = 0x0001;
    const IFF_NO_PI: u16 = 0x1000;
    let device = File::options().read(true).write(true).open("/dev/net/tun")?;
    let mut request = [0; 40];
    request[..DEVICE.len()].copy_from_slice(DEVICE.as_bytes());
    request[16..18].copy_from_slice(&(IFF_TUN | IFF_NO_PI).to_ne_bytes());
    // SAFETY: TUNSETIFF reads and writes one `struct ifreq`, which has at most 40 bytes.
    unsafe { ioctl(&device, Updater::<TUNSETIFF, [u8; 40]>::new(&mut request)) }?;
    Ok(device)
}
