//! Resolves names by the system's resolver. A look-up occupies a thread, so connections share it: thousands of them would
//! otherwise take all threads that the node has for its files while a name server is slow.

use futures_util::future::{BoxFuture, FutureExt, Shared};
use parking_lot::Mutex;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::collections::HashMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;

type LookUp = Shared<BoxFuture<'static, Result<Vec<SocketAddr>, String>>>;

/// The look-ups that are under way.
#[derive(Default)]
pub(crate) struct Names(Arc<Mutex<HashMap<String, LookUp>>>);

impl Resolve for Names {
    fn resolve(&self, name: Name) -> Resolving {
        let mut running = self.0.lock();
        let look_up = running.entry(name.as_str().to_owned()).or_insert_with(|| {
            let running = Arc::clone(&self.0);
            let thread = tokio::task::spawn_blocking(move || {
                let found = (name.as_str(), 0).to_socket_addrs();
                running.lock().remove(name.as_str());
                found.map(Vec::from_iter).map_err(|error| error.to_string())
            });
            thread.map(|ended| ended.map_err(|error| error.to_string())?).boxed().shared()
        });
        let look_up = look_up.clone();
        Box::pin(async { Ok(Box::new(look_up.await?.into_iter()) as Addrs) })
    }
}
