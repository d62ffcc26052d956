//! From where a request comes: by which name the client has reached the node, and which page sends it.

use axum::http::{HeaderMap, header};
use std::net::IpAddr;
use synod_api::{Code, ErrorBody, error};

/// What the listener is.
#[derive(Clone, Debug)]
pub struct Door {
    /// `http` or `https`.
    pub scheme: &'static str,
    /// The host's names, in lower case. `*.example.org` stands for all names below that domain.
    names: Vec<String>,
    /// Other pages that may ask, as `https://app.example.org`.
    origins: Vec<String>,
    /// The flag that names those.
    flag: &'static str,
    /// The flag that adds a name of the host.
    name_flag: &'static str,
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
                let text =
                    format!("{flag} {origin}: expected an origin, as in https://app.example.org");
                error(Code::Address, text)
            })?;
            names.push(host);
            *origin = as_sent;
        }
        Ok(Self { scheme, names, origins, flag, name_flag: flag })
    }

    /// Adds names of this host, which `flag` has given. Unlike an origin, a name lets no other page in.
    pub fn with_names(mut self, names: &[String], flag: &'static str) -> Result<Self, ErrorBody> {
        for given in names {
            let name = given.trim_end_matches('.').to_ascii_lowercase();
            let domain = name.strip_prefix("*.").unwrap_or(&name);
            let is_wrong = |c: char| !c.is_ascii_graphic() || "/?#@*:".contains(c);
            if domain.split('.').any(|label| label.is_empty() || label.contains(is_wrong)) {
                let text = format!(
                    "{flag} {given}: give a host name without a port, as in bank.example.org or *.example.org"
                );
                return Err(error(Code::Address, text));
            }
            self.names.push(name);
        }
        Ok(Self { name_flag: flag, ..self })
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
                "{host:?} is not a host name of this node: use its IP address, or allow the name \
                 with {}",
                self.name_flag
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
                let text = format!(
                    "requests from the origin {origin:?} are not allowed: allow it with {}",
                    self.flag
                );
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
            || self.names.iter().any(|known| match known.strip_prefix('*') {
                Some(domain) => name.ends_with(domain),
                None => *known == name,
            })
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
    fn a_further_name_is_answered_and_lets_no_other_page_in() {
        let door = |name: &str| {
            Door::new("http", Vec::new(), "").unwrap().with_names(&[name.to_owned()], "--web-host")
        };
        for (given, host, is_known) in [
            ("Bank.example.", "bank.example:7600", true),
            ("bank.example", "a.bank.example", false),
            ("*.example", "a.Bank.example.:7600", true),
            ("*.bank.example", "bank.example", false),
            ("*.bank.example", "abank.example", false),
        ] {
            let door = door(given).unwrap();
            let mut headers = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
            assert_eq!(door.admit(&headers).is_ok(), is_known, "{given} {host}");
            headers.insert(header::ORIGIN, "http://bank.example".parse().unwrap());
            assert!(door.admit(&headers).is_err(), "{given} {host}");
        }
        for given in ["", "*", "*.", "a*.b", "a.*", ".a", "a:7600", "http://a", "a b"] {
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
            name_flag: "--web-host",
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
