//! The fence for readers, which rejects a reader once a later writer was accepted (S37). It shares
//! its key with the [`fence`] for writers.
//!
//! Readers also keep a *note* in `RESOURCE:read:1`: the token to which a reader raised the fence,
//! and that of the last writer, if there was one. Each has 19 digits. To fence a read, read the
//! data first and call [`admit`] afterwards.

use tenure_core::{ReadNote, ReadToken, SharedFence};

use super::{
    Answer, Bytes, Compare, DialectError, KeyValue, Operation, Property, Range, Relation, Step,
    Txn, TxnOp,
    fence::{self, TOKEN_DIGITS, Verdict, found, read},
};

/// Starts installing a reader's `token`, which rejects earlier writers.
#[must_use]
pub fn install(resource: &[u8], token: ReadToken) -> (FenceCheck<'_>, Step<'_, Verdict>) {
    FenceCheck { resource, token, installs: true, writing: false }.start()
}

/// Starts checking that no writer came after this reader. It changes nothing.
#[must_use]
pub fn admit(resource: &[u8], token: ReadToken) -> (FenceCheck<'_>, Step<'_, Verdict>) {
    FenceCheck { resource, token, installs: false, writing: false }.start()
}

/// A reader's fence check in progress. An install starts again whenever another client was faster,
/// so the caller must limit its time.
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck<'a> {
    resource: &'a [u8],
    token: ReadToken,
    /// Whether this is an `install`, which may raise the fence.
    installs: bool,
    /// Whether the transaction that raises the fence has been sent.
    writing: bool,
}

impl<'a> FenceCheck<'a> {
    /// Handles etcd's response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<'a, Verdict> {
        let step = found(answer).and_then(|(succeeded, found)| match found {
            [] if self.writing && succeeded => Ok(Step::Done(Ok(Ok(())))),
            [highest, note] => self.check(highest.first(), note.first()),
            _ => Err(DialectError::Garbled),
        });
        step.unwrap_or_else(|error| Step::Done(Err(error)))
    }

    fn start(self) -> (Self, Step<'a, Verdict>) {
        let [highest, note] = self.reads();
        (self, Step::Send(Operation::Txn(Txn::read(highest, note))))
    }

    /// Checks the token against the stored fence, and writes the fence if an install raises it.
    fn check(
        &mut self,
        highest: Option<&KeyValue<'_>>,
        note: Option<&KeyValue<'_>>,
    ) -> Result<Step<'a, Verdict>, DialectError> {
        let revision = highest.map_or(0, |key| key.mod_revision);
        let highest =
            highest.map(|key| read(key.value).ok_or(DialectError::NoToken)).transpose()?;
        let mut state = SharedFence::restored(highest, note.and_then(|key| decode(key.value)));
        let verdict = state.install_read(self.token);
        let raises = self.installs && state.highest() != highest;
        let note = match state.note() {
            Some(note) if raises => note,
            _ => return Ok(Step::Done(Ok(verdict))),
        };

        self.writing = true;
        let key = fence::key(self.resource);
        let unchanged = Compare::new(key, Relation::Equal, Property::ModRevision(revision));
        let put = TxnOp::Put { key: self.note_key(), value: encode(note), lease: None };
        let writes = [Some(fence::raise(self.resource, note.at)), Some(put)];
        let reads = self.reads().map(|range| Some(TxnOp::Range(range)));
        Ok(Step::Send(Operation::Txn(Txn::when(unchanged, writes, reads))))
    }

    fn reads(&self) -> [Range<'a>; 2] {
        [fence::key(self.resource), self.note_key()].map(Range::of_key)
    }

    fn note_key(&self) -> Bytes<'a> {
        Bytes::formatted(self.resource, format_args!(":read:1"))
    }
}

fn encode<'a>(ReadNote { at, written }: ReadNote) -> Bytes<'a> {
    match written {
        Some(written) => {
            Bytes::formatted(&[], format_args!("{:019} {:019}", at.get(), written.get()))
        }
        None => Bytes::formatted(&[], format_args!("{:019}", at.get())),
    }
}

/// Parses the readers' note. A damaged note is ignored, which only makes the fence stricter.
fn decode(value: &[u8]) -> Option<ReadNote> {
    let (at, rest) = value.split_at_checked(TOKEN_DIGITS)?;
    let written = if rest.is_empty() { None } else { Some(read(rest.strip_prefix(b" ")?)?) };
    Some(ReadNote { at: read(at)?, written })
}
