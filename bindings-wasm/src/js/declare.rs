//! Macros that derive conversions and a TypeScript type from one list of fields.
//!
//! They work for the core's types too, which cannot have a derive attribute, and the compiler checks
//! the list against the type. Fields are matched by name, in any order. `name = field: Type` renames
//! a field or names a tuple's. The TypeScript type has the name by which the Rust type is imported,
//! and `bindgen/types.mjs` translates the spelling (`retry_after: Option<Micros>`).

/// Adds text to the generated type declarations.
macro_rules! typescript {
    ($($text:tt)*) => {
        const _: () = {
            #[wasm_bindgen::prelude::wasm_bindgen(typescript_custom_section)]
            const TEXT: &str = concat!($($text)*);
        };
    };
}

/// Expands to a JSDoc comment, if there is any text.
macro_rules! jsdoc {
    () => { "" };
    ($($line:literal)+) => { concat!("/**", $($line,)+ " */\n") };
}

/// A struct as an object. `js_struct!(struct …)` also defines the struct.
macro_rules! js_struct {
    ($(#[doc = $doc:literal])* struct $Type:ident: $($Trait:ident),+ {
        $($(#[doc = $field_doc:literal])* $name:ident: $Field:ty),* $(,)?
    }) => {
        $(#[doc = $doc])*
        pub(crate) struct $Type { $($(#[doc = $field_doc])* pub(crate) $name: $Field),* }

        $crate::js::declare::js_struct! {
            $(#[doc = $doc])* $Type: $($Trait),+ { $($(#[doc = $field_doc])* $name: $Field),* }
        }
    };
    ($(#[doc = $doc:literal])* $Type:ident: $($Trait:ident),+ { $($fields:tt)* }) => {
        $crate::js::declare::js_struct!(@each [$($Trait)+] $Type { $($fields)* });
        $crate::js::declare::js_struct!(@type [$($doc)*] $Type { $($fields)* });
    };
    (@each [$($Trait:ident)+] $Type:ident $fields:tt) => {
        $($crate::js::declare::js_struct!(@$Trait $Type $fields);)+
    };
    (@type [$($doc:literal)*] $Type:ident {
        $($(#[doc = $field_doc:literal])* $name:ident: $Field:ty),* $(,)?
    }) => {
        $crate::js::declare::typescript!(
            $crate::js::declare::jsdoc!($($doc)*), "export interface ", stringify!($Type), " {\n",
            $(
                $crate::js::declare::jsdoc!($($field_doc)*),
                stringify!($name), ": ", stringify!($Field), ";\n",
            )*
            "}"
        );
    };
    (@FromJs $Type:ident { $($(#[$_:meta])* $name:ident: $Field:ty),* $(,)? }) => {
        impl $crate::js::convert::FromJs for $Type {
            fn from_js(object: &wasm_bindgen::JsValue) -> $crate::js::convert::Converted<Self> {
                Ok(Self {
                    $($name: $crate::js::convert::read_field::<$Field>(object, stringify!($name))?),*
                })
            }
        }
    };
    (@ToJs $Type:ident { $($(#[$_:meta])* $name:ident: $Field:ty),* $(,)? }) => {
        impl $crate::js::convert::ToJs for $Type {
            fn to_js(&self) -> wasm_bindgen::JsValue {
                let object = $crate::js::host::object();
                $($crate::js::convert::write_field::<$Field>(&object, stringify!($name), &self.$name);)*
                object
            }
        }
    };
}

/// An enum as a union of objects with a `kind`. `js_enum!(enum …)` also defines the enum.
macro_rules! js_enum {
    ($(#[doc = $doc:literal])* enum $Type:ident: $($Trait:ident),+ {
        $($(#[doc = $variant_doc:literal])* $Variant:ident $({ $($fields:tt)* })?),* $(,)?
    }) => {
        $(#[doc = $doc])*
        pub(crate) enum $Type { $($(#[doc = $variant_doc])* $Variant $({ $($fields)* })?),* }

        $crate::js::declare::js_enum! {
            $(#[doc = $doc])* $Type: $($Trait),+ {
                $($(#[doc = $variant_doc])* $Variant $({ $($fields)* })?),*
            }
        }
    };
    ($(#[doc = $doc:literal])* $Type:ident: $($Trait:ident),+ {
        $(
            $(#[doc = $variant_doc:literal])* $Variant:ident
            $({ $($name:ident $(= $field:tt)?: $Field:ty),* $(,)? })?
        ),* $(,)?
    }) => {
        $crate::js::declare::js_enum!(@each [$($Trait)+] $Type {
            $($Variant { $($($name [$($field:)?] $Field),*)? })*
        });
        $crate::js::declare::typescript!(
            $crate::js::declare::jsdoc!($($doc)*), "export type ", stringify!($Type), " =",
            $(
                "\n", $crate::js::declare::jsdoc!($($variant_doc)*),
                "| { kind: \"", stringify!($Variant), "\";",
                $($(" ", stringify!($name), ": ", stringify!($Field), ";",)*)?
                " }",
            )*
            ";"
        );
    };
    (@each [$($Trait:ident)+] $Type:ident $variants:tt) => {
        $($crate::js::declare::js_enum!(@$Trait $Type $variants);)+
    };
    (@FromJs $Type:ident { $($Variant:ident { $($name:ident [$($field:tt)*] $Field:ty),* })* }) => {
        impl $crate::js::convert::FromJs for $Type {
            fn from_js(object: &wasm_bindgen::JsValue) -> $crate::js::convert::Converted<Self> {
                let names = $crate::js::host::Name(concat!($(stringify!($Variant), " "),*));
                let mut remaining = names.kind_position(object) + 1;
                $(
                    remaining -= 1;
                    if remaining == 0 {
                        $(let $name = $crate::js::convert::read_field::<$Field>(object, stringify!($name))?;)*
                        return Ok(Self::$Variant { $($($field)* $name),* });
                    }
                )*
                Err(names.none_of(&$crate::js::host::Name("kind").get(object)))
            }
        }
    };
    (@ToJs $Type:ident { $($Variant:ident { $($name:ident [$($field:tt)*] $Field:ty),* })* }) => {
        impl $crate::js::convert::ToJs for $Type {
            fn to_js(&self) -> wasm_bindgen::JsValue {
                match self {
                    $(Self::$Variant { $($($field)* $name),* } => {
                        let object = $crate::js::convert::variant(stringify!($Variant));
                        $($crate::js::convert::write_field::<$Field>(&object, stringify!($name), $name);)*
                        object
                    })*
                    #[allow(unreachable_patterns, reason = "only some enums are non-exhaustive")]
                    _ => unreachable!("a variant is missing from the declaration"),
                }
            }
        }
    };
}

/// An enum without fields as a union of strings.
macro_rules! js_strings {
    ($(#[doc = $doc:literal])* $Type:ident { $($Variant:ident),* $(,)? }) => {
        impl $crate::js::convert::FromJs for $Type {
            fn from_js(value: &wasm_bindgen::JsValue) -> $crate::js::convert::Converted<Self> {
                let names = $crate::js::host::Name(concat!($(stringify!($Variant), " "),*));
                let position = usize::try_from(names.position(value)).ok();
                let found = position.and_then(|position| [$(Self::$Variant),*].get(position).copied());
                found.ok_or_else(|| names.none_of(value))
            }
        }

        impl $crate::js::convert::ToJs for $Type {
            fn to_js(&self) -> wasm_bindgen::JsValue {
                let name = match self {
                    $(Self::$Variant => stringify!($Variant),)*
                    #[allow(unreachable_patterns, reason = "only some enums are non-exhaustive")]
                    _ => unreachable!("a variant is missing from the declaration"),
                };
                $crate::js::host::Name(name).to_js()
            }
        }

        $crate::js::declare::typescript!(
            $crate::js::declare::jsdoc!($($doc)*), "export type ", stringify!($Type), " =",
            $(" | \"", stringify!($Variant), "\"",)* ";"
        );
    };
}

pub(crate) use {js_enum, js_strings, js_struct, jsdoc, typescript};
