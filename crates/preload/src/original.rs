//! Interposes functions of the C library, and finds the originals.
//!
//! `dlsym` may allocate and lock, which a signal handler must not do. Therefore all originals are looked up when this
//! library is initialized. Only earlier calls, from constructors of other libraries, look up their own.

use std::ffi::CStr;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicPtr, Ordering};

use libc::{
    FILE, c_char, c_int, c_long, c_uint, c_void, clock_t, clockid_t, epoll_event, fd_set, iovec,
    itimerspec, itimerval, mmsghdr, mqd_t, msghdr, nfds_t, pid_t, pollfd, pthread_cond_t,
    pthread_mutex_t, pthread_rwlock_t, pthread_t, sem_t, sembuf, sigevent, siginfo_t, sigset_t,
    size_t, sockaddr, socklen_t, ssize_t, time_t, timer_t, timespec, timeval, timex, tms, uid_t,
    useconds_t, utsname,
};

use crate::environment::Strings;

/// A function of the C library, of type `F`.
pub(crate) struct Original<F> {
    name: &'static CStr,
    address: AtomicPtr<c_void>,
    function: PhantomData<F>,
}

impl<F: Copy> Original<F> {
    const fn new(name: &'static CStr) -> Self {
        const { assert!(size_of::<F>() == size_of::<*mut c_void>()) };
        Self {
            name,
            address: AtomicPtr::new(std::ptr::null_mut()),
            function: PhantomData,
        }
    }

    /// The function, or `None` if the C library is too old to have it.
    pub(crate) fn get(&self) -> Option<F> {
        let mut address = self.address.load(Ordering::Relaxed);
        if address.is_null() {
            address = find(self.name);
            self.address.store(address, Ordering::Relaxed);
        }
        if address.is_null() {
            return None;
        }
        // SAFETY: `F` is the type of the function of this name, a pointer by the assertion above.
        Some(unsafe { std::mem::transmute_copy::<*mut c_void, F>(&address) })
    }
}

/// Functions with an obsolete version that has other data structures, by their prefix, and their current version.
/// Before glibc 2.36, `dlsym` with `RTLD_NEXT` returns the obsolete one (bug 14932). Newer architectures have neither.
const VERSIONS: [(&[u8], &CStr); 3] = [
    (b"posix_spawn", c"GLIBC_2.15"),
    (b"pthread_cond_", c"GLIBC_2.3.2"),
    (b"timer_", c"GLIBC_2.3.3"),
];

/// The address of a function in the libraries after this one, or null.
fn find(name: &CStr) -> *mut c_void {
    for (prefix, version) in VERSIONS {
        if name.to_bytes().starts_with(prefix) {
            // SAFETY: both strings are terminated.
            let address = unsafe { libc::dlvsym(libc::RTLD_NEXT, name.as_ptr(), version.as_ptr()) };
            if !address.is_null() {
                return address;
            }
        }
    }
    // SAFETY: the name is terminated.
    unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) }
}

/// Defines functions that take the place of the C library's. If the body returns `None`, the original is called
/// with the same arguments; `missing` is the result if the C library is too old to have it.
macro_rules! interpose {
    (missing $missing:expr; $(
        $(#[$attribute:meta])*
        fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty $body:block
    )*) => {$(
        $(#[$attribute])*
        /// # Safety
        ///
        /// As for the C library's function.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C-unwind" fn $name($($argument: $type),*) -> $result {
            let body = || -> Option<$result> { $body };
            if let Some(result) = body() {
                return result;
            }
            let Some(original) = $crate::original::$name.get() else {
                return $missing as $result;
            };
            // SAFETY: the caller's own arguments.
            unsafe { original($($argument),*) }
        }
    )*};
}
pub(crate) use interpose;

macro_rules! originals {
    ($($name:ident $arguments:tt -> $result:ty;)*) => {
        $(
            #[allow(non_upper_case_globals, reason = "named as the function")]
            pub(crate) static $name: Original<unsafe extern "C-unwind" fn $arguments -> $result> =
                Original::new(match CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()) {
                    Ok(name) => name,
                    Err(_) => unreachable!(),
                });
        )*

        extern "C" fn look_up() {
            $($name.get();)*
        }
    };
}

originals! {
    socket(c_int, c_int, c_int) -> c_int;
    connect(c_int, *const sockaddr, socklen_t) -> c_int;
    posix_fallocate(c_int, libc::off_t, libc::off_t) -> c_int;
    posix_fallocate64(c_int, libc::off_t, libc::off_t) -> c_int;
    clock_gettime(clockid_t, *mut timespec) -> c_int;
    gettimeofday(*mut timeval, *mut c_void) -> c_int;
    time(*mut time_t) -> time_t;
    times(*mut tms) -> clock_t;
    timespec_get(*mut timespec, c_int) -> c_int;
    ftime(*mut c_void) -> c_int;
    sysinfo(*mut libc::sysinfo) -> c_int;
    adjtimex(*mut timex) -> c_int;
    ntp_adjtime(*mut timex) -> c_int;
    clock_adjtime(clockid_t, *mut timex) -> c_int;
    ntp_gettime(*mut timeval) -> c_int;
    ntp_gettimex(*mut timeval) -> c_int;
    sleep(c_uint) -> c_uint;
    usleep(useconds_t) -> c_int;
    nanosleep(*const timespec, *mut timespec) -> c_int;
    clock_nanosleep(clockid_t, c_int, *const timespec, *mut timespec) -> c_int;
    thrd_sleep(*const timespec, *mut timespec) -> c_int;
    poll(*mut pollfd, nfds_t, c_int) -> c_int;
    ppoll(*mut pollfd, nfds_t, *const timespec, *const sigset_t) -> c_int;
    __poll_chk(*mut pollfd, nfds_t, c_int, size_t) -> c_int;
    __ppoll_chk(*mut pollfd, nfds_t, *const timespec, *const sigset_t, size_t) -> c_int;
    select(c_int, *mut fd_set, *mut fd_set, *mut fd_set, *mut timeval) -> c_int;
    pselect(c_int, *mut fd_set, *mut fd_set, *mut fd_set, *const timespec, *const sigset_t) -> c_int;
    epoll_wait(c_int, *mut epoll_event, c_int, c_int) -> c_int;
    epoll_pwait(c_int, *mut epoll_event, c_int, c_int, *const sigset_t) -> c_int;
    epoll_pwait2(c_int, *mut epoll_event, c_int, *const timespec, *const sigset_t) -> c_int;
    sem_timedwait(*mut sem_t, *const timespec) -> c_int;
    sem_clockwait(*mut sem_t, clockid_t, *const timespec) -> c_int;
    pthread_cond_signal(*mut pthread_cond_t) -> c_int;
    pthread_cond_broadcast(*mut pthread_cond_t) -> c_int;
    pthread_cond_timedwait(*mut pthread_cond_t, *mut pthread_mutex_t, *const timespec) -> c_int;
    pthread_cond_clockwait(*mut pthread_cond_t, *mut pthread_mutex_t, clockid_t, *const timespec) -> c_int;
    cnd_signal(*mut c_void) -> c_int;
    cnd_broadcast(*mut c_void) -> c_int;
    cnd_timedwait(*mut c_void, *mut c_void, *const timespec) -> c_int;
    pthread_mutex_timedlock(*mut pthread_mutex_t, *const timespec) -> c_int;
    pthread_mutex_clocklock(*mut pthread_mutex_t, clockid_t, *const timespec) -> c_int;
    mtx_timedlock(*mut c_void, *const timespec) -> c_int;
    pthread_rwlock_timedrdlock(*mut pthread_rwlock_t, *const timespec) -> c_int;
    pthread_rwlock_timedwrlock(*mut pthread_rwlock_t, *const timespec) -> c_int;
    pthread_rwlock_clockrdlock(*mut pthread_rwlock_t, clockid_t, *const timespec) -> c_int;
    pthread_rwlock_clockwrlock(*mut pthread_rwlock_t, clockid_t, *const timespec) -> c_int;
    pthread_timedjoin_np(pthread_t, *mut *mut c_void, *const timespec) -> c_int;
    pthread_clockjoin_np(pthread_t, *mut *mut c_void, clockid_t, *const timespec) -> c_int;
    mq_timedreceive(mqd_t, *mut c_char, size_t, *mut c_uint, *const timespec) -> ssize_t;
    mq_timedsend(mqd_t, *const c_char, size_t, c_uint, *const timespec) -> c_int;
    semtimedop(c_int, *mut sembuf, size_t, *const timespec) -> c_int;
    sigtimedwait(*const sigset_t, *mut siginfo_t, *const timespec) -> c_int;
    sigwaitinfo(*const sigset_t, *mut siginfo_t) -> c_int;
    sigaction(c_int, *const libc::sigaction, *mut libc::sigaction) -> c_int;
    aio_suspend(*const c_void, c_int, *const timespec) -> c_int;
    aio_suspend64(*const c_void, c_int, *const timespec) -> c_int;
    gai_suspend(*const c_void, c_int, *const timespec) -> c_int;
    alarm(c_uint) -> c_uint;
    setitimer(c_int, *const itimerval, *mut itimerval) -> c_int;
    getitimer(c_int, *mut itimerval) -> c_int;
    timer_create(clockid_t, *mut sigevent, *mut timer_t) -> c_int;
    timer_settime(timer_t, c_int, *const itimerspec, *mut itimerspec) -> c_int;
    timer_gettime(timer_t, *mut itimerspec) -> c_int;
    timer_getoverrun(timer_t) -> c_int;
    timer_delete(timer_t) -> c_int;
    ualarm(useconds_t, useconds_t) -> useconds_t;
    timerfd_create(clockid_t, c_int) -> c_int;
    timerfd_settime(c_int, c_int, *const itimerspec, *mut itimerspec) -> c_int;
    timerfd_gettime(c_int, *mut itimerspec) -> c_int;
    execve(*const c_char, Strings, Strings) -> c_int;
    execvpe(*const c_char, Strings, Strings) -> c_int;
    execveat(c_int, *const c_char, Strings, Strings, c_int) -> c_int;
    fexecve(c_int, Strings, Strings) -> c_int;
    posix_spawn(*mut pid_t, *const c_char, *const c_void, *const c_void, Strings, Strings) -> c_int;
    posix_spawnp(*mut pid_t, *const c_char, *const c_void, *const c_void, Strings, Strings) -> c_int;
    pidfd_spawn(*mut c_int, *const c_char, *const c_void, *const c_void, Strings, Strings) -> c_int;
    pidfd_spawnp(*mut c_int, *const c_char, *const c_void, *const c_void, Strings, Strings) -> c_int;
    system(*const c_char) -> c_int;
    popen(*const c_char, *const c_char) -> *mut FILE;
    wordexp(*const c_char, *mut c_void, c_int) -> c_int;
    uname(*mut utsname) -> c_int;
    gethostname(*mut c_char, size_t) -> c_int;
    __gethostname_chk(*mut c_char, size_t, size_t) -> c_int;
    getrandom(*mut c_void, size_t, c_uint) -> ssize_t;
    getentropy(*mut c_void, size_t) -> c_int;
    _Fork() -> pid_t;
    open(*const c_char, c_int, ...) -> c_int;
    open64(*const c_char, c_int, ...) -> c_int;
    openat(c_int, *const c_char, c_int, ...) -> c_int;
    openat64(c_int, *const c_char, c_int, ...) -> c_int;
    __open_2(*const c_char, c_int) -> c_int;
    __open64_2(*const c_char, c_int) -> c_int;
    __openat_2(c_int, *const c_char, c_int) -> c_int;
    __openat64_2(c_int, *const c_char, c_int) -> c_int;
    fopen(*const c_char, *const c_char) -> *mut FILE;
    fopen64(*const c_char, *const c_char) -> *mut FILE;
    fread(*mut c_void, size_t, size_t, *mut FILE) -> size_t;
    fread_unlocked(*mut c_void, size_t, size_t, *mut FILE) -> size_t;
    __fread_chk(*mut c_void, size_t, size_t, size_t, *mut FILE) -> size_t;
    __fread_unlocked_chk(*mut c_void, size_t, size_t, size_t, *mut FILE) -> size_t;
    read(c_int, *mut c_void, size_t) -> ssize_t;
    __read_chk(c_int, *mut c_void, size_t, size_t) -> ssize_t;
    readv(c_int, *const iovec, c_int) -> ssize_t;
    write(c_int, *const c_void, size_t) -> ssize_t;
    writev(c_int, *const iovec, c_int) -> ssize_t;
    setsockopt(c_int, c_int, c_int, *const c_void, socklen_t) -> c_int;
    accept(c_int, *mut sockaddr, *mut socklen_t) -> c_int;
    accept4(c_int, *mut sockaddr, *mut socklen_t, c_int) -> c_int;
    recv(c_int, *mut c_void, size_t, c_int) -> ssize_t;
    __recv_chk(c_int, *mut c_void, size_t, size_t, c_int) -> ssize_t;
    recvfrom(c_int, *mut c_void, size_t, c_int, *mut sockaddr, *mut socklen_t) -> ssize_t;
    __recvfrom_chk(c_int, *mut c_void, size_t, size_t, c_int, *mut sockaddr, *mut socklen_t) -> ssize_t;
    recvmsg(c_int, *mut msghdr, c_int) -> ssize_t;
    recvmmsg(c_int, *mut mmsghdr, c_uint, c_int, *mut timespec) -> c_int;
    send(c_int, *const c_void, size_t, c_int) -> ssize_t;
    sendto(c_int, *const c_void, size_t, c_int, *const sockaddr, socklen_t) -> ssize_t;
    sendmsg(c_int, *const msghdr, c_int) -> ssize_t;
    sendmmsg(c_int, *mut mmsghdr, c_uint, c_int) -> c_int;
    chroot(*const c_char) -> c_int;
    pivot_root(*const c_char, *const c_char) -> c_int;
    setns(c_int, c_int) -> c_int;
    setuid(uid_t) -> c_int;
    seteuid(uid_t) -> c_int;
    setreuid(uid_t, uid_t) -> c_int;
    setresuid(uid_t, uid_t, uid_t) -> c_int;
    setfsuid(uid_t) -> c_int;
    syscall(c_long, usize, usize, usize, usize, usize, usize) -> c_long;
}

#[used]
#[unsafe(link_section = ".init_array")]
static LOOK_UP: extern "C" fn() = look_up;
