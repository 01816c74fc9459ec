use tenure::{Token, s3::S3Store};

use super::{NAME, Register, RegisterFuture};

/// Returns a register that is an object beside the store's locks.
pub(crate) fn register(store: S3Store) -> impl Register {
    Object(store)
}

struct Object(S3Store);

impl Register for Object {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            let mut text = Vec::new();
            self.0.change(NAME, token, |data| text.clone_from(data)).await?;
            Ok(String::from_utf8(text)?)
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move { Ok(self.0.change(NAME, token, |data| *data = text.into()).await?) })
    }
}
