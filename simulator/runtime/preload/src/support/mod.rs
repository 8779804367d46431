//! What interposing requires: the original functions, `errno`, buffers and cleanup handlers.

pub(crate) mod cleanup;
pub(crate) mod errno;
pub(crate) mod original;
pub(crate) mod scratch;
pub(crate) mod text;
