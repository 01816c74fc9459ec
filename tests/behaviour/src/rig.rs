/// Any error of a rig or of connecting.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// The running servers of a store. Dropping it should stop them.
///
/// Most cases share one rig. A case that crashes or suspends the servers starts its own.
pub trait Rig: Send + Sync {
    /// Returns the servers' ports on 127.0.0.1, in a fixed order.
    fn ports(&self) -> Vec<u16> {
        Vec::new()
    }

    /// Returns the store's address, given the ports of its servers or of their proxies.
    fn address(&self, ports: &[u16]) -> String;

    /// Kills every server. Needed for [`Traits::served`](crate::Traits::served), like the next
    /// three.
    fn kill(&mut self) {}

    /// Kills every server that is running, and starts it again with its data and its port.
    ///
    /// # Errors
    ///
    /// A server did not start.
    fn restart(&mut self) -> Result<(), Error> {
        Err("this rig cannot restart its servers".into())
    }

    /// Suspends every server (`SIGSTOP`).
    fn freeze(&mut self) {}

    /// Resumes every server (`SIGCONT`).
    fn thaw(&mut self) {}
}

/// A store that is already running at this address.
impl Rig for String {
    fn address(&self, _: &[u16]) -> String {
        self.clone()
    }
}
