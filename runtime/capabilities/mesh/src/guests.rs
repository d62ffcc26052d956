//! Guests: phones and other devices with a stock client of WireGuard, which reach the network by one of its members. Their
//! addresses stand in that member's claim.

use super::addresses::choose;
use super::claim::Claim;
use super::config::{Config, Guest, check_name};
use super::join::{claim, claims_of};
use super::networks::{Networks, unknown};
use super::plane::Plane;
use super::running::Running;
use super::types::{GuestRequest, GuestSettings};
use data_encoding::BASE64;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_net::Net;
use synod_space::Space;
use synod_store::folder::random_key;
use synod_udp_shim::network::DEVICE_MTU;

/// Guests of a node in one network, at most.
const MAX_GUESTS: usize = 64;
/// How often an address is chosen while others choose one.
const MAX_ATTEMPTS: usize = 10;
/// How often a guest shows the routers between that it is there, in seconds.
const KEEPALIVE: u64 = 25;

impl Networks {
    /// Admits a guest by this node, and returns the configuration for its client, or removes it.
    pub(crate) async fn guest(
        &self,
        net: &Arc<Net>,
        host: &dyn Host,
        name: &str,
        request: &GuestRequest,
    ) -> Result<GuestSettings, ErrorBody> {
        check_name(&request.guest).map_err(|_| {
            let text = "a guest's name must have 1 to 63 lowercase letters, digits and hyphens, \
                as in phone";
            error(Code::Name, text)
        })?;
        let _changing = self.changing.lock().await;
        let mut networks = self.file.read()?;
        let config = networks.iter_mut().find(|known| known.name == name);
        let config = config.ok_or_else(|| unknown(name))?;
        let running = self.open_ones(Some(name)).pop().ok_or_else(|| {
            error(
                Code::Net,
                format!("the network {name} is not open here: `synod net list` says why"),
            )
        })?;
        let known = config.guests.iter().position(|guest| guest.name == request.guest);
        if request.remove {
            let at = known.ok_or_else(|| {
                let text = format!(
                    "{name} has no guest {} that this node exported: remove it on the node that \
                     has exported it, or remove that node from the space",
                    request.guest
                );
                error(Code::NotFound, text)
            })?;
            let gone = config.guests.remove(at);
            running.guests.lock().clone_from(&config.guests);
            // The task that follows the space does not do it while that is closed, or keeps it waiting.
            if let Some(key) = gone.public_key() {
                running.worker.change(|plane| plane.remove_peer(key));
            }
            self.file.write(&networks)?;
            return Ok(GuestSettings {
                address: gone.address.to_string(),
                settings: String::new(),
            });
        }
        if known.is_some() {
            let text = format!(
                "{} is a guest already, and its key cannot be shown again: remove it first with \
                 --remove, which invalidates that key",
                request.guest
            );
            return Err(error(Code::Exists, text));
        }
        if config.relay_only {
            let text = format!(
                "a guest needs a direct path, and this node accepts none: export it on another member, or `synod net set \
                 {name} --relay-only no`"
            );
            return Err(error(Code::Net, text));
        }
        if config.guests.len() >= MAX_GUESTS {
            return Err(error(
                Code::Busy,
                format!("a node has at most {MAX_GUESTS} guests in a network"),
            ));
        }
        let at = match &request.at {
            Some(at) => at.clone(),
            None => own_host(net, &running).await?,
        };
        // Before the guest is admitted, since its key is printed only once.
        let endpoint = endpoint(&at, running.config.port)?;
        let secret = random_key().map_err(|e| error(Code::Internal, e.to_string()))?;
        let key = BASE64.encode(&Plane::new(secret, Ipv4Addr::UNSPECIFIED).key());
        let space = config.space_on(host)?;
        let guest = Guest { name: request.guest.clone(), key, address: Ipv4Addr::UNSPECIFIED };
        let address = admit(net, &space, &running, config, guest).await?;
        running.guests.lock().clone_from(&config.guests);
        self.file.write(&networks)?;
        let settings = settings(&running, &BASE64.encode(&secret), address, &endpoint);
        Ok(GuestSettings { address: address.to_string(), settings })
    }
}

/// Adds a guest to the configuration, with an address that this node has claimed for it.
async fn admit(
    net: &Arc<Net>,
    space: &Space,
    running: &Running,
    config: &mut Config,
    guest: Guest,
) -> Result<Ipv4Addr, ErrorBody> {
    let IpAddr::V4(own) = running.address.address else {
        return Err(error(Code::Internal, "this node has no IPv4 address"));
    };
    let mut refused =
        error(Code::Busy, "conflict with other nodes that are joining the network: try again");
    for _ in 0..MAX_ATTEMPTS {
        let (_, claimed) = claims_of(space, &config.name).await?;
        let claims: Vec<Claim> = claimed.into_iter().map(|it| it.claim).collect();
        let chosen =
            choose(&claims, None, &[], 0).map_err(|e| error(Code::Address, e.to_string()))?;
        let IpAddr::V4(address) = chosen.address else { continue };
        let mut with_guest = config.clone();
        with_guest.guests.push(Guest { address, ..guest.clone() });
        let wanted = Some((own, Some(running.address.bits)));
        match claim(net, space, &with_guest, running.key, wanted).await {
            Ok(_) => {
                *config = with_guest;
                return Ok(address);
            }
            // Somebody else was faster.
            Err(why) if why.code == Code::Address => refused = why,
            Err(why) => return Err(why),
        }
    }
    Err(refused)
}

/// Returns the host at which this node listens for others.
async fn own_host(net: &Net, running: &Arc<Running>) -> Result<String, ErrorBody> {
    let listening = net.me_info().await.listening;
    let hosts = listening.iter().filter_map(|address| super::candidates::host(address));
    let mut fit =
        hosts.filter(|ip| super::candidates::is_other_host(*ip) && !running.address.contains(*ip));
    let host = fit.next().ok_or_else(|| {
        let text = "this node listens on no address that a guest could reach: give one, as in \
            --at vpn.example.org";
        error(Code::Address, text)
    })?;
    Ok(host.to_string())
}

/// Returns `at` as clients read it, with `port` unless it has one.
fn endpoint(at: &str, port: u16) -> Result<String, ErrorBody> {
    let is_ipv6 = |text: &str| text.parse::<Ipv6Addr>().is_ok();
    // The last group of such an address may look like a port.
    if is_ipv6(at) {
        return Ok(format!("[{at}]:{port}"));
    }
    let (host, port) = match at.rsplit_once(':') {
        Some((host, port)) if !at.ends_with(']') => (host, port.parse().ok()),
        _ => (at, Some(port)),
    };
    let is_host = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']').is_some_and(is_ipv6),
        None => !host.is_empty() && host.chars().all(|c| c.is_alphanumeric() || "-._".contains(c)),
    };
    let port = port.filter(|port| is_host && *port != 0).ok_or_else(|| {
        let text = format!(
            "a guest cannot connect to {at:?}: give a host, with a port from 1 to 65535 or none, \
             as in --at vpn.example.org:51820"
        );
        error(Code::Address, text)
    })?;
    Ok(format!("{host}:{port}"))
}

/// The configuration of `wg-quick`, which the other clients read, too. It has no `DNS`: clients would ask that server
/// for every name, and the network's resolver knows only those of members.
fn settings(running: &Running, secret: &str, address: Ipv4Addr, endpoint: &str) -> String {
    format!(
        "[Interface]\nPrivateKey = {secret}\nAddress = {address}/32\nMTU = {DEVICE_MTU}\n\n[Peer]\n\
         PublicKey = {}\nAllowedIPs = {}\nEndpoint = {endpoint}\nPersistentKeepalive = {KEEPALIVE}\n",
        BASE64.encode(&running.key),
        super::addresses::network(running.address),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_has_one_port_and_an_address_of_ipv6_in_brackets() {
        for (at, expected) in [
            ("vpn.example.org", "vpn.example.org:4000"),
            ("192.0.2.1:51820", "192.0.2.1:51820"),
            ("2001:db8::1", "[2001:db8::1]:4000"),
            ("2001:db8::beef", "[2001:db8::beef]:4000"),
            ("[2001:db8::1]", "[2001:db8::1]:4000"),
            ("[2001:db8::1]:51820", "[2001:db8::1]:51820"),
        ] {
            assert_eq!(endpoint(at, 4000).unwrap(), expected);
        }
    }

    #[test]
    fn an_endpoint_that_no_client_reads_is_refused() {
        for at in [
            "",
            "a b",
            "a\nb",
            ":51820",
            "https://vpn.example.org",
            "https://vpn.example.org:443",
            "vpn.example.org/",
            "vpn.example.org:",
            "vpn.example.org:0",
            "vpn.example.org:99999",
            "[2001:db8::1]:99999",
            "[2001:db8::1",
            "[vpn.example.org]",
        ] {
            assert_eq!(endpoint(at, 4000).unwrap_err().code, Code::Address, "{at:?}");
        }
    }
}
