//! The conversion traits, and their implementations for simple values.

use alloc::{string::String, vec::Vec};
use core::time::Duration;

use tenure_core::{Instant, Nonce, Token};
use wasm_bindgen::JsValue;

use super::host::{self, Name};

/// A value, or the JavaScript error to throw.
pub(crate) type Converted<T> = Result<T, JsValue>;

/// A type that JavaScript can pass in.
pub(crate) trait FromJs: Sized {
    fn from_js(value: &JsValue) -> Converted<Self>;

    /// Reads a field with fewer calls into JavaScript. `None` leaves it to `from_js`.
    fn from_field(_object: &JsValue, _name: Name) -> Option<Self> {
        None
    }
}

/// A type that JavaScript can receive.
pub(crate) trait ToJs {
    fn to_js(&self) -> JsValue;

    fn to_field(&self, object: &JsValue, name: Name) {
        name.set(object, self.to_js());
    }
}

#[inline(never)]
pub(crate) fn read_field<T: FromJs>(object: &JsValue, name: &'static str) -> Converted<T> {
    let name = Name(name);
    match T::from_field(object, name) {
        Some(value) => Ok(value),
        None => T::from_js(&name.get(object)).map_err(|error| name.blame(error)),
    }
}

#[inline(never)]
pub(crate) fn write_field<T: ToJs>(object: &JsValue, name: &'static str, value: &T) {
    value.to_field(object, Name(name));
}

/// Returns the object `{ kind }`.
pub(crate) fn variant(kind: &'static str) -> JsValue {
    Name(kind).variant()
}

/// A `Uint8Array`.
#[cfg_attr(not(feature = "full"), expect(dead_code, reason = "only dialects use it"))]
pub(crate) struct Bytes(pub(crate) Vec<u8>);

/// A `bigint` of 128 bits. The first byte is the highest, so that it prints in hexadecimal as a
/// store shows it.
pub(crate) type Entropy = [u8; 16];

macro_rules! conversions {
    ($($Type:ty { from($value:pat) $from:block to($this:pat) $to:block })*) => {$(
        impl FromJs for $Type {
            fn from_js($value: &JsValue) -> Converted<Self> $from
        }

        impl ToJs for $Type {
            fn to_js(&self) -> JsValue {
                let $this = self;
                $to
            }
        }
    )*};
}

conversions! {
    () {
        from(_) { Ok(()) }
        to(()) { JsValue::UNDEFINED }
    }
    bool {
        from(value) { Ok(host::is_truthy(value)) }
        to(&flag) { JsValue::from_bool(flag) }
    }
    u64 {
        from(value) { wide(value).ok_or_else(|| host::invalid(value, "is not a bigint of 64 bits")) }
        to(&number) { host::from_bits(0, number) }
    }
    String {
        from(value) { host::to_text(value).ok_or_else(|| host::invalid(value, "is not a string")) }
        to(text) { host::from_text(text) }
    }
    Bytes {
        from(value) {
            host::to_bytes(value).map(Self).ok_or_else(|| host::invalid(value, "is not a Uint8Array"))
        }
        to(bytes) { host::from_bytes(&bytes.0) }
    }
    Entropy {
        from(value) {
            if !host::is_bigint(value) {
                return Err(host::invalid(value, "is not a bigint"));
            }
            let (high, low) = (host::to_bits(value, 64), host::to_bits(value, 0));
            Ok((u128::from(high) << 64 | u128::from(low)).to_be_bytes())
        }
        to(&bytes) {
            let bits = u128::from_be_bytes(bytes);
            host::from_bits((bits >> 64) as u64, bits as u64)
        }
    }
    Nonce {
        from(value) { Entropy::from_js(value).map(Self::from_bytes) }
        to(nonce) { nonce.to_bytes().to_js() }
    }
    Token {
        from(value) {
            wide(value).and_then(Self::new).ok_or_else(|| {
                host::invalid(value, "is no fencing token: it must be a bigint from 1 to 2^63 - 1")
            })
        }
        to(token) { token.get().to_js() }
    }
}

/// Types that are a `number`. `from` returns `None` for a number that has this `fault`.
macro_rules! numbers {
    ($($Type:ty { fault: $fault:literal, from: $from:expr, to: $to:expr })*) => {$(
        impl FromJs for $Type {
            fn from_js(value: &JsValue) -> Converted<Self> {
                $from(host::to_number(value)).ok_or_else(|| host::invalid(value, $fault))
            }

            fn from_field(object: &JsValue, name: Name) -> Option<Self> {
                $from(name.get_number(object))
            }
        }

        impl ToJs for $Type {
            fn to_js(&self) -> JsValue {
                host::from_number($to(*self))
            }

            fn to_field(&self, object: &JsValue, name: Name) {
                name.set_number(object, $to(*self));
            }
        }
    )*};
}

numbers! {
    u8 { fault: "is not a whole number in range", from: whole, to: f64::from }
    u32 { fault: "is not a whole number in range", from: whole, to: f64::from }
    Instant {
        fault: "is not a time from 0",
        from: |number| read_micros(number).map(Self::from_micros),
        to: |instant: Self| write_micros(instant.as_micros())
    }
    Duration {
        fault: "is not a time from 0",
        from: |number| read_micros(number).map(Self::from_micros),
        to: |span: Self| write_micros(span.as_micros().try_into().unwrap_or(u64::MAX))
    }
}

fn wide(value: &JsValue) -> Option<u64> {
    host::fits(value).then(|| host::to_bits(value, 0))
}

fn whole<T: TryFrom<u32>>(number: f64) -> Option<T> {
    Some(number as u32).filter(|&whole| f64::from(whole) == number)?.try_into().ok()
}

/// `Infinity` becomes `u64::MAX`.
fn read_micros(micros: f64) -> Option<u64> {
    (micros >= 0.0).then_some(micros as u64)
}

fn write_micros(micros: u64) -> f64 {
    if micros == u64::MAX { f64::INFINITY } else { micros as f64 }
}

impl<T: FromJs> FromJs for Option<T> {
    fn from_js(value: &JsValue) -> Converted<Self> {
        if host::is_absent(value) { Ok(None) } else { T::from_js(value).map(Some) }
    }

    fn from_field(object: &JsValue, name: Name) -> Option<Self> {
        if name.is_in(object) { T::from_field(object, name).map(Some) } else { Some(None) }
    }
}

impl<T: ToJs> ToJs for Option<T> {
    fn to_js(&self) -> JsValue {
        self.as_ref().map_or(JsValue::UNDEFINED, T::to_js)
    }
}

impl<T: FromJs> FromJs for Vec<T> {
    fn from_js(array: &JsValue) -> Converted<Self> {
        let mut items = Self::new();
        for index in 0..read_field(array, "length")? {
            items.push(T::from_js(&host::item(array, index))?);
        }
        Ok(items)
    }
}

impl<T: ToJs> ToJs for Vec<T> {
    fn to_js(&self) -> JsValue {
        let array = host::array();
        for item in self {
            host::push(&array, item.to_js());
        }
        array
    }
}
