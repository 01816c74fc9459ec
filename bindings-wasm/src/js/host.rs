//! The functions that the module imports from `js/wasm/host.ts`. None of them throws.
//!
//! The host keeps a stack of open objects, and each function reads or writes one field of the top
//! one. A read of an invalid value returns a harmless one, and [`unload`] returns the error.

use alloc::{string::String, vec::Vec};

use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

/// A field: the address of a NUL-terminated name, or the complement of an array index. JavaScript
/// decodes each name once, and converts it to camel case.
pub(crate) type Key = i32;

/// The [`Key`] of a name, or of several that are separated by spaces.
macro_rules! key {
    ($($text:tt)*) => { concat!($($text)*, "\0").as_ptr().addr() as $crate::js::host::Key };
}
pub(crate) use key;

pub(crate) const fn index(index: u32) -> Key {
    !index.cast_signed()
}

#[wasm_bindgen(js_namespace = host)]
extern "C" {
    /// Opens a new array whose only item is `value`.
    pub(crate) fn load(value: &JsValue);
    /// Closes that array, and returns the first error since it was opened.
    pub(crate) fn unload() -> Option<JsValue>;
    /// Closes that array, and returns its item.
    pub(crate) fn take() -> JsValue;

    pub(crate) fn open(key: Key);
    /// Opens the field, and returns the position of its `kind` among `names`.
    pub(crate) fn open_variant(key: Key, names: Key) -> u32;
    pub(crate) fn close();

    /// Whether the field is neither `undefined` nor `null`.
    pub(crate) fn has(key: Key) -> bool;
    pub(crate) fn flag(key: Key) -> bool;

    // Reads a whole number from 0 to `max`.
    pub(crate) fn whole(key: Key, max: u32) -> u32;

    // Reads any number that is 0 or more.
    pub(crate) fn micros(key: Key) -> f64;
    pub(crate) fn token(key: Key) -> u64;

    // Reads a `bigint` that fits into 64 bits.
    pub(crate) fn wide(key: Key) -> u64;
    /// Returns 64 bits of any `bigint`.
    pub(crate) fn bits(key: Key, shift: u32) -> u64;
    /// Returns the position of a string among `names`.
    pub(crate) fn choice(key: Key, names: Key) -> u32;
    pub(crate) fn text(key: Key) -> String;
    pub(crate) fn bytes(key: Key) -> Vec<u8>;

    /// These three also open what they create.
    pub(crate) fn put_object(key: Key);
    pub(crate) fn put_array(key: Key);
    pub(crate) fn put_variant(key: Key, kind: Key);

    pub(crate) fn put_undefined(key: Key);
    pub(crate) fn put_flag(key: Key, flag: bool);
    /// `u64::MAX` and above become `Infinity`.
    pub(crate) fn put_number(key: Key, number: f64);
    pub(crate) fn put_bits(key: Key, high: u64, low: u64);
    pub(crate) fn put_name(key: Key, name: Key);
    pub(crate) fn put_text(key: Key, text: &str);
    pub(crate) fn put_bytes(key: Key, bytes: &[u8]);

    pub(crate) fn range_error(message: &str) -> JsValue;
}
