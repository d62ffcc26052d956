//! A node that is asked over the network (`synod --node URL`), where it runs with `--web`.

use crate::Failure;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use synod_http::{Proxies, Url};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{self, CertificateError, InvalidMessage};

/// How long connecting may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How much of that time a proxy may take.
const PROXY_TIMEOUT: Duration = Duration::from_secs(5);
/// The error if the other side speaks something else.
const NO_TLS: rustls::Error = rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType);

const NAME_HINT: &str = "make one that names the host: openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=HOST \
    -addext subjectAltName=DNS:HOST (or IP:ADDRESS)";

/// A connection to it.
pub(crate) trait Link: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Link for T {}

/// A node elsewhere.
#[derive(Clone)]
pub(crate) struct Remote {
    pub(crate) url: String,
    /// Its host and port.
    pub(crate) at: String,
    /// What a proxy has before the paths of the API.
    pub(crate) prefix: String,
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
                    &"expected the URL of a node, as in https://alpha.example.org:7600",
                ));
            }
        };
        let (authority, prefix) =
            authority.split_at(authority.find('/').unwrap_or(authority.len()));
        if authority.is_empty() || url.contains(['?', '#', '@', ' ']) {
            return Err(failed(
                &"the URL must have a host, and may have a port and a path, but nothing else",
            ));
        }
        let has_port =
            authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let at = if has_port { authority.to_owned() } else { format!("{authority}:{port}") };
        let Some(token) = token else {
            return Err(failed(
                &"a token is required: give --token or set SYNOD_TOKEN (`synod web token` makes \
                  one)",
            ));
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
        Ok(Self {
            url: url.to_owned(),
            at,
            prefix: prefix.to_owned(),
            authorization: format!("Bearer {token}"),
            tls,
        })
    }

    /// Opens a connection.
    pub(crate) async fn connect(&self) -> Result<Box<dyn Link>, Failure> {
        let mut proxy_trouble = String::new();
        let connected = async {
            // Many proxies connect only to port 443, or not into their own network. Nodes stay reachable there.
            let stream = match self.tunnel().await {
                Ok(Some(tunnel)) => tunnel,
                direct => {
                    proxy_trouble.extend(direct.err().map(|why| format!(" ({why})")));
                    let stream = TcpStream::connect(&self.at).await?;
                    stream.set_nodelay(true)?;
                    Box::new(stream)
                }
            };
            std::io::Result::Ok(match &self.tls {
                Some((connector, name)) => {
                    Box::new(connector.connect(name.clone(), stream).await?) as Box<dyn Link>
                }
                None => stream,
            })
        };
        let connected = timeout(CONNECT_TIMEOUT, connected).await;
        let failed =
            |e: &dyn std::fmt::Display| Failure::error(format!("{}: {e}{proxy_trouble}", self.url));
        match connected {
            Ok(connected) => connected.map_err(|e| match e.kind() {
                ErrorKind::ConnectionRefused => {
                    failed(&"connection refused: does the node run with `synod up --web`?")
                }
                ErrorKind::InvalidData
                    if e.get_ref().and_then(|it| it.downcast_ref()) == Some(&NO_TLS) =>
                {
                    failed(&"the node does not use TLS: its address begins with http://")
                }
                _ => match e.get_ref().and_then(|it| it.downcast_ref()) {
                    Some(rustls::Error::InvalidCertificate(
                        CertificateError::NotValidForNameContext { .. },
                    )) => failed(&format!("{e}; {NAME_HINT}")),
                    Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
                        failed(&format!(
                            "{e}; to trust the certificate, give it or its issuer with --ca FILE"
                        ))
                    }
                    _ => failed(&e),
                },
            }),
            Err(_) => Err(failed(&"the connection timed out")),
        }
    }

    /// Opens a connection through a proxy, if the environment names one for this node.
    async fn tunnel(&self) -> Result<Option<Box<dyn Link>>, String> {
        let Ok(url) = Url::parse(&self.url) else { return Ok(None) };
        let proxies = Proxies::from_env().except_loopback();
        let Some(proxy) = proxies.choose(&url)? else { return Ok(None) };
        let opened = timeout(PROXY_TIMEOUT, proxy.tunnel(&self.at)).await;
        match opened.unwrap_or_else(|_| Err("the connection timed out".to_owned())) {
            Ok(tunnel) => Ok(Some(Box::new(tunnel))),
            Err(why) => Err(format!("the proxy of {} was tried first: {why}", proxy.variable)),
        }
    }
}

fn connector(ca: Option<&Path>) -> Result<TlsConnector, String> {
    let read = |file: &Path| {
        let all: Result<Vec<_>, _> =
            CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
        let all = all.map_err(|e| format!("{}: {e}", file.display()))?;
        Some(all)
            .filter(|it| !it.is_empty())
            .ok_or_else(|| format!("{}: the file has no certificate in PEM format", file.display()))
    };
    let config = synod_http::tls(ca.map(read).transpose()?).map_err(|e| e.to_string())?;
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
        assert!(at("http://alpha:7600/?a").contains("nothing else"));
        assert!(at("http://x:y@alpha").contains("nothing else"));
        let behind = Remote::new("http://alpha:7600/bank/", Some("t"), None).unwrap();
        assert_eq!((&*behind.at, &*behind.prefix), ("alpha:7600", "/bank"));
        let missing = Remote::new("http://alpha", None, None).unwrap_err();
        assert!(format!("{missing:?}").contains("SYNOD_TOKEN"));
    }
}
