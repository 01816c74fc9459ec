/// The kind of file system that a folder is on, as far as it matters to locks and tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Medium {
    /// A disk of this machine.
    Local,
    /// A file system in memory, whose contents are lost at the next boot.
    Memory,
    /// The named file system, which other machines may have mounted too.
    Network(&'static str),
}
