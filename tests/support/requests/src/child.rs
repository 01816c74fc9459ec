/// A forked child process that keeps its inherited connections to one port open, and does nothing
/// else. Dropping this value kills it.
#[derive(Debug)]
pub struct IdleChild(libc::pid_t);

impl IdleChild {
    /// Forks. The child closes its other descriptors, which may belong to other tests.
    #[must_use]
    pub fn with_connections_to(port: u16) -> Self {
        const MAX_DESCRIPTOR: i32 = 4096;
        const MAX_SECONDS: u32 = 120;
        // SAFETY: the child makes only system calls that are async-signal-safe, and never returns.
        unsafe {
            let child = libc::fork();
            assert!(child >= 0, "cannot fork");
            if child > 0 {
                return Self(child);
            }
            for descriptor in 0..MAX_DESCRIPTOR {
                let mut peer: libc::sockaddr_in = std::mem::zeroed();
                let mut len = size_of_val(&peer) as libc::socklen_t;
                libc::getpeername(descriptor, (&raw mut peer).cast(), &raw mut len);
                if u16::from_be(peer.sin_port) != port {
                    libc::close(descriptor);
                }
            }
            libc::sleep(MAX_SECONDS);
            libc::_exit(0)
        }
    }
}

impl Drop for IdleChild {
    fn drop(&mut self) {
        // SAFETY: the child has not been reaped, so the ID is still its own.
        unsafe {
            libc::kill(self.0, libc::SIGKILL);
            libc::waitpid(self.0, std::ptr::null_mut(), 0);
        }
    }
}
