//! Keeps a forked child's runtime away from tokio's signal pipe.
//!
//! If any dependency enables tokio's feature `signal`, each runtime with I/O duplicates one
//! process-wide descriptor and reads from it. There is no way to turn that off, or to ask for the
//! descriptor's number. In a child it is the parent's pipe or, once a daemon has closed its
//! descriptors, nothing or a file of the application.
//!
//! So a child builds its runtime on a thread with a private descriptor table. There, the pipe's
//! number refers to a *silent socket*, which never delivers any data. The runtime's descriptors are
//! then copied to the same numbers in the real table.

use std::{
    fs,
    io::{self, IoSlice, IoSliceMut},
    mem::{self, MaybeUninit},
    os::{
        fd::{AsRawFd as _, BorrowedFd, OwnedFd, RawFd},
        unix::net::UnixDatagram,
    },
    sync::atomic::{AtomicI32, Ordering},
    thread,
};

use rustix::{
    cmsg_space,
    io::{DupFlags, dup3, fcntl_dupfd_cloexec},
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
    },
};
use tokio::runtime::{Builder, Runtime};

/// How many descriptor numbers are reserved: twice as many as a runtime uses.
const RESERVED: usize = 8;

/// A descriptor number that is higher than the pipe's, or 0 if no ancestor has built a runtime.
static ABOVE_PIPE: AtomicI32 = AtomicI32::new(0);

/// Builds the only runtime of this process. No fork may happen meanwhile.
pub(super) fn build_runtime(builder: &mut Builder) -> io::Result<Runtime> {
    let above_pipe = ABOVE_PIPE.load(Ordering::Relaxed);
    if above_pipe > 0 {
        return match build_apart(builder, above_pipe)? {
            Some(runtime) => Ok(runtime),
            None => builder.build(),
        };
    }

    let runtime = builder.build()?;
    ABOVE_PIPE.store(last_socket().map_or(0, |last| last + 1), Ordering::Relaxed);
    Ok(runtime)
}

/// Returns the highest descriptor that is a socket. Tokio's signal pipe is a pair of sockets, so
/// its number is no higher.
fn last_socket() -> Option<RawFd> {
    let sockets = fs::read_dir("/proc/self/fd").ok()?.flatten().filter(|entry| {
        fs::read_link(entry.path()).is_ok_and(|link| link.to_string_lossy().starts_with("socket:"))
    });
    sockets.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).max()
}

/// Builds the runtime in a private descriptor table, and copies its descriptors to the real one.
///
/// Returns `None` if the system allows no private table, or too few descriptors from `first` on.
fn build_apart(builder: &mut Builder, first: RawFd) -> io::Result<Option<Runtime>> {
    let (sender, receiver) = UnixDatagram::pair()?;
    sender.set_nonblocking(true)?;

    // Reserve the numbers that the runtime's descriptors will have.
    let reserved: Result<Vec<_>, _> =
        (0..RESERVED).map(|_| fcntl_dupfd_cloexec(&sender, first)).collect();
    let Ok(mut reserved) = reserved else { return Ok(None) };
    reserved.sort_by_key(OwnedFd::as_raw_fd);
    let numbers: Vec<_> = reserved.iter().map(OwnedFd::as_raw_fd).collect();

    let built = thread::scope(|scope| {
        let build = || build_in_private_table(builder, &sender, &numbers);
        let building = thread::Builder::new().spawn_scoped(scope, build)?;
        building.join().map_err(|_| io::Error::other("building the runtime panicked"))?
    })?;
    let Some((runtime, used)) = built else { return Ok(None) };

    let received = receive_descriptors(&receiver)?;
    if received.len() != used {
        return Err(rustix::io::Errno::MFILE.into());
    }
    for (descriptor, mut place) in received.into_iter().zip(reserved) {
        dup3(descriptor, &mut place, DupFlags::CLOEXEC)?;
        // The runtime owns this number.
        mem::forget(place);
    }

    // The silent socket's peer stays open. On gVisor tokio would otherwise read an end of file, and
    // panic.
    mem::forget(receiver);
    Ok(Some(mem::ManuallyDrop::into_inner(runtime)))
}

/// Receives the descriptors that [`build_in_private_table`] has sent.
fn receive_descriptors(receiver: &UnixDatagram) -> io::Result<Vec<OwnedFd>> {
    let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(RESERVED))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let flags = RecvFlags::CMSG_CLOEXEC | RecvFlags::DONTWAIT;
    recvmsg(receiver, &mut [IoSliceMut::new(&mut [0])], &mut control, flags)?;

    let mut received = Vec::new();
    if let Some(RecvAncillaryMessage::ScmRights(descriptors)) = control.drain().next() {
        received.extend(descriptors);
    }
    Ok(received)
}

/// Builds a runtime whose descriptors have the first of `numbers`, sends them through `sender`, and
/// returns how many they are. The runtime must not be dropped before it owns them in the real
/// table.
fn build_in_private_table(
    builder: &mut Builder,
    sender: &UnixDatagram,
    numbers: &[RawFd],
) -> io::Result<Option<(mem::ManuallyDrop<Runtime>, usize)>> {
    if !unshare_descriptors() {
        return Ok(None);
    }

    // A new descriptor gets the lowest free number, so only `numbers` are left free.
    for number in 0..=numbers.last().copied().unwrap_or(0) {
        if numbers.contains(&number) {
            // SAFETY: the table is private, and this thread uses no descriptor but `sender`.
            unsafe { libc::close(number) };
            continue;
        }
        // SAFETY: as above.
        let result = unsafe { libc::dup2(sender.as_raw_fd(), number) };
        if result < 0 {
            return Err(io::Error::last_os_error());
        }
    }

    let runtime = mem::ManuallyDrop::new(builder.build()?);

    // SAFETY: this only asks whether the descriptor is open.
    let is_open = |number: RawFd| unsafe { libc::fcntl(number, libc::F_GETFD) } >= 0;
    let used = numbers.iter().copied().take_while(|number| is_open(*number));
    // SAFETY: the descriptor is open, and stays so until this thread ends.
    let used: Vec<_> = used.map(|number| unsafe { BorrowedFd::borrow_raw(number) }).collect();
    let unused = &numbers[used.len()..];
    if unused.is_empty() || unused.iter().any(|number| is_open(*number)) {
        return Err(io::Error::other("the runtime has opened unexpected descriptors"));
    }

    let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(RESERVED))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&used));
    sendmsg(sender, &[IoSlice::new(&[0])], &mut control, SendFlags::empty())?;
    Ok(Some((runtime, used.len())))
}

/// Gives the calling thread its own copy of the descriptor table, and returns whether that worked.
fn unshare_descriptors() -> bool {
    const CLOSE_RANGE_UNSHARE: libc::c_uint = 2;
    let none = libc::c_uint::MAX;
    // Containers often forbid `unshare`, and `close_range` needs Linux 5.9.
    // SAFETY: neither call closes a descriptor, or affects another thread.
    unsafe {
        libc::syscall(libc::SYS_close_range, none, none, CLOSE_RANGE_UNSHARE) == 0
            || libc::unshare(libc::CLONE_FILES) == 0
    }
}
