//! Replaces the system's random bytes and clocks.
//!
//! This program defines `getrandom`, `clock_gettime`, `getpid` and `syscall` itself, for the whole process. The standard library,
//! tokio, openraft and the cryptography of TLS therefore all draw from the seed and see the simulated clock.
#![allow(unsafe_code)]

use std::os::fd::{AsRawFd as _, BorrowedFd};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// Whether the simulation is on.
static ON: AtomicBool = AtomicBool::new(false);
static RANDOM: AtomicU64 = AtomicU64::new(0);
/// The true time of the simulation, in nanoseconds.
static NOW_NS: AtomicU64 = AtomicU64::new(0);
/// Difference between the wall clock of the running machine and true time.
static WALL_NS: AtomicI64 = AtomicI64::new(0);
/// The second at which all wall clocks stand, or 0.
static STOPPED_S: AtomicI64 = AtomicI64::new(0);
static PROCESS_ID: AtomicI32 = AtomicI32::new(1);

/// The wall clock starts on 15 June 2026 (UTC). The monotonic clock has then run for a day.
const WALL_START_NS: u64 = 1_781_481_600_000_000_000;
const MONOTONIC_START_NS: u64 = 86_400_000_000_000;

/// Variables that hide the processor's own random numbers from AWS-LC, which mixes them into every
/// key. They have the bits of RDRAND on x86-64 and of RNDR on Arm. It reads them before `main`.
pub const MASKS: [(&str, &str); 2] = [
    ("OPENSSL_ia32cap", "~0x4000000000000000"),
    ("OPENSSL_armcap", "~0x20000"),
];

/// Replaces the program with itself, unless it has the [`MASKS`].
///
/// # Errors
/// If the program can't be started again.
pub fn hide_hardware_random() -> std::io::Result<()> {
    let is_set = |(name, mask): &(&str, &str)| std::env::var(name).is_ok_and(|it| it == *mask);
    if MASKS.iter().all(is_set) {
        return Ok(());
    }
    let mut again = Command::new(std::env::current_exe()?);
    Err(again.args(std::env::args_os().skip(1)).envs(MASKS).exec())
}

/// Starts the simulation with a seed. It stays on until the process ends.
pub fn simulate(seed: u64) {
    RANDOM.store(seed, Ordering::Relaxed);
    ON.store(true, Ordering::Relaxed);
    // Seeds only this thread, but there is only one.
    fastrand::seed(seed);
}

/// Returns the true time of the simulation, in nanoseconds.
pub fn now_ns() -> u64 {
    NOW_NS.load(Ordering::Relaxed)
}

/// Sets the true time.
pub fn set_now_ns(now_ns: u64) {
    NOW_NS.store(now_ns, Ordering::Relaxed);
}

/// Sets the difference between the wall clock and true time.
pub fn set_wall_ns(offset_ns: i64) {
    WALL_NS.store(offset_ns, Ordering::Relaxed);
}

/// Stops all wall clocks within a second since 1970. Other clocks go on.
pub fn stop_wall_clocks(unix_s: i64) {
    STOPPED_S.store(unix_s, Ordering::Relaxed);
}

/// Gives the process another id, as a new command has.
pub fn next_process_id() {
    PROCESS_ID.fetch_add(1, Ordering::Relaxed);
}

/// Returns the real processor time that this process has used.
pub fn processor_time() -> Duration {
    let mut used = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    let clock = libc::CLOCK_PROCESS_CPUTIME_ID;
    unsafe { libc::syscall(libc::SYS_clock_gettime, clock, &raw mut used) };
    Duration::new(used.tv_sec as u64, used.tv_nsec as u32)
}

/// Lets the kernel end this process once it has used this much processor time.
pub fn limit_processor_time(limit: Duration) {
    let limit = libc::rlimit {
        rlim_cur: limit.as_secs(),
        rlim_max: limit.as_secs(),
    };
    unsafe { libc::setrlimit(libc::RLIMIT_CPU, &raw const limit) };
}

/// Makes these files the process's stdin, stdout and stderr.
pub fn redirect(streams: [BorrowedFd<'_>; 3]) {
    for (number, file) in (0..).zip(streams) {
        assert_eq!(unsafe { libc::dup2(file.as_raw_fd(), number) }, number);
    }
}

/// Sets a variable of the environment. No other thread runs while the simulation does.
pub fn set_variable(name: &str, value: &str) {
    unsafe { std::env::set_var(name, value) };
}

/// Ends the process without the destructors of its thread-local values.
pub fn exit(code: i32) -> ! {
    unsafe { libc::_exit(code) }
}

fn next() -> u64 {
    let seed = RANDOM.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed);
    let mixed = (seed ^ (seed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Replaces `getrandom(2)`.
///
/// # Safety
///
/// The same as in C: `buffer` must have room for `length` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
    if !ON.load(Ordering::Relaxed) {
        return unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) as isize };
    }
    for at in 0..length {
        unsafe { buffer.add(at).write(next() as u8) };
    }
    length as isize
}

/// Replaces `syscall(2)`, because AWS-LC asks for its random bytes by the number of the system call. Every other number
/// goes to the C library.
///
/// # Safety
///
/// The same as in C. The C function takes any number of arguments, but no system call has more than six. On Linux,
/// they arrive in the same registers either way.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn syscall(
    number: libc::c_long,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> libc::c_long {
    type Syscall = unsafe extern "C" fn(
        libc::c_long,
        usize,
        usize,
        usize,
        usize,
        usize,
        usize,
    ) -> libc::c_long;
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    if number == libc::SYS_getrandom && ON.load(Ordering::Relaxed) {
        return unsafe { getrandom(a as *mut u8, b, c as u32) as libc::c_long };
    }
    let mut next = NEXT.load(Ordering::Relaxed);
    if next == 0 {
        next = unsafe { libc::dlsym(libc::RTLD_NEXT, c"syscall".as_ptr()) } as usize;
        NEXT.store(next, Ordering::Relaxed);
    }
    let next = unsafe { std::mem::transmute::<usize, Syscall>(next) };
    unsafe { next(number, a, b, c, d, e, f) }
}

/// Replaces `clock_gettime(2)`.
///
/// # Safety
///
/// The same as in C: `time` must be valid for writes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: i32, time: *mut libc::timespec) -> i32 {
    if !ON.load(Ordering::Relaxed) {
        return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) as i32 };
    }
    let ns = match clock {
        libc::CLOCK_REALTIME => {
            (WALL_START_NS + now_ns()).saturating_add_signed(WALL_NS.load(Ordering::Relaxed))
        }
        _ => MONOTONIC_START_NS + now_ns(),
    };
    let tv_sec = match (clock, STOPPED_S.load(Ordering::Relaxed)) {
        (libc::CLOCK_REALTIME, stopped_s @ 1..) => stopped_s,
        _ => (ns / 1_000_000_000) as i64,
    };
    let at = libc::timespec {
        tv_sec,
        tv_nsec: (ns % 1_000_000_000) as i64,
    };
    unsafe { time.write(at) };
    0
}

/// Replaces `getpid(2)`. Commands put the id into their requests.
#[unsafe(no_mangle)]
pub extern "C" fn getpid() -> libc::pid_t {
    if !ON.load(Ordering::Relaxed) {
        return unsafe { libc::syscall(libc::SYS_getpid) as libc::pid_t };
    }
    PROCESS_ID.load(Ordering::Relaxed)
}
