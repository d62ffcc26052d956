//! Which proxy a request goes through. All of Synod's HTTP clients ask here.
//!
//! The rules are those of curl(1), section ENVIRONMENT, with two differences on which most other programs
//! agree: `HTTP_PROXY` counts in upper case, too, and a proxy without a port has that of its scheme.

use crate::grants::host_of;
use crate::request::is_http;
use ipnet::IpNet;
use reqwest::Url;
use std::net::IpAddr;

/// The proxies that the environment names.
#[derive(Clone)]
pub struct Proxies {
    http: Option<Result<Proxy, String>>,
    https: Option<Result<Proxy, String>>,
    /// The value of `no_proxy`.
    exempt: String,
    is_loopback_exempt: bool,
}

/// A proxy. It has no `Debug`, since its URL may hold a password.
#[derive(Clone)]
pub struct Proxy {
    /// The variable that names the proxy.
    pub variable: &'static str,
    pub(crate) url: Url,
}

impl Proxies {
    /// Reads the variables of this process.
    pub fn from_env() -> Self {
        Self::read(|name| Some(std::env::var_os(name)?.to_string_lossy().into_owned()))
    }

    /// Reads variables by a function. An empty variable counts as unset.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        // A CGI program gets the `Proxy` header of its caller as HTTP_PROXY (CVE-2016-5385).
        let is_cgi = variable("REQUEST_METHOD").is_some();
        let first = |names: &[&'static str]| {
            let mut names = names.iter().filter(|name| !(is_cgi && **name == "HTTP_PROXY"));
            names.find_map(|name| Some((*name, variable(name).filter(|it| !it.trim().is_empty())?)))
        };
        let proxy = |lower, upper| {
            let (name, value) = first(&[lower, upper, "all_proxy", "ALL_PROXY"])?;
            Some(Proxy::read(name, value.trim()))
        };
        Self {
            http: proxy("http_proxy", "HTTP_PROXY"),
            https: proxy("https_proxy", "HTTPS_PROXY"),
            exempt: first(&["no_proxy", "NO_PROXY"]).map(|(_, list)| list).unwrap_or_default(),
            is_loopback_exempt: false,
        }
    }

    /// Exempts loopback addresses, for requests that are allowed without TLS only because they stay on this host.
    pub fn except_loopback(self) -> Self {
        Self { is_loopback_exempt: true, ..self }
    }

    /// Returns these rules for a client of `reqwest`. Ask [`Self::choose`] first: a variable that cannot be used counts as unset here.
    pub fn for_client(self) -> reqwest::Proxy {
        reqwest::Proxy::custom(move |url| Some(self.choose(url).ok()??.url.clone()))
    }

    /// Returns the proxy for a URL, or none for a direct connection. A variable that applies and cannot be used is an
    /// error, since its owner does not want a direct connection.
    pub fn choose(&self, url: &Url) -> Result<Option<&Proxy>, String> {
        let mut entries = self.exempt.split([',', ' ', '\t', '\n']);
        let is_exempt = self.exempt.trim() == "*"
            || self.is_loopback_exempt && is_loopback(url)
            || entries.any(|entry| covers(entry, url));
        let proxy = if url.scheme() == "https" { &self.https } else { &self.http };
        let proxy = proxy.as_ref().filter(|_| !is_exempt);
        proxy.map(|proxy| proxy.as_ref().map_err(String::clone)).transpose()
    }
}

impl Proxy {
    /// The error does not quote the value, which may hold a password.
    fn read(variable: &'static str, value: &str) -> Result<Self, String> {
        let scheme = if value.contains("://") { "" } else { "http://" };
        let why = match Url::parse(&format!("{scheme}{value}")) {
            Ok(url) if is_http(&url) => return Ok(Self { variable, url }),
            Ok(url) => format!("names a {} proxy, which is not supported", url.scheme()),
            Err(why) => format!("is not a URL ({why})"),
        };
        Err(format!("{variable} {why}: give a proxy such as http://proxy.example.org:3128"))
    }
}

/// Whether a URL leads to this host without a name server.
pub(crate) fn is_loopback(url: &Url) -> bool {
    url.host_str() == Some("localhost") || address_of(url).is_some_and(|it| it.is_loopback())
}

fn address_of(url: &Url) -> Option<IpAddr> {
    host_of(url).trim_matches(['[', ']']).parse().ok()
}

/// Whether an entry of `no_proxy` is the URL's address, a network around that, its name, or a domain above that.
fn covers(entry: &str, url: &Url) -> bool {
    if let Some(address) = address_of(url) {
        return entry.parse() == Ok(address)
            || entry.parse::<IpNet>().is_ok_and(|network| network.contains(&address));
    }
    let domain = entry.trim_matches('.').to_ascii_lowercase();
    let front = host_of(url).strip_suffix(&domain).filter(|_| !domain.is_empty());
    front.is_some_and(|front| front.is_empty() || front.ends_with('.'))
}
