//! A macro for an enum whose variants have names, so that a new variant is one row.
//!
//! The flight recorder depends on this crate, and its limit of 20 crates has no room for strum.

/// Defines an enum with a row of texts per variant, the array `ALL` of its variants, and a method per
/// column. The number after a method is the index of its column.
#[macro_export]
#[doc(hidden)]
macro_rules! enum_table {
    (
        $(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$doc:meta])* $variant:ident = $row:expr,)* }
        $(#[$all_meta:meta])* $all_vis:vis const ALL;
        $($(#[$method_meta:meta])* $method_vis:vis fn $method:ident = $column:literal;)*
    ) => {
        $(#[$meta])* $vis enum $name { $($(#[$doc])* $variant,)* }

        impl $name {
            $(#[$all_meta])* $all_vis const ALL: [$name; [$($name::$variant),*].len()] = [$($name::$variant),*];

            fn row(self) -> &'static [&'static str] {
                // All rows have one type, so the compiler rejects one that lacks a column.
                &[$($row),*][self as usize]
            }

            $($(#[$method_meta])* $method_vis fn $method(self) -> &'static str { self.row()[$column] })*
        }
    };
}
