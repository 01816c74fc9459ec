use tenure::{
    Token,
    cosmos::{RecordStore, serde_json::Value},
};

use super::{Doing, NAME, Register};

/// The item's field that has the text.
const FIELD: &str = "text";

/// The register as an item beside the locks of this store.
pub(crate) fn register(store: RecordStore) -> impl Register {
    Item(store)
}

struct Item(RecordStore);

impl Register for Item {
    fn read(&mut self, token: Token) -> Doing<'_, String> {
        Box::pin(async move {
            let mut text = None;
            self.0.change(NAME, token, |item| text = item.get(FIELD).cloned()).await?;
            Ok(text.as_ref().and_then(Value::as_str).unwrap_or_default().to_owned())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> Doing<'a, ()> {
        Box::pin(async move {
            Ok(self
                .0
                .change(NAME, token, |item| drop(item.insert(FIELD.into(), text.into())))
                .await?)
        })
    }
}
