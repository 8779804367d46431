//! The tools that all interposed functions need: the original functions, direct system calls,
//! `errno`, buffers without the allocator, and cleanup handlers.

pub(crate) mod cleanup;
pub(crate) mod errno;
pub(crate) mod fd;
pub(crate) mod interpose;
pub(crate) mod kernel;
pub(crate) mod scratch;
pub(crate) mod text;
