//! The documents of UPnP and WS-Discovery: which bodies of HTTP they are, and how their addresses are translated.
//!
//! A body is a document only if both its exchange and its content say so. The content alone may be that of a saved file,
//! which has to arrive as it is.

use super::Site;
use super::announced::Announced;
use super::devices::Sign;
use super::lan::Lan;
use super::messages::{Alias, Far, NoticedLan};
use super::urls::{Place, has, rewrite_urls};
use std::borrow::Cow;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// Parts of the namespaces of the services that are found by WS-Discovery: DPWS, its printers and scanners, and ONVIF.
const DEVICE_NAMESPACES: [&str; 7] = [
    "schemas.xmlsoap.org/ws/2005/04/discovery",
    "schemas.xmlsoap.org/ws/2006/02/devprof",
    "schemas.xmlsoap.org/ws/2004/08/eventing",
    "schemas.xmlsoap.org/ws/2004/09/mex",
    "docs.oasis-open.org/ws-dd/",
    "schemas.microsoft.com/windows/2006/08/wdp/",
    "www.onvif.org/ver",
];

/// An exchange of HTTP whose bodies may be documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exchange {
    /// The description that a device has announced is fetched.
    Description,
    /// Something is fetched from a device whose announcement only a box of 0.3.0 has heard, which kept no paths.
    Unannounced,
    /// An action of UPnP, such as to play a URL.
    Action,
    /// An event of UPnP.
    Event,
    /// A call of SOAP 1.2.
    Call,
}

impl Exchange {
    /// Whether a body that begins with these bytes can be a document. Others need not be read to their end.
    pub fn may_begin(bytes: &[u8]) -> bool {
        let is_blank =
            |byte: &u8| byte.is_ascii_whitespace() || "\u{feff}".as_bytes().contains(byte);
        bytes.iter().find(|byte| !is_blank(byte)).is_none_or(|byte| *byte == b'<')
    }

    /// Whether a body of this exchange is a document.
    pub fn is_document(self, body: &[u8]) -> bool {
        match (self, root_name(body).unwrap_or_default()) {
            (Self::Description, b"root")
            | (Self::Action, b"Envelope")
            | (Self::Event, b"propertyset") => true,
            (Self::Unannounced, b"root") => has(body, b"urn:schemas-upnp-org:device-1-"),
            (Self::Call, b"Envelope") => {
                DEVICE_NAMESPACES.iter().any(|it| has(body, it.as_bytes()))
            }
            _ => false,
        }
    }
}

/// The name of the first element, without its prefix. A parser of XML would refuse what many devices write.
fn root_name(text: &[u8]) -> Option<&[u8]> {
    let mut rest = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    loop {
        rest = rest.trim_ascii_start().strip_prefix(b"<")?;
        let end: &[u8] = match rest {
            [b'!', b'-', b'-', ..] => b"-->",
            [b'!' | b'?', ..] => b">",
            _ => break,
        };
        rest = &rest[rest.windows(end.len()).position(|it| it == end)? + end.len()..];
    }
    let name = rest.split(|byte| byte.is_ascii_whitespace() || b"/>".contains(byte)).next()?;
    name.rsplit(|byte| *byte == b':').next()
}

/// The addresses that mean the same devices at two sites, in one direction. Long documents are translated with this copy,
/// so that datagrams do not wait for the box meanwhile.
#[derive(Debug, Default)]
pub struct Dictionary(std::collections::BTreeMap<Ipv4Addr, Ipv4Addr>);

impl Dictionary {
    /// Replaces the addresses in the URLs of a text.
    pub fn translate<'a>(&self, text: &'a [u8]) -> Cow<'a, [u8]> {
        rewrite_urls(text, |address, _| self.0.get(&address).copied())
    }

    /// The dictionary for the other direction.
    pub fn reversed(&self) -> Self {
        Self(self.0.iter().map(|(from, to)| (*to, *from)).collect())
    }
}

impl Site {
    /// An alias with its LAN, and what the far box says of the device's LAN.
    pub(super) fn behind(&self, alias: Ipv4Addr) -> Option<(&Lan, &Alias, &NoticedLan)> {
        let (lan, alias) =
            self.lans.iter().find_map(|lan| Some((lan, lan.aliases.as_ref()?.get(alias)?)))?;
        Some((lan, alias, self.noticed_lan(alias.far.site)?))
    }

    /// The kind of a request to an alias, if its bodies may be documents. `header` looks up a header by its name.
    pub fn exchange<'h>(
        &self,
        to: SocketAddrV4,
        (method, path): (&str, &str),
        header: impl Fn(&str) -> Option<&'h str>,
    ) -> Option<Exchange> {
        let says =
            |name, part: &str| header(name).is_some_and(|it| has(it.as_bytes(), part.as_bytes()));
        match method {
            "GET" if header("range").is_none() => {
                let Alias { ports, descriptions, .. } = self.behind(*to.ip())?.1;
                let place = Place { port: to.port(), path: path.as_bytes() };
                match descriptions.is_empty() {
                    true => ports.contains(&to.port()).then_some(Exchange::Unannounced),
                    false => {
                        descriptions.contains(&place.digest()).then_some(Exchange::Description)
                    }
                }
            }
            "POST" if says("soapaction", ":service:") || says("soapaction", "schemas-upnp-org") => {
                Some(Exchange::Action)
            }
            "POST"
                if header("content-type")?
                    .to_ascii_lowercase()
                    .starts_with("application/soap+xml") =>
            {
                Some(Exchange::Call)
            }
            "NOTIFY" if says("nt", "upnp:event") => Some(Exchange::Event),
            _ => None,
        }
    }

    /// The dictionary from the addresses of this site to those of the site behind an alias.
    pub fn dictionary(&self, alias: Ipv4Addr) -> Dictionary {
        let Some((lan, _, theirs)) = self.behind(alias) else { return Dictionary::default() };
        let Some(ours) = &lan.aliases else { return Dictionary::default() };
        let there =
            ours.all().filter(|it| it.far.site == theirs.site && !it.far.device.is_unspecified());
        let elsewhere = theirs.aliases.iter().filter_map(|(far, alias)| {
            let is_here = self.lans.iter().any(|lan| lan.site == far.site);
            Some((if is_here { far.device } else { ours.of(*far)? }, *alias))
        });
        Dictionary(elsewhere.chain(there.map(|it| (it.address, it.far.device))).collect())
    }

    /// Notes that a device sends a request of UPnP to an alias. The request may name the device, which so has to be
    /// reachable. `callback` is the header of a subscription, and empty for its renewal.
    pub fn requests(&mut self, now: Duration, device: Ipv4Addr, callback: Option<&[u8]>) {
        for lan in &mut self.lans {
            match lan.interface.as_ref().filter(|it| it.is_own(device)).map(|it| it.mac) {
                Some(mac) => _ = lan.heard(now, mac, device, Sign::Speech),
                None => lan.devices.refresh(now, device, Sign::Speech),
            }
            if let (Some(entry), Some(callback)) = (lan.devices.at_mut(device), callback) {
                lan.is_changed |= entry.subscribe(now, callback_port(device, callback));
            }
        }
    }

    /// Notes the ports at which a device names itself in the document of a request, as in the URL of what it casts.
    pub fn offers(&mut self, device: Ipv4Addr, ports: &Announced) {
        self.lans.iter_mut().for_each(|lan| lan.offer(device, ports.clone()));
    }

    /// Whether the box behind an alias has yet to tell the alias of such a device, or to take the events for its callback.
    pub fn is_unprepared(
        &self,
        alias: Ipv4Addr,
        device: Ipv4Addr,
        callback: Option<&[u8]>,
    ) -> bool {
        let Some((lan, _, theirs)) = self.behind(alias) else { return false };
        if !theirs.tells_aliases || !lan.is_reachable(&self.spec, device) {
            return false;
        }
        let port = callback.and_then(|callback| callback_port(device, callback));
        let found = theirs.aliases.iter().find(|(far, _)| *far == Far { site: lan.site, device });
        found.is_none_or(|(_, there)| {
            port.is_some_and(|port| !theirs.proxied.contains(&SocketAddrV4::new(*there, port)))
        })
    }
}

/// The first port of a device in the URLs of a subscription.
fn callback_port(device: Ipv4Addr, callback: &[u8]) -> Option<u16> {
    let mut port = None;
    rewrite_urls(callback, |address, place| {
        port = port.or(place.filter(|_| address == device).map(|place| place.port));
        None
    });
    port
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_document_has_the_root_of_its_exchange() {
        for (exchange, body, is_document) in [
            (Exchange::Description, "\u{feff}<?xml version='1.0'?>\n<!-- <a> --><root>", true),
            (Exchange::Description, "<backup><root/></backup>", false),
            (Exchange::Description, "PK\x03\x04<root>", false),
            (Exchange::Unannounced, "<root>", false),
            (Exchange::Unannounced, "<root xmlns='urn:schemas-upnp-org:device-1-0'>", true),
            (Exchange::Action, "<s:Envelope xmlns:s='a:b'>", true),
            (Exchange::Action, "<svg/>", false),
            (Exchange::Event, "<e:propertyset>", true),
            (Exchange::Call, "<s:Envelope xmlns='http://example.org/shop'>", false),
            (Exchange::Call, "<s:Envelope xmlns='http://www.onvif.org/ver10/schema'>", true),
        ] {
            assert_eq!(exchange.is_document(body.as_bytes()), is_document, "{body}");
        }
    }

    proptest! {
        #[test]
        fn no_document_is_given_up_for_its_beginning(text in "(\u{feff}|<|>|<!--|-->|<\\?|<root|:| |é){0,8}") {
            let body = text.as_bytes();
            if Exchange::Description.is_document(body) {
                prop_assert!((0..body.len()).all(|end| Exchange::may_begin(&body[..end])));
            }
        }
    }
}
