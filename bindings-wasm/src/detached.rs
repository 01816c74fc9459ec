//! Converts a *detached* grant to and from JavaScript. Such a grant is still in the store, but no
//! state machine renews it, because it is being transferred with a ticket.

use tenure_core::{Detached, Drift, Nonce, Token};

use crate::{
    js::{
        convert::{FromJs, ToJs},
        declare::{js_struct, typescript},
        host::Key,
    },
    vocabulary::Micros,
};

js_struct! {
    /// A detached grant, with the settings that its time left is computed from.
    Detached: FromJs, ToJs { nonce: Nonce, token: Token, ttl: Micros, drift: Drift, margin: Micros }
}

typescript!("/** In parts per million. */\nexport type Drift = number;");

impl FromJs for Drift {
    fn read(key: Key) -> Self {
        Self::from_ppm(u32::read(key))
    }
}

impl ToJs for Drift {
    fn write(&self, key: Key) {
        self.ppm().write(key);
    }
}
