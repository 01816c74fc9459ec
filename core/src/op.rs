use core::fmt;

/// The ID that matches a reply to its request.
///
/// A reply whose `OpId` matches no outstanding request is never used. The machine releases a grant
/// in it, unless it is still trying or holding that nonce, or has ever detached a lease (S6, S7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_structs, reason = "bindings build it from its three numbers")]
#[doc(alias("request_id"))]
pub struct OpId {
    /// The number that the host passed to the machine's `new`. A machine ignores replies for other
    /// instances.
    pub instance: u32,
    /// The machine's generation number. The first `Acquire` starts generation 1.
    pub generation: u32,
    /// The request number. It continues across generations, and repeats only after 2^28 requests or
    /// more.
    pub sequence: u32,
}

impl fmt::Display for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.instance, self.generation, self.sequence)
    }
}
