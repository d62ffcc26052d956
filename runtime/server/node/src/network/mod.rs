//! When a node joins the network, and when it stays out.
//!
//! Two nodes with copies of one data folder could both vote, so the one that the others saw later leaves the network until
//! the user says which of the two it is.

pub mod member_api;
pub(super) mod namesakes;

use super::spaces::Spaces;
use member_api::MemberApi;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use synod_api::{Code, ErrorBody, PeerEvent, error};
use synod_capability::Part;
use synod_net::{Net, NetConfig, NetError, Service};
use synod_store::folder::LOCAL;
use synod_supervisor::Agents;
use tokio::sync::{OnceCell, mpsc};

/// The entries of the peer log that may wait for a client. The journal holds the others.
const MAX_WAITING_ENTRIES: usize = 64;
/// How often a client that follows the peer log looks whether the node has joined the network.
const JOIN_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// What the user can do about a copy.
const ADVICE: &str = "This node stays out of the network until you say whether it is the copy or \
    the original: `synod up --restored` gives it an identity of its own, and its copies of \
    spaces can be read; `synod up --original` is for when the other one is the copy, and is down";

tokio::task_local! {
    /// Set while a request is answered that must not make the node join the network.
    static STAYS_OUT: ();
}

/// Does work that may use the network only if the node has joined it already.
pub async fn without_joining<T>(work: impl Future<Output = T>) -> T {
    STAYS_OUT.scope((), work).await
}

/// The network, which a node joins when it is first needed.
pub struct Network {
    pub(super) config: NetConfig,
    /// The control API as other members reach it.
    pub member_api: Arc<MemberApi>,
    net: OnceCell<Arc<Net>>,
    /// Why this node stays out, if another one has its identity.
    duplicate: OnceLock<String>,
    services: Vec<Arc<dyn Service>>,
    spaces: Arc<Spaces>,
    agents: Agents,
}

impl Network {
    pub(crate) fn new(
        config: NetConfig,
        duplicate: Option<String>,
        spaces: &Arc<Spaces>,
        agents: &Agents,
        parts: &[Arc<dyn Part>],
        cluster: Option<Arc<dyn Service>>,
    ) -> Arc<Self> {
        let mut services: Vec<Arc<dyn Service>> = vec![Arc::new(agents.clone())];
        services.push(Arc::new(namesakes::Answering(Arc::downgrade(spaces))));
        services.extend(parts.iter().map(|part| Arc::clone(part) as Arc<dyn Service>));
        services.extend(cluster);
        let member_api = Arc::<MemberApi>::default();
        services.push(member_api.clone());
        let duplicate = duplicate.map(OnceLock::from).unwrap_or_default();
        let (spaces, agents) = (Arc::clone(spaces), agents.clone());
        Arc::new(Self {
            config,
            member_api,
            net: OnceCell::new(),
            duplicate,
            services,
            spaces,
            agents,
        })
    }

    /// Returns the network. The first call joins it, unless it is for a visitor's request.
    pub async fn join(self: &Arc<Self>) -> Result<Arc<Net>, ErrorBody> {
        if let Some(why) = self.why_offline() {
            return Err(error(Code::Net, why));
        }
        if !self.net.initialized() && STAYS_OUT.try_with(|()| ()).is_ok() {
            let text = "this node has not joined the network, and only its administrator can have it \
                        join, as by `synod peer id`";
            return Err(error(Code::Forbidden, text));
        }
        let start = || async {
            let net = Net::start(&self.spaces.folder, &self.config, self.services.clone()).await?;
            tokio::spawn(watch_identity(Arc::downgrade(self), Arc::clone(&net)));
            Ok::<_, NetError>(net)
        };
        let net = self.net.get_or_try_init(start).await;
        net.cloned().map_err(|e| error(Code::Net, e.to_string()))
    }

    /// Returns what has happened with peers, and what happens if it is to follow. Reading it opens no port.
    pub fn peer_log(self: &Arc<Self>, follow: bool) -> mpsc::Receiver<PeerEvent> {
        let (sender, events) = mpsc::channel(MAX_WAITING_ENTRIES);
        let network = Arc::downgrade(self);
        tokio::spawn(async move {
            while let Some(net) = network.upgrade().map(|it| it.joined().cloned()) {
                match net {
                    Some(net) => return synod_net::send_log(&net, sender, follow),
                    None if !follow || sender.is_closed() => return,
                    None => tokio::time::sleep(JOIN_CHECK_INTERVAL).await,
                }
            }
        });
        events
    }

    /// Returns the network if the node has joined it.
    pub fn joined(&self) -> Option<&Arc<Net>> {
        self.net.get()
    }

    /// Returns why this node stays out of the network, if it does.
    pub(super) fn why_offline(&self) -> Option<&str> {
        self.duplicate.get().map(String::as_str)
    }

    /// Leaves the network and closes all shared spaces.
    async fn leave_network(&self, why: String, net: &Net) {
        tracing::error!("{why}");
        if let Err(e) = self.spaces.folder.mark_as_copy(&why) {
            tracing::error!(
                "cannot mark the data folder as a copy, so that has to be detected again after a \
                 restart: {e}"
            );
        }
        // Fails if it is known already.
        drop(self.duplicate.set(why.clone()));
        net.close().await;
        for (name, space) in self.spaces.all().into_iter().filter(|(name, _)| name != LOCAL) {
            self.spaces.closed.insert_for_good(&name, Some(space.id()), &why);
            self.spaces.retire(space, &self.agents, net).await;
        }
    }
}

/// Leaves the network when members of this node's spaces report another process with its identity.
async fn watch_identity(network: Weak<Network>, net: Arc<Net>) {
    let why = net.duplicates().wait_until_rejected().await;
    if let Some(network) = network.upgrade() {
        network.leave_network(format!("{why}. {ADVICE}"), &net).await;
    }
}
