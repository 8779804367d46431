//! Writes the backtraces of crashes, and makes debuggers and sanitizers work with this library.
//!
//! * `backtrace` makes a crashing process write its stack to a file.
//! * `debugger` holds a new program until a debugger has attached.
//! * `sanitizers` lets programs with a sanitizer start, and records the sanitizer's reports.
//! * `static_tsan` keeps condition variables in virtual time in a program that contains
//!   ThreadSanitizer's runtime.

pub(crate) mod backtrace;
pub(crate) mod debugger;
pub(crate) mod sanitizers;
pub(crate) mod static_tsan;
