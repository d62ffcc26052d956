//! Reads an address as people write it: a multiaddress, `HOST:PORT`, or a URL of `ws` or `wss`.

use libp2p::Multiaddr;
use libp2p::multiaddr::Protocol;
use std::net::{Ipv4Addr, Ipv6Addr};

/// A text is no address.
#[derive(Debug, thiserror::Error)]
#[error(
    "{text} is not an address: {why}; write it like alpha:4001, ws://alpha:4002 or /ip4/192.0.2.1/tcp/4001"
)]
pub struct AddressError {
    text: String,
    why: String,
}

/// Reads the address of a peer. Each spelling may end in `/p2p/ID`.
pub fn parse_address(text: &str) -> Result<Multiaddr, AddressError> {
    read(text.trim()).map_err(|why| AddressError { text: text.to_owned(), why })
}

/// Reads an address to listen on. The name of a transport alone stands for a free port on all interfaces.
pub fn parse_listen_address(text: &str) -> Result<Multiaddr, AddressError> {
    parse_address(match text.trim() {
        "tcp" => "/ip4/0.0.0.0/tcp/0",
        "quic" => "/ip4/0.0.0.0/udp/0/quic-v1",
        "ws" => "/ip4/0.0.0.0/tcp/0/ws",
        "wss" => "/ip4/0.0.0.0/tcp/0/wss",
        _ => text,
    })
}

fn read(text: &str) -> Result<Multiaddr, String> {
    if text.is_empty() || text.starts_with('/') {
        return multiaddress(text);
    }
    let (scheme, rest) = text.split_once("://").unwrap_or(("tcp", text));
    let (rest, peer) = rest.split_at(rest.find("/p2p/").unwrap_or(rest.len()));
    let (place, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
    let (websocket, usual_port) = match scheme.to_ascii_lowercase().as_str() {
        "tcp" if path == "/" => (None, None),
        "tcp" => return Err("only /p2p/ID may follow a port".to_owned()),
        "ws" => (Some(Protocol::Ws(path.into())), Some(80)),
        "wss" => (Some(Protocol::Wss(path.into())), Some(443)),
        _ => return Err(format!("{scheme}:// is not supported for peers")),
    };
    let (name, port) = match place.rsplit_once(':').filter(|_| !place.ends_with(']')) {
        Some((name, port)) => (name, port.parse().map_err(|_| "a port is a number up to 65535")?),
        None => (place, usual_port.ok_or("it has no port")?),
    };
    let peer = multiaddress(peer)?;
    let parts = [host(name)?, Protocol::Tcp(port)].into_iter().chain(websocket);
    Ok(parts.chain(&peer).collect())
}

fn multiaddress(text: &str) -> Result<Multiaddr, String> {
    text.parse::<Multiaddr>().map_err(|why| why.to_string())
}

fn host(name: &str) -> Result<Protocol<'_>, &'static str> {
    if let Some(inner) = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
        let ip = inner.parse::<Ipv6Addr>();
        return ip.map(Protocol::Ip6).map_err(|_| "only an IPv6 address may be in brackets");
    }
    let is_of_name = |it: char| it.is_alphanumeric() || matches!(it, '.' | '-' | '_');
    match name.parse::<Ipv4Addr>() {
        Ok(ip) => Ok(Protocol::Ip4(ip)),
        Err(_) if name.is_empty() => Err("it has no host"),
        Err(_) if name.chars().all(is_of_name) => Ok(Protocol::Dns(name.into())),
        Err(_) => Err("the host must be a name, an IPv4 address, or an IPv6 address in brackets"),
    }
}
