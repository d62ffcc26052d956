//! Spaces that this node observes, without being a member.

use crate::network::Network;
use crate::spaces::Spaces;
use crate::spaces::opening::POLL_INTERVAL;
use crate::start::StartError;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::MemberRole;
use synod_net::ticket::Ticket;
use synod_net::{JoinError, Net};
use synod_space::Space;
use synod_store::folder::{ObserverFile, PlaceText};
use tokio::task::spawn_blocking;

/// The interval at which the place in the log is saved.
const SAVE_INTERVAL: Duration = Duration::from_secs(300);
/// How long an observer that was admitted again may take to notice.
const RESUME_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens the observed spaces. If a log is damaged, it is replaced and followed from the saved place. After other
/// errors the space is closed, and the node goes on.
pub(super) async fn open_observations(
    spaces: &Arc<Spaces>,
    network: &Arc<Network>,
) -> Result<(), StartError> {
    for (name, observer) in spaces.folder.observations()? {
        if let Some(why) = network.why_offline() {
            spaces.closed.insert_for_good(&name, None, why);
            continue;
        }
        let net = network.join().await.map_err(|e| StartError::Net(e.message))?;
        let opened = match observer {
            Ok(observer) => open_observation(spaces, &name, &observer, &net).await,
            Err(e) => Err(e.to_string()),
        };
        if let Err(why) = opened {
            let id = spaces.folder.existing_space(&name).ok().map(|(_, id)| id);
            let why = format!(
                "{why}; this node only observes the space: fix the problem and restart the node, \
                 or run `synod space leave {name}` and join again with a new ticket"
            );
            spaces.closed.report(&name, id, &why);
        }
    }
    Ok(())
}

async fn open_observation(
    spaces: &Arc<Spaces>,
    name: &str,
    observer: &ObserverFile,
    net: &Arc<Net>,
) -> Result<(), String> {
    let (folder, id) = spaces.folder.existing_space(name).map_err(|e| e.to_string())?;
    let open = |folder: PathBuf| async {
        let (open, key) = spaces
            .opener
            .as_observer(name, id, folder, observer, net)
            .map_err(|e| e.to_string())?;
        let opened = spawn_blocking(move || open.open()).await.map_err(|e| e.to_string())?;
        Ok::<_, String>((opened, key))
    };
    let (opened, key) = match open(folder.clone()).await? {
        (Err(why), _) if why.is_data_loss() => {
            let aside = spaces.folder.replace_observed(name, id, observer);
            let aside = aside.map_err(|e| format!("{why}; and {e}"))?;
            tracing::error!(
                "the space {name} cannot be opened: {why}; this node fetches it again; its old \
                 data is in {}, and may be removed",
                aside.display()
            );
            open(folder).await?
        }
        opened => opened,
    };
    add_observed(spaces, opened.map_err(|e| e.to_string())?, observer, key, net).await;
    Ok(())
}

pub(super) async fn add_observed(
    spaces: &Arc<Spaces>,
    space: Space,
    observer: &ObserverFile,
    key: [u8; 32],
    net: &Arc<Net>,
) {
    net.add_observed(space.clone(), key).await;
    let saving = save_places(Arc::downgrade(spaces), space.clone(), observer.clone());
    spaces.insert(space);
    tokio::spawn(saving);
}

/// Saves how far this node has followed, and the voters at that place. If its log is lost, it can start from there,
/// as long as the voters still have that part of the log.
async fn save_place(
    spaces: &Spaces,
    space: &Space,
    observer: &mut ObserverFile,
) -> Result<(), String> {
    if space.observer_status().is_none_or(|follows| follows.trouble.is_some()) {
        return Ok(());
    }
    let Some((place, membership)) = space.place_and_members().await else { return Ok(()) };
    let voters = membership.members().values().filter(|member| member.part == MemberRole::Voter);
    let voters: Vec<String> = voters.map(|member| hex(&member.peer)).collect();
    if place.chain.index <= observer.at.index || voters.is_empty() {
        return Ok(());
    }
    let now = ObserverFile { at: PlaceText::of(&place), voters, ..observer.clone() };
    let _guard = spaces.member_files.lock();
    if spaces.has_opened(space) {
        spaces.folder.become_observer(space.name(), &now).map_err(|e| e.to_string())?;
        *observer = now;
    }
    Ok(())
}

/// Saves the place in an observed space at intervals, until the space is closed.
async fn save_places(spaces: Weak<Spaces>, space: Space, mut observer: ObserverFile) {
    let mut ticks = tokio::time::interval(SAVE_INTERVAL);
    loop {
        ticks.tick().await;
        let Some(spaces) = spaces.upgrade().filter(|it| it.has_opened(&space)) else { return };
        if let Err(e) = save_place(&spaces, &space, &mut observer).await {
            tracing::warn!(
                "cannot save this observer's position in the space {}: {e}",
                space.name()
            );
        }
    }
}

/// Asks to be admitted to a space that this node observes already, since it may have been removed.
pub(super) async fn observe_again(
    space: &Space,
    net: &Net,
    ticket: &Ticket,
) -> Result<(), ErrorBody> {
    let has_trouble = || space.observer_status().is_some_and(|it| it.trouble.is_some());
    match synod_net::follow(net, ticket, net.node()).await {
        Ok(_) => {}
        // The command can be repeated while the ticket's member is away.
        Err(JoinError::Unreachable { .. }) if !has_trouble() => {}
        Err(e) => return Err(error(Code::Join, e.to_string())),
    }
    let until = Instant::now() + RESUME_TIMEOUT;
    while has_trouble() && Instant::now() < until {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Returns the error for joining a space that this node observes.
pub(super) fn observer_error(space: &Space) -> ErrorBody {
    let name = space.name();
    let text = format!(
        "this node observes the space, as {name}: `synod space leave {name}` first, then join it"
    );
    error(Code::Observer, text)
}
