use tenure::{Token, s3::S3Store};

use super::{Doing, NAME, Register};

/// The register as an object beside the locks of this store.
pub(crate) fn register(store: S3Store) -> impl Register {
    Object(store)
}

struct Object(S3Store);

impl Register for Object {
    fn read(&mut self, token: Token) -> Doing<'_, String> {
        Box::pin(async move {
            let mut text = Vec::new();
            self.0.change(NAME, token, |data| text.clone_from(data)).await?;
            Ok(String::from_utf8(text)?)
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> Doing<'a, ()> {
        Box::pin(async move { Ok(self.0.change(NAME, token, |data| *data = text.into()).await?) })
    }
}
