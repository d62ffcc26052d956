//! Where a node listens: the addresses and ports that it had before, and its certificate.

use super::{NetConfig, NetError};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;
use synod_bridge::{Bridge, Certificate, Multiaddr, Origin};
use synod_store::folder::replace_file;

/// The file in the data folder with the ports that the system assigned, so that the node uses them again.
const LISTEN_FILE: &str = "listen.json";
/// Where a node listens if it cannot do so where it was told to.
const LOOPBACK: &str = "/ip4/127.0.0.1/tcp/0";
/// How long listeners may take to report an address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default, Serialize, Deserialize)]
struct ListenFile {
    /// The addresses that were configured.
    asked: Vec<String>,
    /// The same with the ports that the system assigned.
    listen: Vec<String>,
    /// What `--listen` said when it was last given.
    #[serde(default)]
    flags: Vec<String>,
}

/// A file that is not there counts as one that says nothing.
fn read(root: &Path) -> io::Result<ListenFile> {
    synod_store::json::read_or_default(&root.join(LISTEN_FILE))
}

fn write(root: &Path, file: &ListenFile) {
    let bytes = synod_store::json::encode(file).unwrap_or_default();
    if let Err(e) = replace_file(&root.join(LISTEN_FILE), &bytes) {
        tracing::warn!("the node's ports were not saved: {e}");
    }
}

/// Returns what `--listen` said when a node of this data folder was last started with it.
pub fn remembered_listen(root: &Path) -> Vec<String> {
    read(root).unwrap_or_default().flags
}

/// Returns what `--listen` says, or else what it said last, since peers and firewalls know these addresses. Those that
/// would keep the node from starting are left out, with a warning.
pub(crate) fn flags(root: &Path, config: &NetConfig) -> (Vec<String>, Option<String>) {
    if !config.listen.is_empty() {
        return (config.listen.clone(), None);
    }
    let remembered = match read(root) {
        Ok(file) => file.flags,
        // It may have kept the node from some interfaces.
        Err(e) => {
            let warning = format!(
                "{} cannot be read ({e}), so this node listens on loopback only, and its peers may not find it: \
                 start it with --listen, or remove the file and start it to listen on all interfaces",
                root.join(LISTEN_FILE).display()
            );
            return (vec![LOOPBACK.to_owned()], Some(warning));
        }
    };
    let is_usable = |address: &String| {
        let has = |name: &str| address.split('/').any(|part| part == name);
        let lacks_certificate = config.certificate.is_none() && (has("tls") || has("wss"));
        let lacks_transport = config.private.is_some() && has("udp");
        !lacks_certificate && !lacks_transport && is_free(address)
    };
    let (mut usable, lost): (Vec<_>, Vec<_>) = remembered.into_iter().partition(is_usable);
    // Without any address the node would listen on all interfaces.
    if usable.is_empty() && !lost.is_empty() {
        usable.push(other_port(&lost));
    }
    let warning = (!lost.is_empty()).then(|| {
        format!(
            "this node cannot listen as at an earlier start with --listen {}, and its peers may not find it: start it \
             with that flag to see why, or with another --listen",
            lost.join(" --listen ")
        )
    });
    (usable, warning)
}

/// Saves what `--listen` says, if it is given.
pub(crate) fn save_flags(root: &Path, flags: &[String]) {
    let file = read(root).unwrap_or_default();
    if !flags.is_empty() && file.flags != flags {
        write(root, &ListenFile { flags: flags.to_vec(), ..file });
    }
}

/// Returns a free port of the first of these hosts that is still this one's, or else of loopback.
fn other_port(addresses: &[String]) -> String {
    let on_host = |address: &String| {
        let host: Vec<&str> = address.split('/').take(3).collect();
        format!("{}/tcp/0", host.join("/"))
    };
    let found = addresses.iter().map(on_host).find(|address| is_free(address));
    found.unwrap_or_else(|| LOOPBACK.to_owned())
}

fn is_free(address: &str) -> bool {
    let port = address.split('/').nth(4).and_then(|port| port.parse::<u16>().ok());
    let host = address.split('/').nth(2).and_then(|host| host.parse::<IpAddr>().ok());
    host.zip(port)
        .is_some_and(|at| synod_bridge::try_bind(at.into(), address.contains("/udp/")).is_ok())
}

/// The addresses that the node last used for these. For one whose port is taken, it is what was asked for.
pub(crate) fn saved_addresses(root: &Path, asked: &[String]) -> Option<Vec<String>> {
    let mut file = read(root).ok()?;
    if file.listen.is_empty() {
        return None;
    }
    if file.asked != asked {
        // Otherwise it is not known which port belongs to which address.
        if file.asked.len() != file.listen.len() {
            return None;
        }
        let mut saved: BTreeMap<_, _> = file.asked.into_iter().zip(file.listen).collect();
        file.listen =
            asked.iter().map(|it| saved.remove(it).unwrap_or_else(|| it.clone())).collect();
    }
    let is_asked_for = |saved: &str| asked.iter().any(|other| have_one_port(saved, other));
    for (saved, asked) in file.listen.iter_mut().zip(asked) {
        if saved != asked && (!is_free(saved) || is_asked_for(saved)) {
            tracing::warn!("{saved} is not free, so this node takes another port there");
            saved.clone_from(asked);
        }
    }
    // A start in a private network has no QUIC, and so saves no port for it.
    let is_udp = |address: &&String| address.contains("/udp/");
    if !file.listen.iter().any(|address| is_udp(&address)) {
        file.listen.extend(asked.iter().filter(is_udp).cloned());
    }
    Some(file.listen)
}

/// Whether two addresses `/ip4/HOST/tcp/PORT…` name the same port. The hosts do not count, since either may be a wildcard.
fn have_one_port(one: &str, other: &str) -> bool {
    let port = |address| str::split(address, '/').skip(3).take(2);
    port(one).eq(port(other)) && port(one).last() != Some("0")
}

/// Returns the listen addresses once each listener has one. On a host without an address that is never: then none.
pub async fn listening(bridge: &Bridge) -> Vec<Multiaddr> {
    tokio::time::timeout(ADDRESS_TIMEOUT, bridge.listening()).await.unwrap_or_default()
}

/// Saves the ports that the system assigned.
pub(crate) async fn save_addresses(root: &Path, asked: &[String], bridge: &Bridge) {
    let has_no_port = |address: &String| address.contains("/tcp/0") || address.contains("/udp/0");
    // Waits until each has its port.
    if listening(bridge).await.is_empty() || !asked.iter().any(has_no_port) {
        return;
    }
    let listeners = bridge.listeners().await;
    let configured = listeners.iter().filter(|listener| listener.origin == Origin::Configured);
    let listen = configured.map(|listener| listener.with_port().to_string()).collect();
    save_ports(root, asked, listen);
}

/// A damaged file stays as it is: one without its `flags` would open all interfaces at the next start.
fn save_ports(root: &Path, asked: &[String], listen: Vec<String>) {
    if let Ok(file) = read(root) {
        write(root, &ListenFile { asked: asked.to_vec(), listen, ..file });
    }
}

/// Reads certificates and their key from PEM files.
pub(crate) fn certificate(chain: &Path, key: &Path) -> Result<Certificate, NetError> {
    let broken = |file: &Path, why: &dyn std::fmt::Display| {
        NetError::Certificate(file.to_owned(), why.to_string())
    };
    let all = CertificateDer::pem_file_iter(chain).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let all = all.map_err(|e| broken(chain, &e))?;
    if all.is_empty() {
        return Err(broken(chain, &"the file contains no PEM certificate"));
    }
    let private = PrivateKeyDer::from_pem_file(key).map_err(|e| broken(key, &e))?;
    // The transport would panic at bytes that are no key.
    PrivateKeyDer::try_from(private.secret_der()).map_err(|e| broken(key, &e))?;
    let chain = all.iter().map(|certificate| certificate.to_vec()).collect();
    Ok(Certificate { chain, key: private.secret_der().to_vec() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, UdpSocket};

    #[test]
    fn a_port_of_ipv4_leaves_that_of_ipv6_free() {
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        for port in [
            format!("tcp/{}", tcp.local_addr().unwrap().port()),
            format!("udp/{}/quic-v1", udp.local_addr().unwrap().port()),
        ] {
            assert!(!is_free(&format!("/ip4/0.0.0.0/{port}")), "{port}");
            assert!(is_free(&format!("/ip6/::/{port}")), "{port}");
        }
    }

    #[test]
    fn remembered_addresses_that_cannot_be_used_are_left_out_and_not_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        let start = || {
            save_flags(folder.path(), &[]);
            flags(folder.path(), &NetConfig::default())
        };
        assert_eq!(start(), (Vec::new(), None));
        let other = TcpListener::bind("127.0.0.1:0").unwrap();
        let taken = format!("/ip4/127.0.0.1/tcp/{}", other.local_addr().unwrap().port());
        let (free, secure) = ("/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/tcp/0/wss");
        save_flags(folder.path(), &[free, &taken, secure].map(str::to_owned));
        for _ in 0..2 {
            let (usable, warning) = start();
            assert_eq!(usable, [free]);
            assert!(warning.unwrap().contains(&format!("--listen {taken} --listen {secure},")));
        }
        for lost in [&*taken, "/ip4/192.0.2.1/tcp/4001"] {
            save_flags(folder.path(), &[lost.to_owned()]);
            assert_eq!(start().0, [free], "no further interface is opened for {lost}");
        }
        save_flags(folder.path(), &[free.to_owned()]);
        assert_eq!(start(), (vec![free.to_owned()], None));
    }

    #[test]
    fn a_damaged_listen_file_opens_no_interface_until_the_node_is_told_where_to_listen() {
        let folder = tempfile::tempdir().unwrap();
        let start = || flags(folder.path(), &NetConfig::default());
        for damaged in [&b""[..], &[0; 81], b"{\"asked\": ["] {
            std::fs::write(folder.path().join(LISTEN_FILE), damaged).unwrap();
            for _ in 0..2 {
                let (usable, warning) = start();
                assert_eq!(usable, [LOOPBACK]);
                assert!(warning.unwrap().contains("listen.json cannot be read"));
                save_flags(folder.path(), &[]);
                save_ports(folder.path(), &usable, usable.clone());
            }
            let given = vec!["/ip4/127.0.0.2/tcp/0".to_owned()];
            save_flags(folder.path(), &given);
            assert_eq!(start(), (given, None));
        }
    }

    #[test]
    fn a_port_that_is_taken_moves_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let asked = crate::DEFAULT_LISTEN.map(str::to_owned).to_vec();
        let other = UdpSocket::bind("127.0.0.1:0").unwrap();
        let taken = format!("/ip4/127.0.0.1/udp/{}/quic-v1", other.local_addr().unwrap().port());
        save_ports(folder.path(), &asked, vec![LOOPBACK.to_owned(), taken]);
        assert_eq!(saved_addresses(folder.path(), &asked).unwrap(), [LOOPBACK, &asked[1]]);
    }

    #[test]
    fn a_saved_port_gives_way_to_one_that_is_asked_for() {
        let folder = tempfile::tempdir().unwrap();
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let asked = ["/ip4/0.0.0.0/tcp/0".to_owned(), format!("/ip4/127.0.0.1/tcp/{port}/ws")];
        save_ports(folder.path(), &asked[..1], vec![format!("/ip4/0.0.0.0/tcp/{port}")]);
        assert_eq!(saved_addresses(folder.path(), &asked).unwrap(), asked);
    }

    #[test]
    fn a_listener_that_comes_or_goes_moves_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let [any, gone, new] =
            ["tcp/0", "tcp/0/wss", "tcp/0/ws"].map(|it| format!("/ip4/0.0.0.0/{it}"));
        save_ports(folder.path(), &[gone.clone(), any.clone()], vec![gone, LOOPBACK.to_owned()]);
        assert_eq!(saved_addresses(folder.path(), &[any, new.clone()]).unwrap(), [LOOPBACK, &new]);
    }

    #[test]
    fn quic_returns_after_a_start_in_a_private_network() {
        let folder = tempfile::tempdir().unwrap();
        let asked = crate::DEFAULT_LISTEN.map(str::to_owned).to_vec();
        // Port 0 is always free; the host tells these from what was asked for.
        let (tcp, quic) = ("/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1");
        let start_after = |saved: &[&str]| {
            let listen = saved.iter().map(ToString::to_string).collect();
            write(folder.path(), &ListenFile { asked: asked.clone(), listen, flags: Vec::new() });
            saved_addresses(folder.path(), &asked).unwrap()
        };
        assert_eq!(start_after(&[tcp]), [tcp, &asked[1]]);
        assert_eq!(start_after(&[tcp, quic]), [tcp, quic]);
    }

    #[test]
    fn a_file_that_has_no_certificate_or_no_key_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let (chain, key) = (folder.path().join("chain.pem"), folder.path().join("key.pem"));
        let pem = |kind: &str| format!("-----BEGIN {kind}-----\nAAAA\n-----END {kind}-----\n");
        let error = || certificate(&chain, &key).unwrap_err().to_string();
        std::fs::write(&chain, "nothing").unwrap();
        assert!(error().contains("chain.pem: the file contains no PEM certificate"), "{}", error());
        std::fs::write(&chain, pem("CERTIFICATE")).unwrap();
        std::fs::write(&key, pem("PRIVATE KEY")).unwrap();
        assert!(error().contains("key.pem: "), "{}", error());
    }
}
