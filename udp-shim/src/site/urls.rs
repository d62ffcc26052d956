//! Addresses in the URLs by which SSDP and WS-Discovery announce devices, and in the documents behind these.

use super::messages::{digest, plain_name};
use std::borrow::Cow;
use std::net::Ipv4Addr;

const HTTP_PORT: u16 = 80;
/// The ports of URLs that name none.
const USUAL_PORTS: [(&str, u16); 3] = [("http", HTTP_PORT), ("https", 443), ("rtsp", 554)];
/// Bytes of a URL's path that are read, at most.
const MAX_PATH_BYTES: usize = 512;

/// Where a URL of HTTP leads on its host.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place<'a> {
    pub(super) port: u16,
    /// With the query.
    pub(super) path: &'a [u8],
}

impl Place<'_> {
    pub(super) fn digest(self) -> u32 {
        digest(
            &[&self.port.to_be_bytes()[..], self.path.strip_prefix(b"/").unwrap_or(self.path)]
                .concat(),
        )
    }
}

pub(super) fn has(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}

/// Whether a datagram is of SSDP or WS-Discovery. Its ports do not tell, since answers may come from any.
pub(super) fn is_discovery(bytes: &[u8]) -> bool {
    ssdp_header(bytes, b"location").is_some()
        || (bytes.trim_ascii_start().starts_with(b"<") && has(bytes, b"XAddrs"))
}

/// The value of a header of an announcement or an answer of SSDP.
fn ssdp_header<'a>(bytes: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    if !bytes.starts_with(b"NOTIFY * HTTP/1.") && !bytes.starts_with(b"HTTP/1.1 200") {
        return None;
    }
    bytes.split(|byte| *byte == b'\n').find_map(|line| {
        let (_, rest) = line
            .split_at_checked(name.len())
            .filter(|(start, _)| start.eq_ignore_ascii_case(name))?;
        Some(rest.trim_ascii().strip_prefix(b":")?.trim_ascii())
    })
}

/// The parts of a datagram of SSDP or WS-Discovery that say where its sender is. Others may repeat a stranger's question.
pub(super) fn locations(bytes: &[u8]) -> Vec<&[u8]> {
    if !bytes.trim_ascii_start().starts_with(b"<") {
        return Vec::from_iter(ssdp_header(bytes, b"location"));
    }
    let is_addresses = |element: &&[u8]| {
        let name = leading(element, |byte| byte.is_ascii_alphanumeric() || b":-_.".contains(&byte));
        name.rsplit(':').next() == Some("XAddrs")
    };
    bytes.split(|byte| *byte == b'<').filter(is_addresses).collect()
}

/// The ports of the URLs in a text whose host is this address.
pub(super) fn ports_at(text: &[u8], address: Ipv4Addr) -> Vec<u16> {
    let port = |colon: usize| {
        let rest = &text[colon + 3..];
        let host = leading(rest, is_of_host);
        (host.parse() == Ok(address)).then_some(())?;
        if let Some(rest) = rest[host.len()..].strip_prefix(b":") {
            return leading(rest, |byte| byte.is_ascii_digit()).parse().ok();
        }
        let is_it = |scheme: &str| {
            text[colon.saturating_sub(scheme.len())..colon].eq_ignore_ascii_case(scheme.as_bytes())
        };
        USUAL_PORTS.into_iter().find(|(scheme, _)| is_it(scheme)).map(|(_, port)| port)
    };
    colons(text).filter_map(port).collect()
}

/// The places at which the schemes of URLs end.
fn colons(text: &[u8]) -> impl Iterator<Item = usize> {
    text.windows(3).enumerate().filter(|(_, window)| *window == b"://").map(|(colon, _)| colon)
}

fn is_of_host(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b".-".contains(&byte)
}

/// The product that has sent a datagram of SSDP. Its header names the system, the version of UPnP, and then the product.
pub(super) fn product(bytes: &[u8]) -> Option<String> {
    let server = std::str::from_utf8(ssdp_header(bytes, b"server")?).ok()?;
    let product = server
        .split_once("UPnP/")
        .and_then(|(_, rest)| rest.split_once(' '))
        .map_or(server, |(_, it)| it);
    Some(plain_name(product.trim().as_bytes())).filter(|name| !name.is_empty())
}

/// Replaces the addresses that are the hosts of URLs. `translate` gets each, with the place if the scheme is `http`, and
/// returns what is to stand in its place.
pub(super) fn rewrite_urls(
    text: &[u8],
    mut translate: impl FnMut(Ipv4Addr, Option<Place<'_>>) -> Option<Ipv4Addr>,
) -> Cow<'_, [u8]> {
    let (mut rewritten, mut copied) = (Vec::new(), 0);
    for colon in colons(text) {
        let start = colon + 3;
        let host = leading(&text[start..], is_of_host);
        let Ok(address) = host.parse() else { continue };
        let end = start + host.len();
        let (port, rest) = match text[end..].strip_prefix(b":") {
            Some(rest) => {
                let digits = leading(rest, |byte| byte.is_ascii_digit());
                (digits.parse().ok(), &rest[digits.len()..])
            }
            None => (Some(HTTP_PORT), &text[end..]),
        };
        let rest = &rest[..rest.len().min(MAX_PATH_BYTES)];
        let path =
            leading(rest, |byte| byte.is_ascii_graphic() && !b"<>\"#".contains(&byte)).as_bytes();
        let is_http = text[colon.saturating_sub(4)..colon].eq_ignore_ascii_case(b"http");
        if let Some(alias) =
            translate(address, port.filter(|_| is_http).map(|port| Place { port, path }))
        {
            rewritten.extend_from_slice(&text[copied..start]);
            rewritten.extend_from_slice(alias.to_string().as_bytes());
            copied = end;
        }
    }
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    rewritten.extend_from_slice(&text[copied..]);
    Cow::Owned(rewritten)
}

/// The ASCII at the start of a text that satisfies a predicate.
fn leading(text: &[u8], is_part: impl Fn(u8) -> bool) -> &str {
    let len = text.iter().take_while(|byte| is_part(**byte)).count();
    std::str::from_utf8(&text[..len]).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_the_hosts_of_urls_are_replaced() {
        let mut ports = Vec::new();
        let text = "LOCATION: HTTP://10.0.0.1:8200/a\r\nSERVER: x/10.0.0.1\r\n<X>https://10.0.0.1/ http://10.0.0.1</X> \
                    http://10.0.0.11/ http://10.0.0.1.example.org/ rtsp://10.0.0.1:554";
        let rewritten = rewrite_urls(text.as_bytes(), |address, place| {
            (address == Ipv4Addr::new(10, 0, 0, 1)).then(|| {
                ports.push(place.map(|it| it.port));
                Ipv4Addr::new(192, 168, 1, 200)
            })
        });
        assert_eq!(
            String::from_utf8_lossy(&rewritten),
            "LOCATION: HTTP://192.168.1.200:8200/a\r\nSERVER: x/10.0.0.1\r\n<X>https://192.168.1.200/ \
             http://192.168.1.200</X> http://10.0.0.11/ http://10.0.0.1.example.org/ rtsp://192.168.1.200:554"
        );
        assert_eq!(ports, [Some(8200), None, Some(80), None]);
    }

    proptest! {
        #[test]
        fn a_text_stays_as_it_is_if_its_addresses_do(text in "((http)?://|1\\.2\\.3\\.4|:80|[ -~]|é){0,20}") {
            prop_assert_eq!(&*rewrite_urls(text.as_bytes(), |address, _| Some(address)), text.as_bytes());
        }
    }
}
