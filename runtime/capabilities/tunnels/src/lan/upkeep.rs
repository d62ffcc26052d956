//! The tasks that keep the other boxes, the kernel's rules and the file of aliases in step with a box.

use super::memory::Memory;
use super::state::{Lans, Trouble, box_item};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_bridge::Carried;
use synod_capability::{Host, lock};
use synod_udp_shim::site::{Overlay, Translation};
use synod_udp_shim::tunnel::virtual_address;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

const PEERS_INTERVAL: Duration = Duration::from_millis(100);
/// How often the notice is repeated, for a peer that has restarted, and the aliases are saved if they have changed.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a box may reach no other site before it gives way to one that does.
const CUT_OFF_TIME: Duration = Duration::from_secs(3);

/// Follows the peers and the private network.
pub(super) async fn follow_peers(lans: Arc<Lans>, host: Arc<dyn Host>, space: Option<String>) {
    let (mut reached, mut repeated, mut told) = (Instant::now(), Instant::now(), BTreeSet::new());
    let mut _lease;
    // The bridge's view of the box ends with this task.
    let open = Arc::new(Arc::clone(&lans));
    loop {
        tell_bridge(&lans, Arc::downgrade(&open));
        let network = host.private_network(space.as_deref());
        _lease = network.as_ref().map(|network| Arc::clone(&network.lease));
        let overlay = network.map(|network| Overlay {
            device: network.device,
            address: network.address,
            members: network
                .members
                .iter()
                .map(|(id, address)| (virtual_address(id), *address))
                .collect(),
        });
        {
            let (peers, now) = (lans.shared.peers(), lans.shared.now());
            let mut site = lans.site();
            site.set_overlay(overlay);
            let boxes = peers.iter().filter(|peer| lans.is_box(peer.place.peer) != Some(false));
            let boxes: BTreeSet<_> = boxes.map(|peer| peer.address).collect();
            site.retain_peers(|peer| boxes.contains(&peer));
            let open = peers.iter().filter(|peer| peer.is_open);
            if open.clone().any(|peer| !site.is_near(now, &peer.place.peer.to_bytes())) {
                reached = Instant::now();
            }
            lans.is_cut_off.store(reached.elapsed() >= CUT_OFF_TIME, Ordering::Relaxed);
            if repeated.elapsed() >= REPEAT_INTERVAL {
                (repeated, told) = (Instant::now(), BTreeSet::new());
            }
            let open: BTreeSet<_> = open.map(|peer| peer.address).collect();
            if !open.is_subset(&told) {
                lans.send_notice(&site, |peer| !told.contains(&peer));
            }
            told = open;
            lans.finish(site);
        }
        sleep(PEERS_INTERVAL).await;
    }
}

/// Keeps the node's connections away from the aliases. One with a far box would count as direct, and replace the one that
/// it travels in.
fn tell_bridge(lans: &Lans, open: Weak<Arc<Lans>>) {
    let net = lans.shared.net();
    let Some(bridge) = net.as_ref().and_then(|net| net.bridge()) else { return };
    bridge.set_overlay(&box_item(lans.shared.name()), move |_, ip| {
        let IpAddr::V4(ip) = ip else { return None };
        open.upgrade()?.site().may_be_alias(ip).then_some(Carried::Alias)
    });
}

/// Keeps the kernel's rules up to date, and sends the datagrams that wait for them.
pub(super) async fn keep_rules(lans: Arc<Lans>, proxy: u16) {
    let mut installed = None;
    loop {
        let held = std::mem::take(&mut *lock(&lans.held));
        if lans.is_changed.swap(false, Ordering::Relaxed) || installed.is_none() {
            let translation = translation(&lans, proxy);
            if installed.as_ref() != Some(&translation) {
                let this = Arc::clone(&lans);
                let set =
                    spawn_blocking(move || this.rules.set(&translation).map(|()| translation))
                        .await;
                let set = set.unwrap_or_else(|e| Err(e.to_string()));
                let trouble =
                    set.as_ref().err().map(|why| format!("only UDP reaches far devices: {why}"));
                lans.set_trouble(Trouble::Rules, trouble);
                installed = set.ok();
            }
        }
        lans.send(held);
        tokio::select! {
            () = lans.woken.notified() => {}
            () = sleep(REPEAT_INTERVAL), if installed.is_none() => {}
        }
    }
}

fn translation(lans: &Lans, proxy: u16) -> Translation {
    let (site, now) = (lans.site(), lans.shared.now());
    let notice = site.notice(now, &mut lock(&lans.slots));
    Translation { tag: lans.rules.tag.clone(), proxy, ..site.translation(now, &notice) }
}

/// Saves the aliases when they have changed.
pub(super) async fn keep_memory(lans: Arc<Lans>, path: PathBuf, mut saved: Memory) {
    loop {
        sleep(REPEAT_INTERVAL).await;
        let memory = Memory::of(lans.site().report(lans.shared.now()));
        if memory != saved {
            let path = path.clone();
            let Ok(written) = spawn_blocking(move || memory.write(&path).map(|()| memory)).await
            else {
                return;
            };
            let trouble = written
                .as_ref()
                .err()
                .map(|why| format!("aliases may change at the next start: {why}"));
            lans.set_trouble(Trouble::Disk, trouble);
            saved = written.unwrap_or(saved);
        }
    }
}
