//! Adding, changing and removing tunnels.

use super::admitted::Admitted;
use super::file::File;
use super::info::info;
use super::merge::{consequences, merged};
use super::ordering::{self, Ordering};
use super::request::{check, close_by_default, transport};
use super::types::{How, TunnelChange, TunnelInfo, TunnelRequest};
use super::{Open, Running, Tunnels, device_rules, lan, upkeep};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_net::Net;
use synod_store::folder::random;
use synod_udp_shim::network::Network;
use tokio::time::timeout;

/// How long adding a tunnel waits for the peers that have it already.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_TUNNELS: usize = 64;

impl Tunnels {
    /// Adds a tunnel, which remains configured until it is removed.
    pub(super) async fn add(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        mut request: TunnelRequest,
    ) -> Result<TunnelInfo, ErrorBody> {
        let changing = self.changing.lock().await;
        let mut file = self.store.read()?;
        file.bind(&request, &**host, true);
        self.prepare(net, host, (&mut request, true), &mut file)?;
        let (name, open) =
            (request.name.clone(), self.install(net, host, &request, file, None).await?);
        self.table.insert(Running { request, open: Ok(open) });
        drop(changing);
        self.settled(net, &name).await
    }

    /// Changes the options of a tunnel. It keeps its rules, its aliases, and the datagrams that wait for its space. If it
    /// cannot be opened with the new options, it goes on with the old ones.
    pub(super) async fn change(
        self: &Arc<Self>,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        change: TunnelChange,
    ) -> Result<TunnelInfo, ErrorBody> {
        let (changing, name) = (self.changing.lock().await, &change.options.name);
        let mut before = self.store.read()?;
        let old =
            before.tunnels.iter().find(|it| it.name == *name).ok_or_else(|| unknown(name))?.clone();
        let (mut request, mut file) = (merged(&old, &change)?, before.clone());
        if change.how != How::Remove {
            file.bind(&change.options, &**host, true);
        }
        let is_open = self.table.lock().get(name).is_some_and(|it| it.open.is_ok());
        if change.on {
            file.off.remove(name);
        }
        let stays_off = file.off.contains(name);
        if (is_open || stays_off) && request == old && file == before {
            drop(changing);
            return self.settled(net, name).await;
        }
        file.tunnels.retain(|it| it.name != *name);
        self.prepare(net, host, (&mut request, false), &mut file)?;
        if stays_off {
            file.tunnels.push(request.clone());
            self.store.write(&file)?;
            self.table.insert(Running::switched_off(request));
            drop(changing);
            return self.settled(net, name).await;
        }
        let target = |file: &File, of: &TunnelRequest| {
            (file.space(name, of.order.as_ref()), of.site.clone())
        };
        let keeps_order = target(&file, &request) == target(&before, &old);
        let open = self.table.take(name);
        let ordering = open.as_ref().and_then(|it| it.shared.ordering.clone());
        let mut remarks = self.closer.close(Vec::from_iter(open)).await;
        remarks.extend(consequences(&old, &request));
        before.boot = file.boot;
        let kept = ordering.as_ref().filter(|_| keeps_order);
        if let Some(ordering) = ordering.as_ref().filter(|_| !keeps_order) {
            remarks.extend(ordering.finish(host.drain_time()).await);
        }
        let opened = self.install(net, host, &request, file, kept).await;
        let (running, failure) = match opened {
            Ok(open) => (Running { request, open: Ok(open) }, None),
            Err(why) if before.off.contains(name) => (Running::switched_off(old), Some(why)),
            Err(why) => {
                before.next_boot();
                let open =
                    self.opener.reopen(net, host, &old, &before, kept).await.map_err(|e| e.message);
                if let Some(ordering) = kept.filter(|_| open.is_err()) {
                    ordering.finish(host.drain_time()).await;
                }
                (Running { request: old, open }, Some(why))
            }
        };
        self.table.insert(running);
        if !before.off.contains(name) {
            self.open_later(net, host, name);
        }
        drop(changing);
        let mut info = self.settled(net, name).await?;
        info.remarks.extend(remarks);
        failure.map_or(Ok(info), |why| {
            Err(error(why.code, format!("{}; the tunnel is unchanged", why.message)))
        })
    }

    /// Checks new options, and completes them and the file, which lacks that tunnel.
    fn prepare(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        (request, is_new): (&mut TunnelRequest, bool),
        file: &mut File,
    ) -> Result<(), ErrorBody> {
        close_by_default(request)?;
        check(request)?;
        transport(request)?;
        if let Some(space) = file.space(&request.name, request.order.as_ref()) {
            ordering::check(&**host, &space)?;
        }
        if let Some(why) = Admitted::new(request, file, net, host)?.trouble() {
            return Err(why);
        }
        self.table.check_here(request, is_new)?;
        device_rules::inherit_rules(request, &file.tunnels)?;
        let items = |it: &TunnelRequest| 1 + usize::from(!it.lans.is_empty() || it.key.is_some());
        if file.tunnels.iter().chain([&*request]).map(items).sum::<usize>() > MAX_TUNNELS {
            let text = format!(
                "a node has at most {MAX_TUNNELS} tunnels, and one with --lan or a key counts twice"
            );
            return Err(error(Code::Busy, text));
        }
        if file.tag.is_empty() {
            let tag = random().map_err(|e| error(Code::Internal, e.to_string()))?;
            file.tag = hex(&tag[..4]);
        }
        // Its datagrams are numbered from 0 again, and peers may still know an earlier tunnel of the same name.
        file.next_boot();
        Ok(())
    }

    /// Opens a tunnel, and stores the file with it.
    async fn install(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: &TunnelRequest,
        mut file: File,
        kept: Option<&Arc<Ordering>>,
    ) -> Result<Open, ErrorBody> {
        let open = self.opener.reopen(net, host, request, &file, kept).await?;
        file.tunnels.push(request.clone());
        file.note_mode(request, open.mode());
        if let Err(why) = check_sources(request, &open).and_then(|()| self.store.write(&file)) {
            let ordering = open.shared.ordering.clone().filter(|_| kept.is_none());
            self.closer.close(vec![open]).await;
            if let Some(ordering) = ordering {
                ordering.finish(host.drain_time()).await;
            }
            return Err(why);
        }
        Ok(open)
    }

    /// Describes a tunnel that was opened, once it is in use: datagrams that are sent before the peers take part are lost.
    /// It has the key, so it is for administrators only.
    async fn settled(&self, net: &Net, name: &str) -> Result<TunnelInfo, ErrorBody> {
        net.announce();
        let parts = self.table.lock().get(name).and_then(|it| {
            let Open { shared, network, lans, .. } = it.open.as_ref().ok()?;
            Some((Arc::clone(shared), network.as_ref().and_then(Network::firewall), lans.clone()))
        });
        if let Some((shared, firewall, lans)) = parts {
            drop(timeout(JOIN_TIMEOUT, shared.joined()).await);
            if let Some(lans) = lans {
                drop(timeout(JOIN_TIMEOUT, lans.settled()).await);
            }
            upkeep::watch_firewall(&shared, firewall).await;
        }
        let removed = format!("the tunnel {name} was removed while it was being opened");
        let with_key = |it: &Running| TunnelInfo { key: it.request.key.clone(), ..info(it) };
        self.table.lock().get(name).map(with_key).ok_or_else(|| error(Code::NotFound, removed))
    }

    /// Removes a tunnel and its changes to the kernel. Returns remarks for the user.
    pub(super) async fn remove(&self, name: &str) -> Result<Vec<String>, ErrorBody> {
        let _changing = self.changing.lock().await;
        let mut file = self.store.read()?;
        let request = file.remove(name).ok_or_else(|| unknown(name))?;
        self.store.write(&file)?;
        let open = self.table.take(name);
        let ordering = open.as_ref().and_then(|it| it.shared.ordering.clone());
        let mut remarks = self.closer.close(Vec::from_iter(open)).await;
        if let Some(ordering) = ordering {
            remarks.extend(ordering.finish(self.drain_time()).await);
        }
        // Most tunnels have none.
        drop(std::fs::remove_file(lan::aliases_file(&self.root, name)));
        let is_shared = file.tunnels.iter().any(|it| device_rules::share_rules(it, &request));
        if !request.rules.is_empty() && !is_shared {
            let devices: Vec<&str> = request.rules.iter().map(|it| &*it.device).collect();
            remarks.push(format!(
                "its rules for {} are deleted, so set them again for a new tunnel; `synod tunnel change` keeps them",
                devices.join(", ")
            ));
        }
        Ok(remarks)
    }
}

fn unknown(name: &str) -> ErrorBody {
    let text = format!("there is no tunnel {name}: `synod tunnel list` shows this node's tunnels");
    error(Code::NotFound, text)
}

/// Refuses a group whose members join it for named sources (232.0.0.0/8, RFC 4607), if the capture hides the sources.
fn check_sources(request: &TunnelRequest, open: &Open) -> Result<(), ErrorBody> {
    let is_specific = |group: &&IpAddr| matches!(group, IpAddr::V4(it) if it.octets()[0] == 232);
    let hiding = open.network.as_ref().filter(|network| !network.mode().delivers_on_interface());
    let Some((group, network)) = request.groups.iter().find(is_specific).zip(hiding) else {
        return Ok(());
    };
    let why = network.remarks().first().cloned().unwrap_or_default();
    let text = format!(
        "{group} is source-specific: its members name their sources, which stand-ins hide. It \
         needs `--capture mirror`. {why}"
    );
    Err(error(Code::Multicast, text.trim_end().to_owned()))
}
