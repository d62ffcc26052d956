//! From where a request comes: by which name the client has reached the node, and which page sends it.

use axum::http::{HeaderMap, header};
use std::net::IpAddr;
use synod_api::{ErrorBody, error};

/// What the listener is.
#[derive(Clone, Debug)]
pub struct Door {
    /// `http` or `https`.
    pub scheme: &'static str,
    /// The host's names, in lower case.
    names: Vec<String>,
    /// Other pages that may ask, as `https://app.example.org`.
    origins: Vec<String>,
    /// The flag that names those.
    flag: &'static str,
}

impl Door {
    /// Returns the door of a listener on this host. `flag` has named the other pages that may ask.
    pub fn new(
        scheme: &'static str,
        origins: Vec<String>,
        flag: &'static str,
    ) -> Result<Self, ErrorBody> {
        let mut names =
            vec![rustix::system::uname().nodename().to_string_lossy().to_ascii_lowercase()];
        for origin in &origins {
            names.push(host_of(origin).ok_or_else(|| {
                let text = format!(
                    "{flag} {origin}: it is no page's origin, as in https://app.example.org"
                );
                error("address", text)
            })?);
        }
        Ok(Self { scheme, names, origins, flag })
    }

    /// Checks where a request comes from. Returns the page, if it is one of the others that may ask.
    pub fn admit(&self, headers: &HeaderMap) -> Result<Option<String>, ErrorBody> {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let host = text(header::HOST).unwrap_or_default();
        // Otherwise any page could have its own name lead here (DNS rebinding).
        if !self.is_known(host) {
            let text = format!(
                "{host:?} is no name of this node: ask by its address, or name the page with {}",
                self.flag
            );
            return Err(error("misdirected", text));
        }
        let Some(origin) = headers.get(header::ORIGIN) else { return Ok(None) };
        let origin = origin.to_str().unwrap_or_default();
        if origin == format!("{}://{host}", self.scheme) {
            return Ok(None);
        }
        match self.origins.iter().any(|known| known == origin) {
            true => Ok(Some(origin.to_owned())),
            false => {
                let text = format!("pages of {origin:?} may not ask: {} allows them", self.flag);
                Err(error("forbidden", text))
            }
        }
    }

    fn is_known(&self, host: &str) -> bool {
        let name = match host.rsplit_once(':') {
            Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
            _ => host,
        };
        let name = name.trim_start_matches('[').trim_end_matches([']', '.']).to_ascii_lowercase();
        // Nobody else can have an address lead here.
        name.parse::<IpAddr>().is_ok()
            || name == "localhost"
            || name.ends_with(".localhost")
            || self.names.contains(&name)
    }
}

/// Returns the host of an origin, which has no path.
fn host_of(origin: &str) -> Option<String> {
    let rest = origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://"))?;
    let host = rest.rsplit_once(':').map_or(rest, |(host, _)| host);
    let is_host = !host.is_empty() && !rest.contains(['/', '?', '#', '@']);
    is_host.then(|| host.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_names_and_pages_get_in() {
        let door = Door {
            scheme: "http",
            names: vec!["alpha".to_owned()],
            origins: vec!["https://app.example.org".to_owned()],
            flag: "--web-origin",
        };
        let admit = |host: &'static str, origin: Option<&'static str>| {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().unwrap());
            if let Some(origin) = origin {
                headers.insert(header::ORIGIN, origin.parse().unwrap());
            }
            door.admit(&headers).map_err(|why| why.code)
        };
        for host in ["127.0.0.1:7600", "[::1]:7600", "localhost", "Alpha:7600", "a.localhost:1"] {
            assert_eq!(admit(host, None), Ok(None), "{host}");
        }
        for host in ["evil.example:7600", "", "alpha.evil.example", "1.2.3.4.evil.example"] {
            assert_eq!(admit(host, None), Err("misdirected".to_owned()), "{host}");
        }
        let host = "127.0.0.1:7600";
        assert_eq!(admit(host, Some("http://127.0.0.1:7600")), Ok(None));
        assert_eq!(
            admit(host, Some("https://app.example.org")),
            Ok(Some("https://app.example.org".to_owned()))
        );
        for origin in ["http://127.0.0.1:7601", "https://127.0.0.1:7600", "null", "http://evil"] {
            assert_eq!(admit(host, Some(origin)), Err("forbidden".to_owned()), "{origin}");
        }
    }
}
