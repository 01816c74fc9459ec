//! Macros that derive conversions and a TypeScript type from one list of fields.
//!
//! They work for the core's types too, which cannot have a derive attribute, and the compiler
//! checks the list against the type. Fields are matched by name, in any order. `name = field: Type`
//! renames a field or names a tuple's. The TypeScript type has the name by which the Rust type is
//! imported, and `bindgen/types.mjs` translates the spelling (`retry_after: Option<Micros>`).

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

macro_rules! read_field {
    ($name:ident: $Field:ty) => {
        <$Field as $crate::js::convert::FromJs>::read($crate::js::host::key!(stringify!($name)))
    };
}

macro_rules! write_field {
    ($name:ident: $Field:ty = $value:expr) => {
        <$Field as $crate::js::convert::ToJs>::write(
            $value,
            $crate::js::host::key!(stringify!($name)),
        )
    };
}

/// Represents a struct as a JavaScript object. `js_struct!(struct …)` also defines the struct.
macro_rules! js_struct {
    // With the keyword `struct`: defines the type, and continues with the next rule.
    ($(#[doc = $doc:literal])* struct $Type:ident: $($Trait:ident),+ {
        $($(#[doc = $field_doc:literal])* $name:ident: $Field:ty),* $(,)?
    }) => {
        $(#[doc = $doc])*
        pub(crate) struct $Type { $($(#[doc = $field_doc])* pub(crate) $name: $Field),* }

        $crate::js::declare::js_struct! {
            $(#[doc = $doc])* $Type: $($Trait),+ { $($(#[doc = $field_doc])* $name: $Field),* }
        }
    };
    // For an existing type: implements each listed trait, and declares the TypeScript interface.
    ($(#[doc = $doc:literal])* $Type:ident: $($Trait:ident),+ { $($fields:tt)* }) => {
        $crate::js::declare::js_struct!(@each [$($Trait)+] $Type { $($fields)* });
        $crate::js::declare::js_struct!(@type [$($doc)*] $Type { $($fields)* });
    };
    // The remaining rules are internal.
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
            #[inline(never)]
            fn read(key: $crate::js::host::Key) -> Self {
                $crate::js::host::open(key);
                let read = Self { $($name: $crate::js::declare::read_field!($name: $Field)),* };
                $crate::js::host::close();
                read
            }
        }
    };
    (@ToJs $Type:ident { $($(#[$_:meta])* $name:ident: $Field:ty),* $(,)? }) => {
        impl $crate::js::convert::ToJs for $Type {
            #[inline(never)]
            fn write(&self, key: $crate::js::host::Key) {
                $crate::js::host::put_object(key);
                $($crate::js::declare::write_field!($name: $Field = &self.$name);)*
                $crate::js::host::close();
            }
        }
    };
}

/// Represents an enum as a union of objects with a `kind`. `js_enum!(enum …)` also defines the
/// enum.
macro_rules! js_enum {
    // With the keyword `enum`: defines the type, and continues with the next rule.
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
    // For an existing type: implements each listed trait, and declares the TypeScript union.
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
    // The remaining rules are internal.
    (@each [$($Trait:ident)+] $Type:ident $variants:tt) => {
        $($crate::js::declare::js_enum!(@$Trait $Type $variants);)+
    };
    (@FromJs $Type:ident { $($Variant:ident { $($name:ident [$($field:tt)*] $Field:ty),* })* }) => {
        impl $crate::js::convert::FromJs for $Type {
            #[inline(never)]
            fn read(key: $crate::js::host::Key) -> Self {
                enum Position { $($Variant),* }

                let names = $crate::js::host::key!($(stringify!($Variant), " "),*);
                let read = match $crate::js::host::open_variant(key, names) {
                    $(position if position == Position::$Variant as u32 => {
                        $(let $name = $crate::js::declare::read_field!($name: $Field);)*
                        Self::$Variant { $($($field)* $name),* }
                    })*
                    _ => unreachable!(),
                };
                $crate::js::host::close();
                read
            }
        }
    };
    (@ToJs $Type:ident { $($Variant:ident { $($name:ident [$($field:tt)*] $Field:ty),* })* }) => {
        impl $crate::js::convert::ToJs for $Type {
            #[inline(never)]
            fn write(&self, key: $crate::js::host::Key) {
                match self {
                    $(Self::$Variant { $($($field)* $name),* } => {
                        $crate::js::host::put_variant(key, $crate::js::host::key!(stringify!($Variant)));
                        $($crate::js::declare::write_field!($name: $Field = $name);)*
                    })*
                    #[allow(unreachable_patterns, reason = "only some enums are non-exhaustive")]
                    _ => unreachable!(),
                }
                $crate::js::host::close();
            }
        }
    };
}

/// Represents an enum without fields as a union of strings.
macro_rules! js_strings {
    ($(#[doc = $doc:literal])* $Type:ident { $($Variant:ident),* $(,)? }) => {
        impl $crate::js::convert::FromJs for $Type {
            fn read(key: $crate::js::host::Key) -> Self {
                let names = $crate::js::host::key!($(stringify!($Variant), " "),*);
                [$(Self::$Variant),*][$crate::js::host::choice(key, names) as usize]
            }
        }

        impl $crate::js::convert::ToJs for $Type {
            fn write(&self, key: $crate::js::host::Key) {
                let name = match self {
                    $(Self::$Variant => $crate::js::host::key!(stringify!($Variant)),)*
                    #[allow(unreachable_patterns, reason = "only some enums are non-exhaustive")]
                    _ => unreachable!(),
                };
                $crate::js::host::put_name(key, name);
            }
        }

        $crate::js::declare::typescript!(
            $crate::js::declare::jsdoc!($($doc)*), "export type ", stringify!($Type), " =",
            $(" | \"", stringify!($Variant), "\"",)* ";"
        );
    };
}

pub(crate) use {js_enum, js_strings, js_struct, jsdoc, read_field, typescript, write_field};
