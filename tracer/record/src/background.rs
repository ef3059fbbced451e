//! Runs the code of raftlens beside that of a host process: in threads, on its stderr, and at its exit.
//!
//! The kernel delivers a signal to any thread that has not blocked it. A host that blocks `SIGTERM` to take
//! it with `sigwait` would be killed through ours, so ours block every signal from their start.

use std::fs::File;
use std::io::{self, Write as _};
use std::thread::{Builder, JoinHandle};

/// Spawns a named thread that takes no signal.
///
/// # Errors
/// Fails if the system cannot create a thread.
pub fn spawn<T: Send + 'static>(
    name: &str,
    run: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    // A thread inherits the mask of its creator. Miri has no signals.
    #[cfg(all(unix, not(miri)))]
    let _blocked = signals::Blocked::new();
    Builder::new().name(name.to_owned()).spawn(run)
}

/// Writes to stderr without the lock of `std::io::stderr`, which the host may hold until it exits. Errors are ignored.
pub fn write_to_stderr(text: &str) {
    let _ = match duplicate_stderr() {
        Ok(mut file) => file.write_all(text.as_bytes()),
        Err(_) => io::stderr().write_all(text.as_bytes()),
    };
}

fn duplicate_stderr() -> io::Result<File> {
    #[cfg(all(unix, not(miri)))]
    return std::os::fd::AsFd::as_fd(&io::stderr()).try_clone_to_owned().map(File::from);
    #[cfg(windows)]
    return std::os::windows::io::AsHandle::as_handle(&io::stderr())
        .try_clone_to_owned()
        .map(File::from);
    #[cfg(not(any(all(unix, not(miri)), windows)))]
    Err(io::ErrorKind::Unsupported.into())
}

/// Runs `hook` when the process exits normally, also by `process::exit`. Windows runs no such hook for that.
pub fn at_exit(hook: extern "C" fn()) {
    // SAFETY: `atexit` only stores the pointer. An `extern "C"` function of Rust is safe to call and cannot unwind.
    // The C library runs it before it unloads a shared library that contains it. If the call fails for lack of
    // memory, the hook does not run.
    #[cfg(all(unix, not(miri)))]
    #[allow(unsafe_code)]
    let _ = unsafe { libc::atexit(hook) };
    #[cfg(not(all(unix, not(miri))))]
    let _ = hook;
}

#[cfg(all(unix, not(miri)))]
#[allow(unsafe_code)]
mod signals {
    /// Blocks all signals in this thread until it is dropped, and holds the earlier mask.
    pub(super) struct Blocked(libc::sigset_t);

    impl Blocked {
        pub(super) fn new() -> Option<Blocked> {
            // SAFETY: a `sigset_t` consists of integers, so zeroes are a valid value. Both functions write
            // only through their pointers, which are to live local variables.
            unsafe {
                let (mut all, mut earlier) = (std::mem::zeroed(), std::mem::zeroed());
                libc::sigfillset(&raw mut all);
                let result =
                    libc::pthread_sigmask(libc::SIG_BLOCK, &raw const all, &raw mut earlier);
                (result == 0).then(|| Blocked(earlier))
            }
        }
    }

    impl Drop for Blocked {
        fn drop(&mut self) {
            // SAFETY: it reads the mask that `new` got, and may be given null for the old one.
            unsafe {
                libc::pthread_sigmask(libc::SIG_SETMASK, &raw const self.0, std::ptr::null_mut())
            };
        }
    }
}
