//! The registration with the node, which serves the gateway where it serves its API.

use crate::pages::{HostOptions, Pages, Relays};
use crate::routes::{ENTRY, SOCKET, Upgrade, entry, open};
use crate::server;
use axum::Extension;
use axum::routing::get;
use std::sync::{Arc, OnceLock};
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{host, is_loopback};
use synod_capability::Role::Write;
use synod_capability::site::Expiry;
use synod_capability::{
    ApiError, Capability, Checks, Flag, Host, Kind, Metrics, Part, Routes, Settings,
};
use synod_net::{Net, Service};

/// The gateway, for the node's list of capabilities.
pub static CAPABILITY: Capability = Capability {
    part: |_, _| Arc::new(Gateway::default()),
    flags: &[Flag {
        name: "gateway",
        env: "SYNOD_GATEWAY",
        value: None,
        missing: None,
        is_repeatable: false,
        about: "Give each page that has a write token its own libp2p host, at /libp2p of --web (see `synod help \
                gateway`)",
        heading: "Web API",
        is_common: false,
    }],
    verbs: &[server::GATEWAY],
    checks: Checks::NONE,
};

/// The most peers of the node that are relays for its pages.
const MAX_RELAYS: usize = 8;

/// It has pages if it was asked for.
#[derive(Default)]
struct Gateway(OnceLock<Arc<Pages>>);

impl Service for Gateway {}

impl Part for Gateway {
    fn configure(&self, settings: &Settings) -> Result<(), ErrorBody> {
        if !settings.contains_key("gateway") {
            return Ok(());
        }
        if !settings.contains_key("web") {
            return Err(error(
                Code::BadRequest,
                "--gateway requires --web: add it, or leave out --gateway",
            ));
        }
        self.0.get_or_init(|| Pages::new(HostOptions::default()));
        Ok(())
    }

    fn needs_network(&self) -> bool {
        self.0.get().is_some()
    }

    fn routes(self: Arc<Self>, node: Arc<dyn Host>) -> Routes {
        let Some(pages) = self.0.get().cloned() else {
            let text = "the node has no gateway: start it with `synod up --web --gateway`";
            let none = get(async move || ApiError::new(Code::NotFound, text));
            return Routes::new().foreign(SOCKET, Write, none.clone()).page(ENTRY, none);
        };
        let socket = async move |expiry: Option<Extension<Expiry>>, upgrade: Upgrade| {
            let net = node.net().await?;
            open(upgrade, pages, relays(&net).await, expiry.as_deref())
        };
        entry().foreign(SOCKET, Write, get(socket))
    }

    fn write_metrics(&self, metrics: &mut Metrics) {
        if let Some(pages) = self.0.get() {
            let name = "synod_gateway_pages";
            metrics.head(name, Kind::Gauge, "Pages that have a libp2p host.");
            metrics.value(name, &[], pages.count() as f64);
        }
    }
}

/// Returns the node, and the peers that it was told to stay connected with. Pages have no key of a private network.
async fn relays(net: &Net) -> Relays {
    let Some(bridge) = net.bridge().filter(|_| net.network.is_none()) else { return Arc::new([]) };
    let own =
        synod_net::listening(bridge).await.into_iter().filter(|address| host(address).is_some());
    // Those who get a page's addresses are elsewhere.
    let own = own.min_by_key(is_loopback);
    let book = bridge.address_book().await;
    let wanted = book.peers.iter().filter(|(_, known)| known.wanted).filter_map(|(peer, _)| {
        Some((*peer, book.addresses(peer).into_iter().find(|address| host(address).is_some())?))
    });
    own.map(|address| (net.me(), address)).into_iter().chain(wanted).take(MAX_RELAYS).collect()
}
