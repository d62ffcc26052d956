//! How a request carries its token.

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, COOKIE, HOST, HeaderName, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use data_encoding::BASE64;
use synod_api::{Code, ErrorBody, error};

/// What precedes a token among the protocols of a WebSocket, for which browsers set no other header.
const PROTOCOL: &str = "synod-token.";

/// Returns the token of a request.
pub fn secret_of(headers: &HeaderMap) -> Result<String, ErrorBody> {
    let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
    let missing =
        || error(Code::Unauthorized, "this request needs a token in `Authorization: Bearer TOKEN`");
    let mut protocols = text(SEC_WEBSOCKET_PROTOCOL).unwrap_or_default().split(',');
    if let Some(token) = protocols.find_map(|protocol| protocol.trim().strip_prefix(PROTOCOL)) {
        return Ok(token.to_owned());
    }
    let (scheme, value) =
        text(AUTHORIZATION).and_then(|it| it.split_once(' ')).ok_or_else(missing)?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Ok(value.trim().to_owned());
    }
    // A browser that knows a password sends it with the requests of other pages, too.
    if headers.contains_key(ORIGIN) || headers.contains_key("sec-fetch-site") {
        return Err(error(
            Code::Unauthorized,
            "a browser must send its token in `Authorization: Bearer TOKEN`",
        ));
    }
    let decoded =
        BASE64.decode(value.trim().as_bytes()).ok().and_then(|it| String::from_utf8(it).ok());
    let password = decoded.as_ref().and_then(|it| it.split_once(':')).map(|(_, password)| password);
    password.map(str::to_owned).ok_or_else(missing)
}

/// Returns the token in the cookie of a request, if that is from a page of the listener itself. Browsers send cookies
/// for the pages of other ports, too.
pub fn secret_of_cookie(headers: &HeaderMap) -> Option<String> {
    let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
    let (_, page) = text(ORIGIN)?.split_once("://")?;
    let name = cookie_name(headers).filter(|_| text(HOST) == Some(page))?;
    let mut cookies = text(COOKIE)?.split(';').filter_map(|cookie| cookie.trim().split_once('='));
    cookies.find(|(known, _)| *known == name).map(|(_, secret)| secret.to_owned())
}

/// Returns the name of the cookie for a token. It has the port, since the listeners of a host share their cookies.
pub fn cookie_name(headers: &HeaderMap) -> Option<String> {
    let host = headers.get(HOST)?.to_str().ok()?;
    let port = host.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    Some(format!("synod-token-{}", port.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_carried_in_three_ways_and_pages_have_no_passwords() {
        let secret = |all: &[(&'static str, &str)]| {
            let mut headers = HeaderMap::new();
            for (name, value) in all {
                headers.insert(*name, value.parse().unwrap());
            }
            secret_of(&headers).map_err(|why| why.code)
        };
        let basic = format!("Basic {}", BASE64.encode(b"x:synod_1"));
        let refused = Err(Code::Unauthorized);
        assert_eq!(secret(&[("authorization", "Bearer synod_1")]), Ok("synod_1".to_owned()));
        assert_eq!(secret(&[("authorization", &basic)]), Ok("synod_1".to_owned()));
        assert_eq!(secret(&[("authorization", &basic), ("origin", "http://a")]), refused);
        assert_eq!(secret(&[("authorization", &basic), ("sec-fetch-site", "cross-site")]), refused);
        let protocols = ("sec-websocket-protocol", "synod, synod-token.synod_1");
        assert_eq!(secret(&[protocols]), Ok("synod_1".to_owned()));
        let plain = ("sec-websocket-protocol", "synod");
        assert_eq!(secret(&[plain]), refused);
        assert_eq!(secret(&[plain, ("authorization", "Bearer synod_1")]), Ok("synod_1".to_owned()));
        assert_eq!(secret(&[plain, ("authorization", &basic), ("origin", "http://a")]), refused);
        assert_eq!(secret(&[("authorization", "Basic ???")]), refused);
        assert_eq!(secret(&[]), refused);
    }

    #[test]
    fn a_cookie_counts_for_the_listeners_own_pages() {
        let secret = |origin: Option<&'static str>| {
            let mut headers = HeaderMap::new();
            headers.insert(HOST, "a:80".parse().unwrap());
            headers.insert(COOKIE, "synod-token-81=other; synod-token-80=own".parse().unwrap());
            headers.extend(origin.map(|origin| (ORIGIN, origin.parse().unwrap())));
            secret_of_cookie(&headers)
        };
        assert_eq!(secret(Some("http://a:80")), Some("own".to_owned()));
        assert_eq!((secret(Some("http://a:81")), secret(None)), (None, None));
    }
}
