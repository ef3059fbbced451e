//! Macros that turn a listing of a public API into code that compiles only against a compatible one.
//!
//! They check what a caller can write, not how an item is declared: a function may become more
//! general, and a type may move or become an alias. Generic parameters go in square brackets.

/// Calls each function of a type, trait or module with the listed argument and return types.
macro_rules! functions {
    ($owner:path { $(
        $name:ident $([$($generics:tt)*])? ($($argument:ident: $type:ty),*) $(-> $output:ty)?
        $(where [$($bounds:tt)*])?;
    )* }) => {
        const _: () = {
            use $owner as Owner;
            $(fn $name<$($($generics)*)?>($($argument: $type),*) $(-> $output)?
            where $($($bounds)*)? {
                Owner::$name($($argument),*)
            })*
        };
    };
}

/// Checks the types of a struct's public fields. Without a trailing `..` the list must be complete,
/// because callers can write a struct literal.
macro_rules! fields {
    ($name:ident { $($fields:tt)* } $($open:tt)?) => {
        fields!($name for $name [] { $($fields)* } $($open)?);
    };
    ($name:ident for $this:ty [$($generics:tt)*] { $($field:tt: $type:ty),* }) => {
        fields!($name for $this [$($generics)*] { $($field: $type),* } ..);
        const _: () = {
            fn literal<$($generics)*>() -> $this {
                $name { $($field: unreachable!()),* }
            }
        };
    };
    ($name:ident for $this:ty [$($generics:tt)*] { $($field:tt: $type:ty),* } ..) => {
        const _: () = {
            fn read<$($generics)*>(this: &$this) {
                $(let _: *const $type = &raw const this.$field;)*
            }
        };
    };
}

/// Constructs each variant of an enum. Without a trailing `..` the list must be complete, because
/// callers can write a `match` without a wildcard arm.
macro_rules! variants {
    ($name:ident { $($variants:tt)* } $($open:tt)?) => {
        variants!($name for $name [] { $($variants)* } $($open)?);
    };
    ($name:ident for $this:ty [$($generics:tt)*] { $(
        $variant:ident $(($($item:ty),*))? $({ $($field:ident: $type:ty),* })?
    ),* } $($open:tt)?) => {
        const _: () = {
            fn any<T>() -> T {
                unreachable!()
            }
            fn rebuild<$($generics)*>(this: $this) -> $this {
                match (this,) {
                    $(($name::$variant { .. },) => {
                        $name::$variant $(($(any::<$item>()),*))? $({ $($field: any::<$type>()),* })?
                    })*
                    $(($open) => any(),)?
                }
            }
        };
    };
}

/// Checks that a type implements the listed traits.
macro_rules! implements {
    ($this:ty $([$($generics:tt)*])?: $($bounds:tt)*) => {
        const _: () = {
            fn check<$($($generics)*,)? This: $($bounds)*>(_: This) {}
            fn call<$($($generics)*)?>(this: $this) {
                check(this);
            }
        };
    };
}
