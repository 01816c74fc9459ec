//! The functions that the module imports from `js/host.ts`. None of them throws.

use alloc::{string::String, vec::Vec};

use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

// A name is passed by address and length, so that JavaScript decodes it only once.
#[wasm_bindgen(js_namespace = host)]
extern "C" {
    fn get(object: &JsValue, name: *const u8, length: usize) -> JsValue;
    fn set(object: &JsValue, name: *const u8, length: usize, value: JsValue);
    fn set_number(object: &JsValue, name: *const u8, length: usize, number: f64);
    fn get_number(object: &JsValue, name: *const u8, length: usize) -> f64;
    fn has(object: &JsValue, name: *const u8, length: usize) -> bool;
    fn variant(kind: *const u8, length: usize) -> JsValue;
    fn kind_position(object: &JsValue, names: *const u8, length: usize) -> i32;
    fn name(name: *const u8, length: usize) -> JsValue;
    fn position(value: &JsValue, names: *const u8, length: usize) -> i32;
    fn none_of(value: &JsValue, names: *const u8, length: usize) -> JsValue;
    fn in_field(error: JsValue, name: *const u8, length: usize) -> JsValue;

    pub(crate) fn object() -> JsValue;
    pub(crate) fn array() -> JsValue;
    pub(crate) fn push(array: &JsValue, item: JsValue);
    pub(crate) fn item(array: &JsValue, index: u32) -> JsValue;
    pub(crate) fn range_error(message: &str) -> JsValue;
    /// Returns an error that says that `value` has this `fault`.
    pub(crate) fn invalid(value: &JsValue, fault: &str) -> JsValue;

    pub(crate) fn from_number(number: f64) -> JsValue;
    pub(crate) fn from_bits(high: u64, low: u64) -> JsValue;
    pub(crate) fn from_text(text: &str) -> JsValue;
    pub(crate) fn from_bytes(bytes: &[u8]) -> JsValue;

    pub(crate) fn is_absent(value: &JsValue) -> bool;
    pub(crate) fn is_truthy(value: &JsValue) -> bool;
    pub(crate) fn is_bigint(value: &JsValue) -> bool;
    /// Whether `value` is a `bigint` that fits in a `u64`.
    pub(crate) fn fits(value: &JsValue) -> bool;
    /// Returns 64 bits of a `bigint`.
    pub(crate) fn to_bits(value: &JsValue, shift: u32) -> u64;
    /// Returns NaN for anything that is not numeric.
    pub(crate) fn to_number(value: &JsValue) -> f64;
    pub(crate) fn to_text(value: &JsValue) -> Option<String>;
    pub(crate) fn to_bytes(value: &JsValue) -> Option<Vec<u8>>;
}

/// The Rust name of a field or a variant, or several separated by spaces. JavaScript sees it in
/// camel case.
#[derive(Clone, Copy)]
pub(crate) struct Name(pub(crate) &'static str);

impl Name {
    pub(crate) fn get(self, object: &JsValue) -> JsValue {
        get(object, self.0.as_ptr(), self.0.len())
    }

    pub(crate) fn set(self, object: &JsValue, value: JsValue) {
        set(object, self.0.as_ptr(), self.0.len(), value);
    }

    pub(crate) fn set_number(self, object: &JsValue, number: f64) {
        set_number(object, self.0.as_ptr(), self.0.len(), number);
    }

    /// Returns NaN if the field is not numeric.
    pub(crate) fn get_number(self, object: &JsValue) -> f64 {
        get_number(object, self.0.as_ptr(), self.0.len())
    }

    /// Whether the field is neither `undefined` nor `null`.
    pub(crate) fn is_in(self, object: &JsValue) -> bool {
        has(object, self.0.as_ptr(), self.0.len())
    }

    /// Returns an object with this name as its `kind`.
    pub(crate) fn variant(self) -> JsValue {
        variant(self.0.as_ptr(), self.0.len())
    }

    /// Returns the position of `object.kind` among these names, or −1.
    pub(crate) fn kind_position(self, object: &JsValue) -> i32 {
        kind_position(object, self.0.as_ptr(), self.0.len())
    }

    pub(crate) fn to_js(self) -> JsValue {
        name(self.0.as_ptr(), self.0.len())
    }

    /// Returns the position of `value` among these names, or −1.
    pub(crate) fn position(self, value: &JsValue) -> i32 {
        position(value, self.0.as_ptr(), self.0.len())
    }

    /// Returns the error for a `value` that is not among these names.
    pub(crate) fn none_of(self, value: &JsValue) -> JsValue {
        none_of(value, self.0.as_ptr(), self.0.len())
    }

    /// Adds the name of this field to an error about its value.
    pub(crate) fn blame(self, error: JsValue) -> JsValue {
        in_field(error, self.0.as_ptr(), self.0.len())
    }
}
