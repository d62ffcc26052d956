//! Keeps a founder that has lost its data folder from creating its space a second time, beside the other members.
//!
//! It asks its peers first. It cannot wait for those that are down: at a cluster's first start, they wait for its ticket.
//! Nor does it know the members that joined by a ticket, until they dial its address. So it goes on asking until another
//! node has joined, and closes the space if that was a second one.

use crate::network::namesakes::{Namesake, survey};
use crate::spaces::Spaces;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_net::{Net, NetConfig};
use synod_space::Space;
use synod_store::files::UNCONFIRMED;
use synod_store::folder::{left_ids, replace_file};
use synod_supervisor::Agents;

/// How long a node without shared spaces waits for peers that mDNS finds, or that dial its address.
const DISCOVERY_TIME: Duration = Duration::from_secs(1);
/// The interval at which peers that were not heard are asked again.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
/// How long after a space's creation peers are believed that this node has not chosen. Anybody could close it otherwise.
const OPEN_TIME: Duration = Duration::from_secs(600);
/// The interval at which new connections are looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Fails if the space seems to exist. Returns whether it surely does not.
pub(super) async fn check_is_first(
    spaces: &Spaces,
    config: &NetConfig,
    net: &Net,
    name: &str,
) -> Result<bool, ErrorBody> {
    let is_new = spaces.shared_names().is_empty();
    let has_fixed_port = config.listen.iter().any(|at| at.split('/').all(|part| part != "0"));
    let discovers = is_new && (!config.no_mdns || has_fixed_port);
    let discovery = if discovers { DISCOVERY_TIME } else { Duration::ZERO };
    let heard = survey(net, name, Some(discovery)).await;
    let found = heard.believed().find(|it| is_unknown(spaces, it));
    let why = match (found, heard.untold.first().filter(|_| is_new)) {
        (Some(found), _) => format!("the peer {:?} has a space {name}", found.node),
        (None, Some(peer)) => {
            format!("the peer {peer:?} has a space, and does not say whether it is {name}")
        }
        (None, None) => return Ok(!heard.is_partial && !is_new),
    };
    let text = format!(
        "{why}, so no second one is created: {}. For another space of that name: `synod space create {name} --separate`",
        how_to_join(spaces, name)
    );
    Err(error(Code::Exists, text))
}

/// Notes that a new space may be a second one; with a reason, that it is.
pub(super) fn mark_unconfirmed(spaces: &Spaces, name: &str, why: &str) -> Result<(), ErrorBody> {
    let file = unconfirmed_file(spaces, name);
    replace_file(&file, why.as_bytes())
        .map_err(|e| error(Code::Disk, format!("{}: {e}", file.display())))
}

/// Closes a space that was found to be a second one before this start. Returns whether it was.
pub(super) fn close_if_second(spaces: &Spaces, name: &str, id: [u8; 32]) -> bool {
    let why = std::fs::read_to_string(unconfirmed_file(spaces, name)).unwrap_or_default();
    if !why.is_empty() {
        close_second(spaces, name, id, &why);
    }
    !why.is_empty()
}

fn close_second(spaces: &Spaces, name: &str, id: [u8; 32], why: &str) {
    let why = format!(
        "{why}. What was written here is not in the peer's space. `synod space leave {name}` \
         moves this node's data aside; then {}. To keep both, remove {} and start the node again",
        how_to_join(spaces, name),
        unconfirmed_file(spaces, name).display()
    );
    spaces.closed.report(name, Some(id), &why);
}

/// Whether this node neither has a space nor has left it.
fn is_unknown(spaces: &Spaces, found: &Namesake) -> bool {
    let own = spaces.all().into_values().map(|space| hex(&space.id()));
    !own.chain(left_ids(spaces.folder.root())).any(|id| id == found.id)
}

fn how_to_join(spaces: &Spaces, name: &str) -> String {
    format!(
        "join it by a ticket (`synod space ticket {name}` there, `--join TICKET` here), after `synod space remove {}` \
         there if this node was a member and has lost its data",
        spaces.folder.name
    )
}

fn unconfirmed_file(spaces: &Spaces, name: &str) -> PathBuf {
    spaces.path_of(name).join(UNCONFIRMED)
}

/// Asks the peers that were not heard when a space was created.
pub(super) async fn confirm(spaces: Weak<Spaces>, agents: Agents, net: Arc<Net>, space: Space) {
    let name = space.name();
    while let Some(spaces) = spaces.upgrade() {
        let file = unconfirmed_file(&spaces, name);
        if !file.exists() {
            return;
        }
        let age =
            file.metadata().and_then(|it| it.modified()).ok().and_then(|at| at.elapsed().ok());
        let is_open = age.is_some_and(|age| age < OPEN_TIME);
        let asked = connected(&net);
        let heard = survey(&net, name, is_open.then_some(Duration::ZERO)).await;
        let guard = spaces.changes.lock().await;
        if !spaces.has_opened(&space) {
            return;
        }
        let is_joined = space.membership().members().len() > 1;
        let found = heard.believed().find(|it| !it.is_alone && is_unknown(&spaces, it));
        if let Some(Namesake { node: peer, .. }) = found.filter(|_| !is_joined) {
            let why = format!(
                "it was created while the peer {peer:?} was away, which has another space {name}"
            );
            // If this fails, it is found out again after a restart.
            drop(mark_unconfirmed(&spaces, name, &why));
            close_second(&spaces, name, space.id(), &why);
            spaces.forget(name);
            return spaces.retire(space, &agents, &net).await;
        }
        if is_joined || !(heard.is_partial || is_open) {
            return drop(std::fs::remove_file(file));
        }
        drop(guard);
        drop(spaces);
        let since = Instant::now();
        // Writes are acknowledged meanwhile, so a new peer is asked at once.
        while since.elapsed() < ASK_INTERVAL && connected(&net) == asked {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

fn connected(net: &Net) -> usize {
    net.bridge().map_or(0, |bridge| bridge.connections().len())
}
