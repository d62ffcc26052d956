//! Validation of the options of a tunnel.

use super::key::Key;
use super::lan::Options;
use super::transport::Transport;
use crate::types::TunnelRequest;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_core::datagrams::MAX_SITE_BYTES;
use synod_store::folder::random;
use synod_udp_shim::tunnel::{Groups, IDLE, MAX_IDLE, MAX_NAME_BYTES, MIN_IDLE, Ports};

/// The maximum number of ports and ranges of ports for TCP.
const MAX_TCP_PORTS: usize = 64;

/// Checks the options of a tunnel. Returns the groups and ports that it carries.
pub(super) fn check(request: &TunnelRequest) -> Result<Groups, ErrorBody> {
    let name = &request.name;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.chars().all(is_plain) {
        let text = format!(
            "{name:?} is not a valid tunnel name: use letters, digits, _ and -, up to \
             {MAX_NAME_BYTES} bytes"
        );
        return Err(error(Code::Name, text));
    }
    let wrong = |e: String| error(Code::BadRequest, e);
    let ports = read_ports(&request.ports)?;
    tcp_ports(request)?;
    Options::of(request)?;
    check_access(request)?;
    if !(MIN_IDLE..=MAX_IDLE).contains(&idle_timeout(request)) {
        let text = "--idle must be between 1s and 30 days (720h)";
        return Err(wrong(text.to_owned()));
    }
    let groups = Groups::with_broadcast(request.groups.clone(), ports, request.broadcast);
    let is_name =
        |it: &String| (1..=MAX_SITE_BYTES).contains(&it.len()) && !it.contains(char::is_control);
    if !request.site.as_ref().is_none_or(is_name) {
        return Err(wrong(format!(
            "--site: use 1 to {MAX_SITE_BYTES} bytes, without control characters"
        )));
    }
    Ok(groups.map_err(|e| wrong(e.to_string()))?.with_lo(request.lo))
}

/// Checks who may take part.
pub(super) fn check_access(request: &TunnelRequest) -> Result<(), ErrorBody> {
    let ways = [request.open, request.key.is_some(), request.names_nodes()];
    if ways.into_iter().filter(|is_given| *is_given).count() > 1 {
        let text =
            "say in one way who may take part: by --key, by --space and --peer, or by --open";
        return Err(error(Code::BadRequest, text));
    }
    request.key.iter().try_for_each(|key| Key::read(&request.name, key).map(drop))
}

/// Closes a tunnel whose options do not say who may take part: to the space that it orders into, or else by a new key.
pub(super) fn close_by_default(request: &mut TunnelRequest) -> Result<(), ErrorBody> {
    if !request.names_access() {
        request.space = request.shared_order();
    }
    if !request.names_access() {
        request.key = Some(hex(&random().map_err(|e| error(Code::Internal, e.to_string()))?));
    }
    Ok(())
}

/// The ports at which a tunnel carries TCP.
pub(super) fn tcp_ports(request: &TunnelRequest) -> Result<Vec<Ports>, ErrorBody> {
    let ports = read_ports(&request.tcp)?;
    match ports.len() > MAX_TCP_PORTS {
        true => Err(error(
            Code::BadRequest,
            format!("--tcp: give at most {MAX_TCP_PORTS} ports and port ranges"),
        )),
        false => Ok(ports),
    }
}

fn read_ports(texts: &[String]) -> Result<Vec<Ports>, ErrorBody> {
    let ports = texts.iter().map(|text| text.parse::<Ports>());
    ports.collect::<Result<_, _>>().map_err(|e| error(Code::BadRequest, e.to_string()))
}

/// How a tunnel sends its frames.
pub(super) fn transport(request: &TunnelRequest) -> Result<Transport, ErrorBody> {
    let wrong = |e: String| error(Code::BadRequest, e);
    let transport = request.carry.as_deref().map(str::parse).transpose().map_err(wrong)?;
    let transport = transport.unwrap_or_default();
    match transport {
        _ if request.open => Ok(transport),
        // Gossip reaches all subscribers of the topic, not only those that may take part.
        Transport::Gossip => Err(wrong(
            "any node can read gossip, so only a tunnel with --open uses it: leave out --carry gossip"
                .to_owned(),
        )),
        Transport::Auto | Transport::Streams => Ok(Transport::Streams),
    }
}

/// How long a source may be silent before it is forgotten.
pub(super) fn idle_timeout(request: &TunnelRequest) -> Duration {
    request.idle_ms.map_or(IDLE, Duration::from_millis)
}

/// A short hash of a tunnel's name, for the names of firewall rules, whose length is limited.
pub(super) fn short_hash(name: &str) -> String {
    hex(&blake3::hash(name.as_bytes()).as_bytes()[..4])
}
