//! Listeners that are added while the node runs, and kept in the data folder for its next start.

use super::stopping;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use synod_api::{Code, ErrorBody, ListenerInfo, ListenerOrigin, error};
use synod_bridge::{Bridge, Listener, Multiaddr, Origin, parse_listen_address};
use synod_store::folder::replace_file;

const KEPT_FILE: &str = "listeners.json";
/// The most listeners that may be added.
const MAX_KEPT: usize = 16;

#[derive(Debug, Default, Serialize, Deserialize)]
struct KeptFile {
    listeners: Vec<Kept>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Kept {
    /// What the user gave.
    asked: Multiaddr,
    /// The same with the port that the system assigned.
    address: Multiaddr,
    /// Why it could not be opened when the node started.
    #[serde(skip)]
    problem: Option<String>,
}

#[derive(Debug)]
pub(super) struct Listeners {
    file: PathBuf,
    /// The addresses that the bridge was started with, each with what `--listen` said; empty for the defaults.
    flags: Vec<(Multiaddr, String)>,
    kept: Mutex<Vec<Kept>>,
    /// Held during a change, so that the file and the bridge agree.
    changing: tokio::sync::Mutex<()>,
}

/// Whether the node of a data folder has added listeners, for which it joins the network when it starts.
pub fn has_kept_listeners(root: &Path) -> bool {
    !read(&root.join(KEPT_FILE)).is_ok_and(|kept| kept.is_empty())
}

/// Refuses a text that is no address to listen on.
pub fn check_address(text: &str) -> Result<(), ErrorBody> {
    read_address(text).map(drop)
}

pub(super) fn read_address(text: &str) -> Result<Multiaddr, ErrorBody> {
    parse_listen_address(text).map_err(|e| error(Code::Address, e.to_string()))
}

fn read(file: &Path) -> std::io::Result<Vec<Kept>> {
    let KeptFile { listeners } = synod_store::json::read_or_default(file)?;
    Ok(listeners.into_iter().take(MAX_KEPT).collect())
}

impl Listeners {
    pub(super) fn new(root: &Path, flags: Vec<(Multiaddr, String)>) -> Self {
        let file = root.join(KEPT_FILE);
        let kept = read(&file).unwrap_or_else(|why| {
            let file = file.display();
            tracing::warn!("{file}: {why}; add its listeners again with `synod peer listen`");
            Vec::new()
        });
        Self { file, flags, kept: Mutex::new(kept), changing: tokio::sync::Mutex::default() }
    }

    fn kept(&self) -> MutexGuard<'_, Vec<Kept>> {
        self.kept.lock()
    }

    /// Opens the listeners that were kept. The node starts without those that cannot be opened.
    pub(super) async fn reopen(&self, bridge: &Bridge) {
        let _changing = self.changing.lock().await;
        let mut all = self.kept().clone();
        for kept in &mut all {
            // The user may have made a flag of it meanwhile.
            if self.flags.iter().all(|(address, _)| *address != kept.address) {
                let opened = bridge.listen(kept.address.clone()).await;
                kept.problem = opened.err().map(|e| e.to_string());
            }
        }
        *self.kept() = all;
        self.warnings().iter().for_each(|warning| tracing::warn!("{warning}"));
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let warning = |Kept { address, problem, .. }: &Kept| {
            let problem = problem.as_ref()?;
            Some(format!(
                "{problem}; `synod peer listen {address}` tries again, and with --stop gives it up"
            ))
        };
        self.kept().iter().filter_map(warning).collect()
    }

    async fn save(&self, listeners: Vec<Kept>) -> Result<(), ErrorBody> {
        let (file, kept) = (self.file.clone(), KeptFile { listeners: listeners.clone() });
        let write = move || replace_file(&file, &synod_store::json::encode(&kept)?);
        let written = tokio::task::spawn_blocking(write).await.map_err(|_| stopping())?;
        written.map_err(|e| error(Code::Disk, format!("{}: {e}", self.file.display())))?;
        *self.kept() = listeners;
        Ok(())
    }

    pub(super) async fn add(
        &self,
        bridge: &Bridge,
        asked: Multiaddr,
    ) -> Result<ListenerInfo, ErrorBody> {
        let _changing = self.changing.lock().await;
        let is_it = |open: &Listener| open.origin == Origin::Added && open.with_port() == asked;
        if let Some(open) = bridge.listeners().await.into_iter().find(is_it) {
            return Ok(self.info(&open));
        }
        let mut kept = self.kept().clone();
        kept.retain(|kept| kept.address != asked);
        if kept.len() >= MAX_KEPT {
            let why = format!(
                "{MAX_KEPT} listeners were added already: end one with `synod peer listen --stop`"
            );
            return Err(error(Code::Busy, why));
        }
        let opened = bridge.listen(asked.clone()).await;
        let listener = opened.map_err(|e| error(Code::Address, e.to_string()))?;
        kept.push(Kept { asked, address: listener.with_port(), problem: None });
        if let Err(e) = self.save(kept).await {
            bridge.stop_listening(&listener).await;
            return Err(e);
        }
        Ok(self.info(&listener))
    }

    /// Ends the added listeners that were asked for at an address, or are reached there.
    pub(super) async fn remove(
        &self,
        bridge: &Bridge,
        address: Multiaddr,
    ) -> Result<(), ErrorBody> {
        let _changing = self.changing.lock().await;
        let open = bridge.listeners().await;
        let at = open.iter().find(|open| open.addresses.contains(&address));
        let is_meant = |kept: &Kept| {
            [&kept.asked, &kept.address].contains(&&address)
                || at.is_some_and(|open| open.with_port() == kept.address)
        };
        let (ended, kept): (Vec<_>, Vec<_>) = self.kept().iter().cloned().partition(is_meant);
        if ended.is_empty() {
            let why = match at {
                Some(_) => "was opened at the node's start: restart the node with another --listen",
                None => "was not added by `synod peer listen`: `synod peer servers` lists those",
            };
            return Err(error(Code::NotFound, format!("a listener on {address} {why}")));
        }
        self.save(kept).await?;
        for listener in open.iter().filter(|open| open.origin == Origin::Added) {
            if ended.iter().any(|kept| kept.address == listener.with_port()) {
                bridge.stop_listening(listener).await;
            }
        }
        Ok(())
    }

    /// The listeners, and those that were kept and could not be opened.
    pub(super) async fn list(&self, bridge: &Bridge) -> Vec<ListenerInfo> {
        let open = bridge.listeners().await;
        let mut all: Vec<_> = open.iter().map(|listener| self.info(listener)).collect();
        let kept = self.kept();
        all.extend(kept.iter().filter(|kept| kept.problem.is_some()).map(|kept| ListenerInfo {
            asked: kept.asked.to_string(),
            origin: ListenerOrigin::Verb,
            addresses: Vec::new(),
            problem: kept.problem.clone(),
        }));
        all
    }

    fn info(&self, listener: &Listener) -> ListenerInfo {
        let flag = self.flags.iter().find(|(address, _)| *address == listener.asked);
        let (origin, asked) = match (listener.origin, flag) {
            (Origin::Configured, Some((_, asked))) => (ListenerOrigin::Flag, Some(asked.clone())),
            (Origin::Configured, None) => (ListenerOrigin::Default, None),
            (Origin::Relay, _) => (ListenerOrigin::Relay, None),
            (Origin::Added, _) => {
                let (kept, address) = (self.kept(), listener.with_port());
                let kept = kept.iter().find(|kept| kept.address == address);
                (ListenerOrigin::Verb, kept.map(|kept| kept.asked.to_string()))
            }
        };
        let is_unanswered = origin == ListenerOrigin::Relay && listener.addresses.is_empty();
        ListenerInfo {
            asked: asked.unwrap_or_else(|| listener.asked.to_string()),
            origin,
            addresses: listener.addresses.iter().map(ToString::to_string).collect(),
            problem: is_unanswered.then(|| "the relay has not agreed yet".to_owned()),
        }
    }
}
