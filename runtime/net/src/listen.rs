//! Where a node listens: the ports that it had before, and its certificate.

use super::NetError;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde::{Deserialize, Serialize};
use std::net::{TcpListener, UdpSocket};
use std::path::Path;
use synod_bridge::{Bridge, Certificate, Origin};

/// The file in the data folder with the ports that the system assigned, so that the node uses them again.
const LISTEN_FILE: &str = "listen.json";

#[derive(Debug, Default, Serialize, Deserialize)]
struct ListenFile {
    /// The addresses that were configured.
    asked: Vec<String>,
    /// The same with the ports that the system assigned.
    listen: Vec<String>,
    /// What `--listen` said at the last start.
    #[serde(default)]
    flags: Vec<String>,
}

fn read(root: &Path) -> Option<ListenFile> {
    serde_json::from_slice(&std::fs::read(root.join(LISTEN_FILE)).ok()?).ok()
}

fn write(root: &Path, file: &ListenFile) {
    let bytes = serde_json::to_vec_pretty(file).unwrap_or_default();
    if let Err(e) = std::fs::write(root.join(LISTEN_FILE), bytes) {
        tracing::warn!("the node's ports were not saved: {e}");
    }
}

/// Saves what `--listen` says. Returns a warning if the last start had it and this one has not.
pub(crate) fn save_flags(root: &Path, flags: &[String]) -> Option<String> {
    let mut file = read(root).unwrap_or_default();
    let before = std::mem::replace(&mut file.flags, flags.to_vec());
    if before == flags {
        return None;
    }
    write(root, &file);
    flags.is_empty().then(|| {
        format!(
            "this node was last started with --listen {}, and now without: it listens on other ports, where its peers \
             may not find it. If that is not meant, start it again with the flag",
            before.join(" --listen ")
        )
    })
}

/// The addresses that the node last used with the same options, if all of their ports are free.
pub(crate) fn saved_addresses(root: &Path, asked: &[String]) -> Option<Vec<String>> {
    let file = read(root)?;
    let is_free = |address: &String| {
        let port = address.split('/').nth(4).and_then(|port| port.parse::<u16>().ok());
        let host = address.split('/').nth(2).unwrap_or_default();
        match (port, address.contains("/udp/")) {
            (Some(port), true) => UdpSocket::bind((host, port)).is_ok(),
            (Some(port), false) => TcpListener::bind((host, port)).is_ok(),
            (None, _) => false,
        }
    };
    let is_usable = file.asked == asked && !file.listen.is_empty();
    (is_usable && file.listen.iter().all(is_free)).then_some(file.listen)
}

/// Saves the ports that the system assigned.
pub(crate) async fn save_addresses(root: &Path, asked: &[String], bridge: &Bridge) {
    let has_no_port = |address: &String| address.contains("/tcp/0") || address.contains("/udp/0");
    // Waits until each has its port.
    if bridge.listening().await.is_empty() || !asked.iter().any(has_no_port) {
        return;
    }
    let listeners = bridge.listeners().await;
    let configured = listeners.iter().filter(|listener| listener.origin == Origin::Configured);
    let listen = configured.map(|listener| listener.with_port().to_string()).collect();
    write(root, &ListenFile { asked: asked.to_vec(), listen, ..read(root).unwrap_or_default() });
}

/// Reads certificates and their key from PEM files.
pub(crate) fn certificate(chain: &Path, key: &Path) -> Result<Certificate, NetError> {
    let broken = |file: &Path, why: &dyn std::fmt::Display| {
        NetError::Certificate(file.to_owned(), why.to_string())
    };
    let all = CertificateDer::pem_file_iter(chain).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let all = all.map_err(|e| broken(chain, &e))?;
    if all.is_empty() {
        return Err(broken(chain, &"it has no certificate as PEM"));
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

    #[test]
    fn a_start_without_the_flags_of_the_last_one_is_warned_of() {
        let folder = tempfile::tempdir().unwrap();
        let start = |flags: &[String]| save_flags(folder.path(), flags);
        let flags = ["/ip4/0.0.0.0/tcp/4001".to_owned()];
        assert_eq!([start(&[]), start(&flags), start(&flags)], [None, None, None]);
        assert!(start(&[]).unwrap().contains("--listen /ip4/0.0.0.0/tcp/4001, and now without"));
        assert_eq!(start(&[]), None);
    }

    #[test]
    fn a_file_that_has_no_certificate_or_no_key_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let (chain, key) = (folder.path().join("chain.pem"), folder.path().join("key.pem"));
        let pem = |kind: &str| format!("-----BEGIN {kind}-----\nAAAA\n-----END {kind}-----\n");
        let error = || certificate(&chain, &key).unwrap_err().to_string();
        std::fs::write(&chain, "nothing").unwrap();
        assert!(error().contains("chain.pem: it has no certificate"), "{}", error());
        std::fs::write(&chain, pem("CERTIFICATE")).unwrap();
        std::fs::write(&key, pem("PRIVATE KEY")).unwrap();
        assert!(error().contains("key.pem: "), "{}", error());
    }
}
