//! The flags of the listener.

use super::certificate::Certificate;
use super::jwt::Issuer;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_capability::site::{Door, find_folder, reachable};
use synod_capability::{Flag, Settings};

pub(crate) const FLAGS: &[Flag] = &[
    Flag {
        name: "web",
        env: "SYNOD_WEB",
        value: Some("ADDR"),
        missing: Some("127.0.0.1:7600"),
        is_repeatable: false,
        about: "Serve the API and the console to clients that have a token (`synod web token`) [without ADDR: \
                127.0.0.1:7600]",
        heading: "Web API",
        is_common: true,
    },
    Flag {
        name: "web-cert",
        env: "SYNOD_WEB_CERT",
        value: Some("FILE"),
        missing: None,
        is_repeatable: false,
        about: "Serve --web over HTTPS with this certificate chain (PEM, the node's certificate first)",
        heading: "Web API",
        is_common: false,
    },
    Flag {
        name: "web-key",
        env: "SYNOD_WEB_KEY",
        value: Some("FILE"),
        missing: None,
        is_repeatable: false,
        about: "Private key (PEM) for --web-cert",
        heading: "Web API",
        is_common: false,
    },
    Flag {
        name: "web-plain",
        env: "SYNOD_WEB_PLAIN",
        value: None,
        missing: None,
        is_repeatable: false,
        about: "Allow --web without HTTPS on an address that other hosts can reach; tokens can then be read in \
                transit",
        heading: "Web API",
        is_common: false,
    },
    Flag {
        name: "web-origin",
        env: "SYNOD_WEB_ORIGIN",
        value: Some("URL"),
        missing: None,
        is_repeatable: true,
        about: "Accept requests from pages of this origin, such as https://app.example.org, and accept its host name \
                as the node's own; may be repeated",
        heading: "Web API",
        is_common: false,
    },
    Flag {
        name: "web-host",
        env: "SYNOD_WEB_HOST",
        value: Some("NAME"),
        missing: None,
        is_repeatable: true,
        about: "Answer requests for this host name, or with *.DOMAIN for all names below a domain; may be repeated",
        heading: "Web API",
        is_common: false,
    },
    Flag {
        name: "web-files",
        env: "SYNOD_WEB_FILES",
        value: Some("FOLDER"),
        missing: None,
        is_repeatable: false,
        about: "Serve this folder at /files/ of --web, for pages that use the API; reading the files needs no token",
        heading: "Web API",
        is_common: false,
    },
    Flag {
        name: "jwt-issuer",
        env: "SYNOD_JWT_ISSUER",
        value: Some("NAME"),
        missing: None,
        is_repeatable: false,
        about: "Let users whose JWT has this issuer (iss) call the predicates that are exported to(users); a node has one \
                issuer",
        heading: "User authentication (JWT)",
        is_common: false,
    },
    Flag {
        name: "jwt-audience",
        env: "SYNOD_JWT_AUDIENCE",
        value: Some("NAME"),
        missing: None,
        is_repeatable: true,
        about: "Audience (aud) that a user's JWT must have; may be repeated",
        heading: "User authentication (JWT)",
        is_common: false,
    },
    Flag {
        name: "jwt-audience-claim",
        env: "SYNOD_JWT_AUDIENCE_CLAIM",
        value: Some("CLAIM"),
        missing: None,
        is_repeatable: false,
        about: "Claim that has the audience, if the issuer sets no aud: azp for Clerk, client_id for Cognito",
        heading: "User authentication (JWT)",
        is_common: false,
    },
    Flag {
        name: "jwt-url",
        env: "SYNOD_JWT_URL",
        value: Some("URL"),
        missing: None,
        is_repeatable: false,
        about: "Verify JWTs with the issuer's keys (JWKS) at this URL",
        heading: "User authentication (JWT)",
        is_common: false,
    },
    Flag {
        name: "jwt-key",
        env: "SYNOD_JWT_KEY",
        value: Some("FILE"),
        missing: None,
        is_repeatable: true,
        about: "Verify JWTs with the issuer's public keys in this file (PEM or JWKS), instead of --jwt-url; may be \
                repeated",
        heading: "User authentication (JWT)",
        is_common: false,
    },
    Flag {
        name: "jwt-secret",
        env: "SYNOD_JWT_SECRET",
        value: Some("FILE"),
        missing: None,
        is_repeatable: false,
        about: "Verify JWTs with the shared secret in this file (HS256), instead of --jwt-url",
        heading: "User authentication (JWT)",
        is_common: false,
    },
];

/// A listener that is open, and what it is.
pub(crate) struct Opened {
    pub(crate) listener: TcpListener,
    pub(crate) door: Door,
    pub(crate) issuer: Option<Arc<Issuer>>,
    pub(crate) tls: Option<Certificate>,
    /// The folder of the user's pages.
    pub(crate) folder: Option<PathBuf>,
}

impl Opened {
    /// The address for clients.
    pub(crate) fn url(&self) -> String {
        let at = self.listener.local_addr().map(|at| reachable(at).to_string()).unwrap_or_default();
        format!("{}://{at}", self.door.scheme)
    }
}

/// Opens the listener that the flags ask for, if they do. Blocks.
pub(crate) fn open(settings: &Settings) -> Result<Option<Opened>, ErrorBody> {
    let one = |name: &str| settings.get(name).and_then(|values| values.last()).map(String::as_str);
    let Some(address) = one("web") else {
        let other =
            settings.keys().find(|name| name.starts_with("web-") || name.starts_with("jwt-"));
        return match other {
            Some(name) => Err(error(Code::BadRequest, format!("--{name} requires --web"))),
            None => Ok(None),
        };
    };
    let refused =
        |why: &dyn std::fmt::Display| error(Code::Address, format!("--web {address}: {why}"));
    let at: SocketAddr = address
        .to_socket_addrs()
        .map_err(|_| refused(&"expected an address with a port, as in 127.0.0.1:7600"))?
        .next()
        .ok_or_else(|| refused(&"the name has no address"))?;
    let tls = match (one("web-cert"), one("web-key")) {
        (Some(cert), Some(key)) => Some(Certificate::read(Path::new(cert), Path::new(key))?),
        (None, None) if at.ip().is_loopback() || settings.contains_key("web-plain") => None,
        (None, None) => {
            let text = "other hosts can reach this address, and tokens could be read in transit: \
                give --web-cert and --web-key, or --web-plain if something else encrypts the \
                traffic";
            return Err(refused(&text));
        }
        _ => return Err(refused(&"--web-cert and --web-key must be given together")),
    };
    let folder = one("web-files").map(|name| find_folder("--web-files", name)).transpose()?;
    let listener = TcpListener::bind(at).map_err(|e| match e.kind() {
        ErrorKind::AddrInUse => {
            let next = SocketAddr::new(at.ip(), at.port().saturating_add(1));
            refused(&format!("another program has this port: choose another, as in --web {next}"))
        }
        ErrorKind::PermissionDenied => refused(&format!(
            "{e}: a node gives up the right to ports below 1024, also as root: choose a higher one"
        )),
        _ => refused(&e),
    })?;
    listener.set_nonblocking(true).map_err(|e| refused(&e))?;
    let origins = settings.get("web-origin").cloned().unwrap_or_default();
    let scheme = if tls.is_some() { "https" } else { "http" };
    let names = settings.get("web-host").map(Vec::as_slice).unwrap_or_default();
    let door = Door::new(scheme, origins, "--web-origin")?.with_names(names, "--web-host")?;
    let issuer = Issuer::of(settings).map_err(|why| error(Code::BadRequest, why))?.map(Arc::new);
    Ok(Some(Opened { listener, door, issuer, tls, folder }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_closed_unless_asked_for_and_no_token_travels_in_the_clear_by_mistake() {
        let open = |all: &[(&'static str, &str)]| {
            let settings = all.iter().map(|(name, value)| (*name, vec![(*value).to_owned()]));
            open(&settings.collect()).map(|opened| opened.is_some()).map_err(|why| why.message)
        };
        assert_eq!(open(&[]), Ok(false));
        assert_eq!(open(&[("web", "127.0.0.1:0")]), Ok(true));
        assert!(open(&[("web", "0.0.0.0:0")]).unwrap_err().contains("--web-cert"));
        assert_eq!(open(&[("web", "0.0.0.0:0"), ("web-plain", "")]), Ok(true));
        assert!(open(&[("web", "nonsense")]).unwrap_err().contains("127.0.0.1:7600"));
        assert!(open(&[("web-plain", "")]).unwrap_err().contains("requires --web"));
        let cert = [("web", "127.0.0.1:0"), ("web-cert", "/none")];
        assert!(open(&cert).unwrap_err().contains("must be given together"));
        let both = [("web", "127.0.0.1:0"), ("web-cert", "/none"), ("web-key", "/none")];
        assert!(open(&both).unwrap_err().starts_with("/none: "));
        let origin = [("web", "127.0.0.1:0"), ("web-origin", "app.example.org")];
        assert!(open(&origin).unwrap_err().contains("https://app.example.org"));
        let files = [("web", "127.0.0.1:0"), ("web-files", "/none")];
        assert!(open(&files).unwrap_err().starts_with("--web-files /none: "));
    }
}
