//! Keeps a founder that has lost its data folder from creating its space a second time, beside the other members.
//!
//! It asks its peers first. It cannot wait for those that are down: at a cluster's first start, they wait for its ticket.
//! Nor does it know the members that joined by a ticket, until they dial its address. So it goes on asking until another
//! node has joined, and closes the space if that was a second one.

use super::closed::Closed;
use super::namesakes::{Namesake, survey};
use super::{Inner, Node};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_net::Net;
use synod_space::Space;
use synod_store::files::UNCONFIRMED;
use synod_store::folder::{left_ids, replace_file};

/// How long a node without shared spaces waits for peers that mDNS finds, or that dial its address.
const DISCOVERY_TIME: Duration = Duration::from_secs(1);
/// The interval at which peers that were not heard are asked again.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
/// How long after a space's creation peers are believed that this node has not chosen. Anybody could close it otherwise.
const OPEN_TIME: Duration = Duration::from_secs(600);
/// The interval at which new connections are looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Node {
    /// Fails if the space seems to exist. Returns whether it surely does not.
    pub(super) async fn check_is_first(&self, net: &Net, name: &str) -> Result<bool, ErrorBody> {
        let is_new = self.shared_names().is_empty();
        let discovers = is_new && (!self.0.net_config.no_mdns || self.has_fixed_port());
        let discovery = if discovers { DISCOVERY_TIME } else { Duration::ZERO };
        let heard = survey(net, name, Some(discovery)).await;
        let found = heard.believed().find(|it| self.is_unknown(it));
        let why = match (found, heard.untold.first().filter(|_| is_new)) {
            (Some(found), _) => format!("the peer {:?} has a space {name}", found.node),
            (None, Some(peer)) => {
                format!("the peer {peer:?} has a space, and does not say whether it is {name}")
            }
            (None, None) => return Ok(!heard.is_partial && !is_new),
        };
        let text = format!(
            "{why}, so no second one is created: {}. For another space of that name: `synod space create {name} --separate`",
            self.how_to_join(name)
        );
        Err(error(Code::Exists, text))
    }

    fn has_fixed_port(&self) -> bool {
        self.0.net_config.listen.iter().any(|address| address.split('/').all(|part| part != "0"))
    }

    /// Notes that a new space may be a second one; with a reason, that it is.
    pub(super) fn mark_unconfirmed(&self, name: &str, why: &str) -> Result<(), ErrorBody> {
        let file = self.unconfirmed_file(name);
        replace_file(&file, why.as_bytes())
            .map_err(|e| error(Code::Disk, format!("{}: {e}", file.display())))
    }

    /// Closes a space that was found to be a second one before this start. Returns whether it was.
    pub(super) fn close_if_second(&self, name: &str, id: [u8; 32]) -> bool {
        let why = std::fs::read_to_string(self.unconfirmed_file(name)).unwrap_or_default();
        if !why.is_empty() {
            self.close_second(name, id, &why);
        }
        !why.is_empty()
    }

    fn close_second(&self, name: &str, id: [u8; 32], why: &str) {
        let why = format!(
            "{why}. What was written here is not in that one. `synod space leave {name}` keeps it aside; then {}. To \
             keep both, remove {} and start the node again",
            self.how_to_join(name),
            self.unconfirmed_file(name).display()
        );
        tracing::error!("the space {name} is closed: {why}");
        self.close_space(name, Closed { id: Some(id), why, is_rejoining: false });
    }

    /// Whether this node neither has a space nor has left it.
    fn is_unknown(&self, found: &Namesake) -> bool {
        let own = self.spaces().into_values().map(|space| hex(&space.id()));
        !own.chain(left_ids(self.0.folder.root())).any(|id| id == found.id)
    }

    fn how_to_join(&self, name: &str) -> String {
        format!(
            "join it by a ticket (`synod space ticket {name}` there, `--join TICKET` here), after `synod space remove {}` \
             there if this node was a member and has lost its data",
            self.name()
        )
    }

    fn unconfirmed_file(&self, name: &str) -> PathBuf {
        self.0.folder.root().join("spaces").join(name).join(UNCONFIRMED)
    }
}

/// Asks the peers that were not heard when a space was created.
pub(super) async fn confirm(node: Weak<Inner>, space: Space) {
    let name = space.name();
    while let Some(node) = node.upgrade().map(Node) {
        let file = node.unconfirmed_file(name);
        let Some(net) = node.0.net.get().filter(|_| file.exists()) else { return };
        let age =
            file.metadata().and_then(|it| it.modified()).ok().and_then(|at| at.elapsed().ok());
        let is_open = age.is_some_and(|age| age < OPEN_TIME);
        let asked = connected(net);
        let heard = survey(net, name, is_open.then_some(Duration::ZERO)).await;
        let guard = node.0.space_changes.lock().await;
        if !node.space(Some(name)).is_ok_and(|open| open.is(&space)) {
            return;
        }
        let is_joined = space.membership().members().len() > 1;
        let found = heard.believed().find(|it| !it.is_alone && node.is_unknown(it));
        if let Some(Namesake { node: peer, .. }) = found.filter(|_| !is_joined) {
            let why = format!(
                "it was created while the peer {peer:?} was away, which has another space {name}"
            );
            // If this fails, it is found out again after a restart.
            drop(node.mark_unconfirmed(name, &why));
            node.close_second(name, space.id(), &why);
            node.forget_space(name);
            node.0.agents.end_agents_of(name).await;
            net.remove_space(space.id());
            return drop(tokio::task::spawn_blocking(move || space.close()).await);
        }
        if is_joined || !(heard.is_partial || is_open) {
            return drop(std::fs::remove_file(file));
        }
        drop(guard);
        let (net, since) = (Arc::downgrade(net), Instant::now());
        drop(node);
        // Writes are acknowledged meanwhile, so a new peer is asked at once.
        while since.elapsed() < ASK_INTERVAL
            && net.upgrade().is_some_and(|net| connected(&net) == asked)
        {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

fn connected(net: &Net) -> usize {
    net.bridge().map_or(0, |bridge| bridge.connections().len())
}
