//! A static library with a Rust runtime of its own.

#[unsafe(no_mangle)]
pub extern "C" fn catches_own_panic() -> i32 {
    std::panic::catch_unwind(|| panic!("expected"))
        .is_err()
        .into()
}
