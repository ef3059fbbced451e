//! State that survives `fork`.
//!
//! A forked child has its parent's memory and none of its other threads: its random numbers repeat
//! those of its siblings, its background threads are gone, and a lock that one of them held stays
//! locked. A `pthread_atfork` handler gives each child a [`salt`]. Everything else happens on first
//! use in the child, so the host's `fork` waits for nothing.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, TryLockError};

static SALT: AtomicU64 = AtomicU64::new(0);

/// Returns zero in the original process, and a different random number in each forked child.
#[inline(always)]
pub fn salt() -> u64 {
    SALT.load(Ordering::Relaxed)
}

/// Registers the handler that changes the [`salt`], once.
pub(crate) fn watch() {
    #[cfg(all(unix, not(miri)))]
    {
        use std::hash::{DefaultHasher, Hash as _, Hasher as _};

        /// Runs in the child, where only async-signal-safe calls are allowed. It calls `getpid` and
        /// `clock_gettime`; the time distinguishes children with a reused process id.
        extern "C" fn in_child() {
            let mut hasher = DefaultHasher::new();
            (salt(), std::process::id(), std::time::SystemTime::now()).hash(&mut hasher);
            SALT.store(hasher.finish().max(1), Ordering::Relaxed);
        }

        static REGISTERED: std::sync::Once = std::sync::Once::new();
        // SAFETY: `pthread_atfork` only stores the pointer. The handler is a function without
        // arguments, which does not unwind, allocate or lock, and accesses only an atomic static.
        // The call fails only for lack of memory; children then repeat their parent's ids.
        #[allow(unsafe_code)]
        REGISTERED.call_once(|| _ = unsafe { libc::pthread_atfork(None, None, Some(in_child)) });
    }
}

/// A value of which each forked child has its own.
#[derive(Debug)]
pub(crate) struct ProcessLocal<T> {
    /// The [`salt`] of the process that owns `value`.
    owner: u64,
    value: Arc<T>,
    child: OnceLock<Box<ProcessLocal<T>>>,
}

impl<T> ProcessLocal<T> {
    pub(crate) fn new(value: T) -> Self {
        watch();
        ProcessLocal { owner: salt(), value: Arc::new(value), child: OnceLock::new() }
    }

    /// Returns this process's value. A child derives it once from the inherited one.
    #[inline]
    pub(crate) fn get(&self, derive: impl FnOnce(&T) -> T) -> &T {
        if self.owner == salt() {
            return &self.value;
        }
        self.get_in_child(derive)
    }

    #[cold]
    fn get_in_child(&self, derive: impl FnOnce(&T) -> T) -> &T {
        let mut latest = self;
        while let Some(child) = latest.child.get() {
            latest = child;
        }
        if latest.owner == salt() {
            return &latest.value;
        }
        &latest.child.get_or_init(|| Box::new(ProcessLocal::new(derive(&latest.value)))).value
    }
}

impl<T> Drop for ProcessLocal<T> {
    fn drop(&mut self) {
        // Another thread may have been changing an inherited value, so it must not be dropped.
        if self.owner != salt() {
            std::mem::forget(Arc::clone(&self.value));
        }
    }
}

/// A mutex that never deadlocks a forked child, and ignores poisoning. The child inherits the value,
/// unless it was locked during the fork.
#[derive(Debug)]
pub struct ForkMutex<T>(ProcessLocal<Mutex<T>>);

impl<T> ForkMutex<T> {
    pub(crate) fn new(value: T) -> Self {
        ForkMutex(ProcessLocal::new(Mutex::new(value)))
    }

    /// Returns this process's mutex. `fresh` makes the value of a child that cannot inherit one.
    pub fn get(&self, fresh: impl FnOnce() -> T) -> &Mutex<T> {
        self.0.get(|inherited| {
            let mut value = fresh();
            if let Some(mut inherited) = try_lock(inherited) {
                std::mem::swap(&mut value, &mut *inherited);
            }
            Mutex::new(value)
        })
    }

    /// Locks this process's mutex; see [`get`](Self::get).
    pub(crate) fn lock_or(&self, fresh: impl FnOnce() -> T) -> MutexGuard<'_, T> {
        self.get(fresh).lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: Default> ForkMutex<T> {
    /// Locks this process's mutex, whose value is the default if a child cannot inherit one.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.lock_or(T::default)
    }
}

impl<T: Default> Default for ForkMutex<T> {
    fn default() -> Self {
        ForkMutex::new(T::default())
    }
}

/// Locks a mutex unless that would block, and ignores poisoning.
pub fn try_lock<T>(mutex: &Mutex<T>) -> Option<MutexGuard<'_, T>> {
    match mutex.try_lock() {
        Ok(guard) => Some(guard),
        Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
        Err(TryLockError::WouldBlock) => None,
    }
}
