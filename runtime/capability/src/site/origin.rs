//! From where a request comes: by which name the client has reached the node, and which page sends it.

use axum::http::{HeaderMap, header};
use std::net::IpAddr;
use synod_api::{Code, ErrorBody, error};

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
        mut origins: Vec<String>,
        flag: &'static str,
    ) -> Result<Self, ErrorBody> {
        let mut names =
            vec![rustix::system::uname().nodename().to_string_lossy().to_ascii_lowercase()];
        for origin in &mut origins {
            let (host, as_sent) = read_origin(origin).ok_or_else(|| {
                let text = format!(
                    "{flag} {origin}: it is no page's origin, as in https://app.example.org"
                );
                error(Code::Address, text)
            })?;
            names.push(host);
            *origin = as_sent;
        }
        Ok(Self { scheme, names, origins, flag })
    }

    /// The other pages that may ask.
    pub fn origins(&self) -> &[String] {
        &self.origins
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
            return Err(error(Code::Misdirected, text));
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
                Err(error(Code::Forbidden, text))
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

/// Returns the host of an origin, and the origin as browsers send it: in lower case, without the port of its scheme.
/// It has no path and no wildcard.
fn read_origin(origin: &str) -> Option<(String, String)> {
    let origin = origin.to_ascii_lowercase();
    let (scheme, rest) = origin.split_once("://")?;
    let usual = match scheme {
        "http" => 80,
        "https" => 443,
        _ => return None,
    };
    let (host, port) = match rest.rsplit_once(':').filter(|_| !rest.ends_with(']')) {
        Some((host, port)) => (host, port.parse::<u16>().ok()?),
        None => (rest, usual),
    };
    let port = if port == usual { String::new() } else { format!(":{port}") };
    let is_host = !host.is_empty() && !host.contains(['/', '?', '#', '@', '*', ',']);
    is_host.then(|| (host.to_owned(), format!("{scheme}://{host}{port}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_lets_its_pages_in_or_is_refused() {
        let door = |origin: &str| Door::new("http", vec![origin.to_owned()], "--web-origin");
        for (given, sent) in [
            ("https://App.example.org", "https://app.example.org"),
            ("https://example.org:443", "https://example.org"),
            ("http://example.org:80", "http://example.org"),
            ("http://example.org:443", "http://example.org:443"),
            ("http://[::1]", "http://[::1]"),
            ("http://[::1]:5173", "http://[::1]:5173"),
        ] {
            let headers = [(header::HOST, "localhost"), (header::ORIGIN, sent)];
            let headers = headers.map(|(name, value)| (name, value.parse().unwrap()));
            let page = door(given).unwrap().admit(&HeaderMap::from_iter(headers));
            assert_eq!(page.ok(), Some(Some(sent.to_owned())), "{given}");
        }
        for given in
            ["https://*.example.org", "http://a:*", "http://a/", "http://a,b", "ftp://a", "a"]
        {
            assert!(door(given).is_err(), "{given}");
        }
    }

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
            assert_eq!(admit(host, None), Err(Code::Misdirected), "{host}");
        }
        let host = "127.0.0.1:7600";
        assert_eq!(admit(host, Some("http://127.0.0.1:7600")), Ok(None));
        assert_eq!(
            admit(host, Some("https://app.example.org")),
            Ok(Some("https://app.example.org".to_owned()))
        );
        for origin in ["http://127.0.0.1:7601", "https://127.0.0.1:7600", "null", "http://evil"] {
            assert_eq!(admit(host, Some(origin)), Err(Code::Forbidden), "{origin}");
        }
    }
}
