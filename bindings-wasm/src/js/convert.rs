//! The conversion traits, and their implementations for simple values.

use alloc::{string::String, vec::Vec};
use core::time::Duration;

use tenure_core::{Instant, Nonce, Token};
use wasm_bindgen::JsValue;

use super::host::{self, Key, index, key};

/// A value, or the JavaScript error to throw.
pub(crate) type Converted<T> = Result<T, JsValue>;

/// A type that JavaScript can pass in.
pub(crate) trait FromJs: Sized {
    /// Reads a field of the open object. If it is invalid, the result is arbitrary.
    fn read(key: Key) -> Self;

    fn from_js(value: &JsValue) -> Converted<Self> {
        host::load(value);
        let read = Self::read(index(0));
        host::unload().map_or(Ok(read), Err)
    }
}

/// A type that JavaScript can receive.
pub(crate) trait ToJs {
    /// Writes a field of the open object.
    fn write(&self, key: Key);

    fn to_js(&self) -> JsValue {
        host::load(&JsValue::UNDEFINED);
        self.write(index(0));
        host::take()
    }
}

/// A `Uint8Array`.
pub(crate) struct Bytes(pub(crate) Vec<u8>);

/// A `bigint` of 128 bits. The first byte is the highest, so that it prints in hexadecimal as a
/// store shows it.
pub(crate) type Entropy = [u8; 16];

// Implements `FromJs` and `ToJs` for each listed type, from the bodies of `read` and `write`.
macro_rules! conversions {
    ($($Type:ty { read($from:pat) $read:block write($this:pat, $to:pat) $write:block })*) => {$(
        impl FromJs for $Type {
            #[inline(never)]
            fn read($from: Key) -> Self $read
        }

        impl ToJs for $Type {
            #[inline(never)]
            fn write(&self, $to: Key) {
                let $this = self;
                $write
            }
        }
    )*};
}

conversions! {
    () {
        read(_) {}
        write((), key) { host::put_undefined(key) }
    }
    bool {
        read(key) { host::flag(key) }
        write(&flag, key) { host::put_flag(key, flag) }
    }
    u8 {
        read(key) { host::whole(key, Self::MAX.into()) as Self }
        write(&number, key) { host::put_number(key, number.into()) }
    }
    u32 {
        read(key) { host::whole(key, Self::MAX) }
        write(&number, key) { host::put_number(key, number.into()) }
    }
    u64 {
        read(key) { host::wide(key) }
        write(&number, key) { host::put_bits(key, 0, number) }
    }
    String {
        read(key) { host::text(key) }
        write(text, key) { host::put_text(key, text) }
    }
    Bytes {
        read(key) { Self(host::bytes(key)) }
        write(bytes, key) { host::put_bytes(key, &bytes.0) }
    }
    Entropy {
        read(key) {
            (u128::from(host::bits(key, 64)) << 64 | u128::from(host::bits(key, 0))).to_be_bytes()
        }
        write(&bytes, key) {
            let bits = u128::from_be_bytes(bytes);
            host::put_bits(key, (bits >> 64) as u64, bits as u64);
        }
    }
    Nonce {
        read(key) { Self::from_bytes(Entropy::read(key)) }
        write(nonce, key) { nonce.to_bytes().write(key) }
    }
    Token {
        read(key) { Self::new(host::token(key)).unwrap_or(Self::MIN) }
        write(token, key) { token.get().write(key) }
    }
    // The casts saturate, so `Infinity` becomes `u64::MAX`.
    Instant {
        read(key) { Self::from_micros(host::micros(key) as u64) }
        write(instant, key) { host::put_number(key, instant.as_micros() as f64) }
    }
    Duration {
        read(key) { Self::from_micros(host::micros(key) as u64) }
        write(span, key) {
            host::put_number(key, span.as_secs() as f64 * 1e6 + f64::from(span.subsec_micros()));
        }
    }
}

impl ToJs for str {
    fn write(&self, key: Key) {
        host::put_text(key, self);
    }
}

impl<T: FromJs> FromJs for Option<T> {
    #[inline(never)]
    fn read(key: Key) -> Self {
        host::has(key).then(|| T::read(key))
    }
}

impl<T: ToJs> ToJs for Option<T> {
    #[inline(never)]
    fn write(&self, key: Key) {
        match self {
            Some(value) => value.write(key),
            None => host::put_undefined(key),
        }
    }
}

impl<T: FromJs> FromJs for Vec<T> {
    fn read(key: Key) -> Self {
        host::open(key);
        let items = (0..u32::read(key!("length"))).map(|at| T::read(index(at))).collect();
        host::close();
        items
    }
}

impl<T: ToJs> ToJs for Vec<T> {
    fn write(&self, key: Key) {
        host::put_array(key);
        for (item, position) in self.iter().zip(0..) {
            item.write(index(position));
        }
        host::close();
    }
}
