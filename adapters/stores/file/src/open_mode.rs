/// How a file in a folder is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenMode {
    /// For reading, if it exists.
    Read,
    /// For reading and writing, if it exists.
    Update,
    /// For reading and writing. It is created if it is missing.
    Create,
    /// Like `Create`, and it is emptied.
    Truncate,
}
