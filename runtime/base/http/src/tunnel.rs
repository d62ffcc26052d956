//! A connection through a proxy (RFC 9110, section 9.3.6), for a client that speaks HTTP itself.

use crate::client::causes;
use crate::proxy::Proxy;
use crate::trust::tls;
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tower::ServiceExt;

impl Proxy {
    /// Has the proxy connect to `HOST:PORT`. Blocks to read certificates if the proxy itself has TLS.
    pub async fn tunnel(
        &self,
        at: &str,
    ) -> Result<impl AsyncRead + AsyncWrite + Send + Unpin + use<>, String> {
        let target =
            format!("https://{at}").parse().map_err(|_| format!("{at} is not a valid address"))?;
        // The matcher parts the proxy's address from its credentials, as it does for the requests of agents.
        let parts = Matcher::builder().all(self.url.as_str()).build_lossy().intercept(&target);
        let parts = parts.ok_or("the proxy's URL is invalid")?;
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let trust = tls((self.url.scheme() == "http").then(Vec::new)).map_err(|e| e.to_string())?;
        let mut tunnel = Tunnel::new(parts.uri().clone(), HttpsConnector::from((tcp, trust)));
        if let Some(credentials) = parts.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        tunnel.oneshot(target).await.map(TokioIo::new).map_err(|error| causes(&error))
    }
}
