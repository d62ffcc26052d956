//! What capabilities share that serve pages over the network.

mod files;
mod listener;
mod origin;
mod secret;

pub use files::{Files, content_type, find_folder};
use futures_util::future::BoxFuture;
pub use listener::{Accepted, accept, max_connections, max_files, reachable};
pub use origin::Door;
pub use secret::{cookie_name, secret_of, secret_of_cookie};
use std::process::{Command, Stdio};
use std::sync::Arc;
use synod_cli::say;

/// The end of the token that a request has come with. It is among the extensions of such requests. Bodies break off by
/// themselves then; a WebSocket, and a POST that waits before it answers, must wait for it.
#[derive(Clone)]
pub struct Expiry(Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>);

impl Expiry {
    /// Takes what waits for the end.
    pub fn new(wait: impl Fn() -> BoxFuture<'static, ()> + Send + Sync + 'static) -> Self {
        Self(Arc::new(wait))
    }

    /// Waits until the token is not valid any more.
    pub fn wait(&self) -> BoxFuture<'static, ()> {
        (self.0)()
    }
}

/// Opens a link in the browser of the desktop, if there is one. The link is printed in any case.
pub fn browse(link: &str) {
    let has_display =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some());
    if has_display {
        let opener =
            Command::new("xdg-open").arg(link).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        if let Err(e) = opener {
            say(format_args!("synod: xdg-open: {e}; open the link yourself"));
        }
    }
}
