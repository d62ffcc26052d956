//! Gets a document that the node's owner has named and trusts, such as a set of keys. Nobody may be able to change the
//! document on its way, so it travels by TLS or stays on this host.

use crate::client::{Client, body_of};
use crate::coding::{self, BodyError};
use crate::grants::place_of;
use crate::proxy::{Proxies, is_loopback};
use crate::request::DEFAULT_REDIRECTS;
use reqwest::header::LOCATION;
use reqwest::{Method, Url};
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Whether a URL has HTTPS, or HTTP on loopback.
pub fn is_protected_url(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| is_protected(&url))
}

fn is_protected(url: &Url) -> bool {
    url.scheme() == "https" || url.scheme() == "http" && is_loopback(url)
}

/// Gets a document, through redirects, within a time and a size.
pub async fn get_document(url: &str, limit: Duration, max_bytes: usize) -> Result<Vec<u8>, String> {
    let url = Url::parse(url)
        .ok()
        .filter(is_protected)
        .ok_or("the URL must be valid and begin with https://")?;
    let client = spawn_blocking(|| Client::with_proxies(1, Proxies::from_env().except_loopback()));
    let client = client.await.map_err(|e| e.to_string())??;
    let ended = timeout(limit, follow(&client, url, max_bytes)).await;
    ended.map_err(|_| format!("the server did not answer within {} s", limit.as_secs()))?
}

async fn follow(client: &Client, mut url: Url, max_bytes: usize) -> Result<Vec<u8>, String> {
    for _ in 0..=DEFAULT_REDIRECTS {
        let failed = |error| client.explain(&url, error);
        let mut response = client.begin(Method::GET, &url)?.send().await.map_err(failed)?;
        let status = response.status();
        if status.is_success() {
            let body = body_of(&mut response, max_bytes).await.map_err(failed)?;
            return coding::decode(&mut response, body, max_bytes).map_err(|why| match why {
                BodyError::TooLarge => format!("the response exceeds {max_bytes} bytes"),
                BodyError::Undecodable(why) => why,
            });
        }
        let location = response.headers().get(LOCATION).filter(|_| status.is_redirection());
        let next = location.and_then(|it| url.join(it.to_str().ok()?).ok());
        let next = next.ok_or_else(|| format!("the server answered {status}"))?;
        if !may_redirect(&url, &next) {
            let (scheme, place) = (next.scheme(), place_of(&next));
            return Err(format!("the server redirects to {scheme}://{place}, which is not HTTPS"));
        }
        url = next;
    }
    Err(format!("the server redirects more than {DEFAULT_REDIRECTS} times"))
}

/// The owner has not chosen to trust whoever listens on a port of this host, so a server elsewhere cannot name one.
fn may_redirect(from: &Url, to: &Url) -> bool {
    to.scheme() == "https" || is_protected(to) && is_loopback(from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_keeps_the_protection() {
        for (from, to, is_followed) in [
            ("https://a.test", "https://b.test", true),
            ("http://localhost", "http://[::1]:8", true),
            ("http://localhost", "http://a.test", false),
            ("https://a.test", "http://a.test", false),
            ("https://a.test", "http://127.0.0.1", false),
            ("http://localhost", "ftp://localhost", false),
        ] {
            let [from, to] = [from, to].map(|it| Url::parse(it).unwrap());
            assert_eq!(may_redirect(&from, &to), is_followed, "{from} {to}");
        }
    }
}
