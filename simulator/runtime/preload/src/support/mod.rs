//! The tools that all interposed functions need, because they may neither allocate nor have
//! destructors, and must not call themselves by accident.
//!
//! * `interpose` defines a function in place of the C library's, and finds the original.
//! * `kernel` and `fd` make system calls that no interposed function sees.
//! * `errno` reads, sets and preserves `errno`.
//! * `scratch` and `text` provide buffers and strings without the allocator.
//! * `cleanup` has handlers that take the place of destructors.

pub(crate) mod cleanup;
pub(crate) mod errno;
pub(crate) mod fd;
pub(crate) mod interpose;
pub(crate) mod kernel;
pub(crate) mod scratch;
pub(crate) mod text;
