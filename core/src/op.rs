use core::fmt;

/// The ID that matches a reply to its request.
///
/// A reply that matches no outstanding request never grants or extends a lease. If the reply
/// carries a grant, the machine releases that grant, unless the nonce is the one being tried or
/// held, or the machine has ever detached a lease (S6, S7).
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
