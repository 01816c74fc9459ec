//! Checks that tokens are unique and increasing (S13).

use tenure_core::Token;

use crate::violation::{Violation, ensure};

/// The tokens that `Acquired` events have reported so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct TokenHistory {
    /// Bit N is set if token N was reported. The models stay below 64.
    bits: u64,
    is_unchecked: bool,
}

impl TokenHistory {
    /// Accepts every token, so that a search finds what follows from a wrong one.
    pub(crate) const UNCHECKED: Self = Self { bits: 0, is_unchecked: true };

    pub(crate) fn highest(self) -> Option<Token> {
        Token::new(self.bits.checked_ilog2()?.into())
    }

    /// Records a grant. Its token must be new and above `floor`, the highest token that had been
    /// reported when the attempt began.
    pub(crate) fn record(&mut self, token: Token, floor: Option<Token>) -> Result<(), Violation> {
        if self.is_unchecked {
            return Ok(());
        }

        let bit = u32::try_from(token.get()).ok().and_then(|shift| 1_u64.checked_shl(shift));
        let bit = bit.unwrap_or(0);

        ensure(bit != 0, "token limit", || format!("token {token} does not fit the bit set"))?;

        ensure(self.bits & bit == 0, "S13", || format!("token {token} was given twice"))?;
        ensure(floor.is_none_or(|floor| floor < token), "S13", || {
            format!("token {token} is not above the earlier {floor:?}")
        })?;
        self.bits |= bit;
        Ok(())
    }
}
