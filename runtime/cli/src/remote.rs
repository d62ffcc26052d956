//! A node that is asked over the network (`synod --node URL`), where it runs with `--web`.

use crate::Failure;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{self, ClientConfig, InvalidMessage, RootCertStore};

/// How long connecting may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The error if the other side speaks something else.
const NO_TLS: rustls::Error = rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType);

/// A connection to it.
pub(crate) trait Link: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Link for T {}

/// A node elsewhere.
#[derive(Clone)]
pub(crate) struct Remote {
    url: String,
    /// Its host and port.
    pub(crate) at: String,
    /// The value of the header `Authorization`.
    pub(crate) authorization: String,
    tls: Option<(TlsConnector, ServerName<'static>)>,
}

impl std::fmt::Debug for Remote {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The token is nobody's business.
        f.debug_struct("Remote").field("url", &self.url).finish_non_exhaustive()
    }
}

impl Remote {
    /// A node at a URL. With `ca`, its certificate may be signed by one of those in this file.
    pub(crate) fn new(url: &str, token: Option<&str>, ca: Option<&Path>) -> Result<Self, Failure> {
        let failed = |why: &dyn std::fmt::Display| Failure::error(format!("--node {url}: {why}"));
        let rest = |scheme: &str| url.strip_prefix(scheme).map(|rest| rest.trim_end_matches('/'));
        let (authority, port, is_tls) = match (rest("https://"), rest("http://")) {
            (Some(rest), _) => (rest, 443, true),
            (None, Some(rest)) => (rest, 80, false),
            (None, None) => {
                return Err(failed(
                    &"it is no URL of a node, as in https://alpha.example.org:7600",
                ));
            }
        };
        if authority.is_empty() || authority.contains(['/', '?', '#', '@', ' ']) {
            return Err(failed(&"behind the host and the port there is nothing in it"));
        }
        let has_port =
            authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let at = if has_port { authority.to_owned() } else { format!("{authority}:{port}") };
        let Some(token) = token else {
            return Err(failed(&"it takes a token: --token, or SYNOD_TOKEN (synod web token)"));
        };
        let host = at.rsplit_once(':').map_or(&*at, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        let tls = match is_tls {
            true => {
                let name = ServerName::try_from(host).map_err(|e| failed(&e))?;
                Some((connector(ca).map_err(|e| failed(&e))?, name))
            }
            false => None,
        };
        Ok(Self { url: url.to_owned(), at, authorization: format!("Bearer {token}"), tls })
    }

    /// Opens a connection.
    pub(crate) async fn connect(&self) -> Result<Box<dyn Link>, Failure> {
        let failed = |e: &dyn std::fmt::Display| Failure::error(format!("{}: {e}", self.url));
        let connected = async {
            let stream = TcpStream::connect(&self.at).await?;
            stream.set_nodelay(true)?;
            std::io::Result::Ok(match &self.tls {
                Some((connector, name)) => {
                    Box::new(connector.connect(name.clone(), stream).await?) as Box<dyn Link>
                }
                None => Box::new(stream),
            })
        };
        match timeout(CONNECT_TIMEOUT, connected).await {
            Ok(connected) => connected.map_err(|e| match e.kind() {
                ErrorKind::ConnectionRefused => {
                    failed(&"nobody answers there: does the node run with `synod up --web`?")
                }
                ErrorKind::InvalidData
                    if e.get_ref().and_then(|it| it.downcast_ref()) == Some(&NO_TLS) =>
                {
                    failed(&"the node does not encrypt: its address begins with http://")
                }
                _ => failed(&e),
            }),
            Err(_) => Err(failed(&"it does not answer")),
        }
    }
}

fn connector(ca: Option<&Path>) -> Result<TlsConnector, String> {
    let mut roots = RootCertStore::empty();
    match ca {
        Some(file) => {
            let broken = |e: &dyn std::fmt::Display| format!("{}: {e}", file.display());
            for cert in CertificateDer::pem_file_iter(file).map_err(|e| broken(&e))? {
                roots.add(cert.map_err(|e| broken(&e))?).map_err(|e| broken(&e))?;
            }
        }
        None => {
            let found = rustls_native_certs::load_native_certs();
            roots.add_parsable_certificates(found.certs);
        }
    }
    if roots.is_empty() {
        return Err("this host trusts no certificates: name those of the node with --ca".to_owned());
    }
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|e| e.to_string())?;
    let config = config.with_root_certificates(roots).with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_that_of_a_node_or_says_what_is_wrong() {
        let at = |url: &str| match Remote::new(url, Some("t"), None) {
            Ok(remote) => remote.at,
            Err(Failure::Error { line, .. }) => line,
            Err(failure) => panic!("{failure:?}"),
        };
        assert_eq!(at("http://alpha:7600"), "alpha:7600");
        assert_eq!(at("http://alpha/"), "alpha:80");
        assert_eq!(at("http://[::1]:7600"), "[::1]:7600");
        assert!(at("alpha:7600").contains("https://"));
        assert!(at("http://alpha:7600/v1").contains("nothing in it"));
        assert!(at("http://x:y@alpha").contains("nothing in it"));
        let missing = Remote::new("http://alpha", None, None).unwrap_err();
        assert!(format!("{missing:?}").contains("SYNOD_TOKEN"));
    }
}
