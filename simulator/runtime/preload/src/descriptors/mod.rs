//! Protects the descriptors that this library needs from a program that closes or replaces them.
//!
//! * `private` keeps the library's own descriptors, such as its sockets to the simulator, at high
//!   numbers and hidden from the program.
//! * `awaited` keeps a file of the program open while a thread waits for it.
//! * `close` interposes `close`, `dup2` and related functions, and applies both protections.

pub(crate) mod awaited;
pub(crate) mod close;
pub(crate) mod private;
