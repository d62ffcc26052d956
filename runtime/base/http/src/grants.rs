//! What the owner of a node has granted to an agent.

use crate::failure::Failure;
use reqwest::Url;
use std::collections::BTreeMap;

/// The hosts and secrets that an agent may use.
#[derive(Clone, Copy, Debug)]
pub struct Grants<'a> {
    /// Whether it may reach every host.
    pub any_host: bool,
    /// The values of `--allow-http`.
    pub hosts: &'a [String],
    /// The file of each secret, by its name.
    pub secrets: &'a BTreeMap<String, String>,
}

impl Grants<'_> {
    pub(crate) fn permit(&self, url: &Url) -> Result<(), Failure> {
        let mut patterns = self.hosts.iter().filter_map(|host| Pattern::read(host));
        if self.any_host || patterns.any(|pattern| pattern.covers(url)) {
            return Ok(());
        }
        let host = place_of(url);
        let text = format!("the agent may not call {host}: run it with --allow-http {host}");
        Err(Failure::not_allowed(&text))
    }
}

/// Checks a value of `--allow-http`.
pub fn check_host(host: &str) -> Result<(), String> {
    Pattern::read(host).map(drop).ok_or_else(|| {
        format!(
            "--allow-http takes a host, such as api.example.com, localhost:8080, [::1] or *.example.com, and not {host:?}"
        )
    })
}

/// Whether one value of `--allow-http` permits all that another does.
pub fn covers(granted: &str, needed: &str) -> bool {
    let Some((granted, needed)) = Pattern::read(granted).zip(Pattern::read(needed)) else {
        return false;
    };
    let is_host = match needed.host.strip_suffix(&granted.host) {
        Some("") => granted.is_for_subdomains == needed.is_for_subdomains,
        Some(front) => granted.is_for_subdomains && front.ends_with('.'),
        None => false,
    };
    is_host && (granted.port.is_none() || granted.port == needed.port)
}

/// Returns the host of a URL, and its port unless that is the default.
pub(crate) fn place_of(url: &Url) -> String {
    let host = host_of(url);
    url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

pub(crate) fn host_of(url: &Url) -> &str {
    let host = url.host_str().unwrap_or_default();
    host.strip_suffix('.').unwrap_or(host)
}

struct Pattern {
    host: String,
    is_for_subdomains: bool,
    port: Option<u16>,
}

impl Pattern {
    fn read(text: &str) -> Option<Self> {
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (text, None),
        };
        let domain = host.strip_prefix("*.");
        let host = domain.unwrap_or(host);
        if host.starts_with('.') || host.contains(|c: char| "/\\@?#*,".contains(c) || c <= ' ') {
            return None;
        }
        // The parser of requests, so that both agree on case, international names and the forms of addresses.
        let url = Url::parse(&format!("http://{host}:1")).ok()?;
        let is_for_subdomains = domain.is_some();
        let pattern = Self { host: host_of(&url).to_owned(), is_for_subdomains, port };
        (!is_for_subdomains || url.domain().is_some()).then_some(pattern)
    }

    fn covers(&self, url: &Url) -> bool {
        let Some(front) = host_of(url).strip_suffix(&self.host) else { return false };
        let is_host = if self.is_for_subdomains { front.ends_with('.') } else { front.is_empty() };
        is_host && (self.port.is_none() || self.port == url.port_or_known_default())
    }
}
