//! The tasks that keep the other boxes, the kernel's rules and the file of aliases in step with a box.

use super::state::{Kind, Lans, Trouble, box_item};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_bridge::Carried;
use synod_capability::Host;
use synod_udp_shim::site::{Format, Overlay, Translation, Usage};
use synod_udp_shim::tunnel::virtual_address;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

const PEERS_INTERVAL: Duration = Duration::from_millis(100);
/// How often the notice is repeated, for a peer that has restarted or has missed one.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a box may reach no other site before it gives way to one that does.
const CUT_OFF_TIME: Duration = Duration::from_secs(3);
/// The least time between two writes of the file, and the longest between two looks at whether it is out of date.
const SAVE_PAUSE: Duration = Duration::from_millis(200);
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// How often the kernel's counters are read, unless the idle time is very short.
const COUNT_INTERVAL: Duration = Duration::from_secs(2);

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
            lans.drop_early(now);
            let visitor = Some(Kind { is_box: false, format: Format::Ids });
            let hosts = peers.iter().filter(|peer| lans.kind(peer.place.peer) == visitor);
            site.set_hosts(hosts.map(|peer| peer.address).collect());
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
pub(super) async fn keep_rules(lans: Arc<Lans>) {
    loop {
        let held = std::mem::take(&mut *lans.held.lock());
        let is_installed = lans.update_rules().await;
        lans.send(held);
        tokio::select! {
            () = lans.woken.notified() => {}
            () = sleep(REPEAT_INTERVAL), if !is_installed => {}
        }
    }
}

impl Lans {
    /// Brings the kernel's rules up to date. Returns false if the kernel has none now, and so lets no connection pass.
    pub(crate) async fn update_rules(self: &Arc<Self>) -> bool {
        let mut installed = self.installed.lock().await;
        if !self.is_changed.swap(false, Ordering::Relaxed) && installed.is_some() {
            return true;
        }
        let translation = self.translation();
        if installed.as_ref() != Some(&translation) {
            // If the caller gives up meanwhile, the next one does not rely on the old rules.
            *installed = None;
            let this = Arc::clone(self);
            let set = spawn_blocking(move || this.rules.set(&translation).map(|()| translation));
            let set = set.await.unwrap_or_else(|e| Err(e.to_string()));
            let trouble =
                set.as_ref().err().map(|why| format!("only UDP reaches far devices: {why}"));
            self.set_trouble(Trouble::Rules, trouble);
            *installed = set.ok();
        }
        installed.as_ref().inspect(|it| self.change(|site| site.installed(it))).is_some()
    }

    fn translation(&self) -> Translation {
        let (site, now) = (self.site(), self.shared.now());
        let notice = site.notice(now, &mut self.slots.lock());
        Translation {
            tag: self.rules.tag.clone(),
            proxy: self.proxy,
            ..site.translation(now, &notice)
        }
    }
}

/// Tells the box of the traffic that the kernel carries, which the box does not see itself.
pub(super) async fn count(lans: Arc<Lans>, idle: Duration) {
    let mut before = BTreeMap::new();
    loop {
        sleep(COUNT_INTERVAL.min(idle / 4)).await;
        let installed = lans.installed.lock().await.clone();
        let Some(installed) = installed.filter(|it| it.device.is_some()) else { continue };
        let this = Arc::clone(&lans);
        let Ok(counted) = spawn_blocking(move || this.rules.counted()).await else { return };
        let trouble = counted
            .as_ref()
            .err()
            .map(|why| format!("connections are not counted as traffic: {why}"));
        lans.set_trouble(Trouble::Counting, trouble);
        let Ok(counted) = counted else { continue };
        let more = counted.iter().map(|(address, now)| {
            let Usage { sent, received } = before.get(address).copied().unwrap_or_default();
            // A count that has fallen has begun anew.
            let since = |now: u64, before| now.checked_sub(before).unwrap_or(now);
            (
                *address,
                Usage { sent: since(now.sent, sent), received: since(now.received, received) },
            )
        });
        let more = more.filter(|(_, usage)| *usage != Usage::default()).collect();
        lans.change(|site| site.count(lans.shared.now(), &installed, &more));
        before = BTreeMap::from_iter(counted);
    }
}

/// Saves the devices and the aliases as soon as they have changed.
pub(super) async fn keep_memory(lans: Arc<Lans>) {
    loop {
        drop(timeout(SAVE_INTERVAL, lans.unsaved.notified()).await);
        let this = Arc::clone(&lans);
        drop(spawn_blocking(move || this.save()).await);
        sleep(SAVE_PAUSE).await;
    }
}
