use tenure::{
    Token,
    cosmos::{RecordStore, serde_json::Value},
};

use super::{NAME, Register, RegisterFuture};

/// The field of the item that holds the text.
const FIELD: &str = "text";

/// Returns a register that is an item beside the store's locks.
pub(crate) fn register(store: RecordStore) -> impl Register {
    Item(store)
}

struct Item(RecordStore);

impl Register for Item {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            let mut text = None;
            self.0.change(NAME, token, |item| text = item.get(FIELD).cloned()).await?;
            Ok(text.as_ref().and_then(Value::as_str).unwrap_or_default().to_owned())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            let set_text = self.0.change(NAME, token, |item| {
                item.insert(FIELD.into(), text.into());
            });
            Ok(set_text.await?)
        })
    }
}
