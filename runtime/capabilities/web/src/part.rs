//! The registration with the node.

use super::crowd::Crowd;
use super::jwt::Issuer;
use super::settings::{FLAGS, Opened, open};
use super::tokens::Tokens;
use super::{listener, routes, verbs};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use synod_api::ErrorBody;
use synod_capability::{Capability, Checks, Host, Part, Routes, Settings, Tab};
use synod_net::Service;
use tokio::sync::watch;

/// The API over the network, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |folder, _| Arc::new(Web::new(folder)),
    flags: FLAGS,
    verbs: &[verbs::WEB, verbs::CONSOLE],
    checks: Checks::NONE,
};

struct Web {
    tokens: Arc<Tokens>,
    crowd: Arc<Crowd>,
    /// Where the API is served, if it is.
    url: Arc<OnceLock<String>>,
    issuer: OnceLock<Arc<Issuer>>,
    /// The listener, until the API is there.
    opened: Mutex<Option<Opened>>,
    /// Each connection has a receiver until it ends.
    is_stopping: watch::Sender<bool>,
}

impl Web {
    fn new(data: &Path) -> Self {
        let (crowd, url, issuer, opened, is_stopping) = Default::default();
        Self { tokens: Arc::new(Tokens::of(data)), crowd, url, issuer, opened, is_stopping }
    }
}

impl Service for Web {}

impl Part for Web {
    fn configure(&self, settings: &Settings) -> Result<(), ErrorBody> {
        let opened = open(settings)?;
        if let Some(opened) = &opened {
            // It is set once, since a node is configured once.
            drop(self.url.set(opened.url()));
            opened.issuer.iter().for_each(|it| drop(self.issuer.set(Arc::clone(it))));
        }
        *self.opened.lock() = opened;
        Ok(())
    }

    fn serve_api(self: Arc<Self>, api: Routes, tabs: Vec<Tab>) -> BoxFuture<'static, ()> {
        let opened = self.opened.lock().take();
        Box::pin(async move {
            let Some(opened) = opened else { return };
            let stopping = self.is_stopping.subscribe();
            let issuer = opened.issuer.clone();
            let keys = issuer.map(|it| tokio::spawn(async move { it.keys.fetch_first().await }));
            let contact = self.tokens.host().map(|host| {
                let tokens = Arc::clone(&self.tokens);
                tokio::spawn(async move { tokens.shared.keep_contact(&*host).await })
            });
            let (tokens, crowd) = (Arc::clone(&self.tokens), Arc::clone(&self.crowd));
            listener::serve(opened, tokens, crowd, api, tabs, stopping).await;
            keys.into_iter().chain(contact).for_each(|task| task.abort());
            self.is_stopping.closed().await;
        })
    }

    fn routes(self: Arc<Self>, host: Arc<dyn Host>) -> Routes {
        self.tokens.set_host(host);
        routes::router(Arc::clone(&self.tokens), Arc::clone(&self.url), self.issuer.get().cloned())
    }

    fn warnings(&self) -> Vec<String> {
        self.tokens
            .trouble()
            .into_iter()
            .chain(self.crowd.warning())
            .chain(self.issuer.get().and_then(|it| it.keys.trouble()))
            .collect()
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        self.is_stopping.send_replace(true);
        Box::pin(async {})
    }
}
