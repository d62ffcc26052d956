//! Work on other threads.

use synod_api::{Code, ErrorBody, error};

/// Runs work on a thread that may block.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ErrorBody> + Send + 'static,
) -> Result<T, ErrorBody> {
    // The runtime's code for a task is compiled once for each type of work.
    let work: Box<dyn FnOnce() -> Result<T, ErrorBody> + Send> = Box::new(work);
    tokio::task::spawn_blocking(work).await.map_err(|e| error(Code::Internal, e.to_string()))?
}
