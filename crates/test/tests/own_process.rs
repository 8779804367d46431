//! libncssdk in the test's own process. This file has one test, because the test sets a variable of the process.

use std::ffi::{CStr, CString, c_char, c_void};
use std::os::unix::ffi::OsStringExt as _;
use std::sync::atomic::{AtomicU32, Ordering};

use quorate_test::Cluster;

type Callback = extern "C" fn(u32, u32, u32, u32, u32);
type Register = extern "C" fn(*const c_char, Callback, &mut u32) -> u32;
type Lock = extern "C" fn(u32, &[u8; 3], u32) -> u32;

static MEMBERS: AtomicU32 = AtomicU32::new(0);

extern "C" fn on_epoch(_handle: u32, _epoch: u32, members: u32, _failed: u32, _master: u32) {
    MEMBERS.store(members, Ordering::SeqCst);
}

fn symbol(name: &CStr) -> *mut c_void {
    let file = quorate_test::ncssdk_library().unwrap().into_os_string();
    let file = CString::new(file.into_vec()).unwrap();
    // SAFETY: both names are strings.
    let symbol = unsafe { libc::dlsym(libc::dlopen(file.as_ptr(), libc::RTLD_NOW), name.as_ptr()) };
    assert!(!symbol.is_null(), "{file:?} has no {name:?}");
    symbol
}

#[test]
fn epochs_have_arrived_after_wait_idle() -> quorate_test::Result {
    // SAFETY: ncssdk.h declares the function in this way.
    let register: Register = unsafe { std::mem::transmute(symbol(c"NCS_Register")) };
    // SAFETY: ncssdk.h declares the function in this way.
    let lock: Lock = unsafe { std::mem::transmute(symbol(c"NCS_Lock")) };
    let cluster = Cluster::start(3)?;
    // SAFETY: no other thread runs C code that reads the environment.
    unsafe { std::env::set_var("QUORATE_RUN_DIR", cluster.node(1).run_dir()?) };

    let mut handle = 0;
    assert_eq!(register(c"test".as_ptr(), on_epoch, &mut handle), 0);
    assert_eq!(lock(handle, b"job", 3), 0);
    let rounds = if std::env::var_os("QUORATE_LONG").is_some() {
        1000
    } else {
        20
    };
    for _ in 0..rounds {
        cluster.kill(&[3])?;
        cluster.wait_idle()?;
        assert_eq!(MEMBERS.load(Ordering::SeqCst), 0b011);
        cluster.up(&[3])?;
        cluster.wait_idle()?;
        assert_eq!(MEMBERS.load(Ordering::SeqCst), 0b111);
    }
    Ok(())
}
