//! What interposing requires: the original functions, `errno`, buffers and cleanup handlers.

pub(crate) mod cleanup;
pub(crate) mod errno;
pub(crate) mod fd;
pub(crate) mod kernel;
pub(crate) mod interpose;
pub(crate) mod scratch;
pub(crate) mod text;
