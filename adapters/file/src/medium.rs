/// The kind of file system that a folder is on, as far as it matters to locks and tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Medium {
    /// A disk of this machine.
    Local,
    /// Gone at the next boot.
    Memory,
    /// Other machines may have it too.
    Network(&'static str),
}
