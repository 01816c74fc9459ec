use tenure_core::{Held, Input, Instant, LossReason, OpId, Token};

use super::interface::{Machine, Output};
use crate::store_call::Response;

/// Replaces a machine that must send nothing more. It holds nothing, and ignores every input.
pub(crate) struct Stopped {
    pub(crate) release_found_gone: bool,
}

impl Machine for Stopped {
    fn handle(&mut self, _: Instant, _: Input) {}

    fn respond(&mut self, _: Instant, _: OpId, _: Response) {}

    fn poll(&mut self) -> Output {
        Output::Wait(None)
    }

    fn held(&self, _: Instant) -> Option<Held> {
        None
    }

    fn remember(&mut self, _: Token) {}

    fn release_found_gone(&self) -> bool {
        self.release_found_gone
    }

    fn pending_loss(&self, _: Instant) -> Option<LossReason> {
        None
    }
}
