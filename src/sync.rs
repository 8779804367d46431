//! Selects the atomic types, so that `tests/dropin/loom` can model-check this crate's lock-free
//! code. Other builds use the standard library's atomics.

#[cfg(loom)]
pub(crate) use loom::sync::atomic::{AtomicBool, AtomicPtr, AtomicU32, AtomicU64, Ordering};
#[cfg(not(loom))]
pub(crate) use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU32, AtomicU64, Ordering};

/// Defines a `const fn`, or a plain `fn` under loom, whose atomics have no const constructors.
macro_rules! const_fn {
    ($(#[$attribute:meta])* $visibility:vis const fn $($rest:tt)*) => {
        #[cfg(not(loom))]
        $(#[$attribute])*
        $visibility const fn $($rest)*
        #[cfg(loom)]
        $(#[$attribute])*
        $visibility fn $($rest)*
    };
}
pub(crate) use const_fn;

/// Builds `[value; len]`, also under loom, whose atomics have no const constructors.
macro_rules! array {
    ($value:expr; $len:expr) => {{
        #[cfg(not(loom))]
        let array = [const { $value }; $len];
        #[cfg(loom)]
        let array: [_; $len] = std::array::from_fn(|_| $value);
        array
    }};
}
pub(crate) use array;
