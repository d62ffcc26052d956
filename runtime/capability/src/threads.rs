//! Work and data that threads share.

use std::sync::{Mutex, MutexGuard, PoisonError};
use synod_api::{Code, ErrorBody, error};

/// Locks a mutex, also after a panic of a thread that held it. So no update under it may be left half done.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs work on a thread that may block.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ErrorBody> + Send + 'static,
) -> Result<T, ErrorBody> {
    tokio::task::spawn_blocking(work).await.map_err(|e| error(Code::Internal, e.to_string()))?
}
