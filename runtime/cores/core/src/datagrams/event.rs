//! Datagrams as events: `datagram(Tunnel, Node, Group:Port, From, bytes(Bytes))`. A sixth argument is the site, if the
//! tunnel names one.
use bytes::Bytes;
use core::net::{IpAddr, SocketAddr};
use synod_term::{Term, TermError, shape};

/// The maximum length of the name of a site, in bytes.
pub const MAX_SITE_BYTES: usize = 64;

/// The prefix of the labels of tunnels' sessions. Clients' sessions must not use it, so that their events are never
/// taken for datagrams.
pub const SESSION_PREFIX: &str = "tunnel:";

/// The label of a tunnel's sessions.
pub fn label(tunnel: &str) -> String {
    format!("{SESSION_PREFIX}{tunnel}")
}

/// Who captures datagrams.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Capturer {
    /// The tunnel that carries them.
    pub tunnel: String,
    /// The node.
    pub node: String,
    /// The name of the node's site, if the tunnel has one.
    pub site: Option<String>,
}

/// A datagram that an application has sent to a group, as an event of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Datagram {
    /// Who has captured it.
    pub by: Capturer,
    /// The group and port that it was sent to.
    pub to: SocketAddr,
    /// Its source, as other nodes see it.
    pub from: SocketAddr,
    /// Its payload.
    pub bytes: Vec<u8>,
}

impl Datagram {
    /// The event, encoded.
    pub fn event(&self) -> Result<Bytes, TermError> {
        event(&self.by, self.to, self.from, &self.bytes)
    }

    /// Whether an event of a session with this label is a datagram. This does not decode the event.
    pub fn is_one(label: &str, event: &[u8]) -> bool {
        label.starts_with(SESSION_PREFIX)
            && matches!(shape::functor(event), Some(("datagram", 5 | 6)))
    }

    /// Decodes only the payload of an event that [is one](Self::is_one).
    pub fn payload(event: &[u8]) -> Option<Vec<u8>> {
        read_octets(Term::decode(shape::argument(event, 5)?).ok()?)
    }

    /// Decodes an event of a session with this label; `None` if it is not a datagram of a tunnel.
    pub fn read(label: &str, event: &[u8]) -> Option<Self> {
        let name = label.strip_prefix(SESSION_PREFIX)?;
        let mut event = Term::decode(event).ok()?;
        let site = match &mut event {
            Term::Compound(_, all) if all.len() == 6 => Some(atom(all.pop()?)?),
            _ => None,
        };
        let [tunnel, node, to, from, content] = arguments(event, "datagram")?;
        let bytes = read_octets(content)?;
        let (to, from) = (read_endpoint(&to)?, read_endpoint(&from)?);
        let by = Capturer { tunnel: atom(tunnel)?, node: atom(node)?, site };
        (by.tunnel == name).then_some(Self { by, to, from, bytes })
    }
}

/// Like [`Datagram::event`], from its parts.
pub(super) fn event(
    by: &Capturer,
    to: SocketAddr,
    from: SocketAddr,
    bytes: &[u8],
) -> Result<Bytes, TermError> {
    let (tunnel, node) = (Term::atom(&*by.tunnel), Term::atom(&*by.node));
    let mut all = vec![tunnel, node, endpoint(to), endpoint(from), octets(bytes)];
    all.extend(by.site.as_deref().map(Term::atom));
    Term::compound("datagram", all)?.encode().map(Bytes::from)
}

/// Returns `bytes(String)`, of the characters 0 to 255.
pub fn octets(bytes: &[u8]) -> Term {
    let content: String = bytes.iter().map(|&byte| char::from(byte)).collect();
    Term::structure("bytes", [Term::string(content)])
}

fn read_octets(term: Term) -> Option<Vec<u8>> {
    match arguments(term, "bytes")? {
        [Term::String(text)] => text.chars().map(|c| u8::try_from(c).ok()).collect(),
        [Term::List(items)] if items.is_empty() => Some(Vec::new()),
        _ => None,
    }
}

/// Returns `ip(A,B,C,D):Port`, as in SWI-Prolog, or `ip6(Text):Port`. Text is no atom, since addresses are an open set.
pub fn endpoint(at: SocketAddr) -> Term {
    let ip = match at.ip() {
        IpAddr::V4(ip) => Term::structure("ip", ip.octets().map(Term::integer)),
        IpAddr::V6(ip) => Term::structure("ip6", [Term::string(ip.to_string())]),
    };
    Term::structure(":", [ip, Term::integer(at.port())])
}

/// The reverse of [`endpoint`].
pub fn read_endpoint(term: &Term) -> Option<SocketAddr> {
    fn number<T: TryFrom<i64>>(term: &Term) -> Option<T> {
        if let Term::Integer(n) = term { T::try_from(*n).ok() } else { None }
    }
    let Term::Compound(name, parts) = term else { return None };
    let (":", [Term::Compound(family, ip), port]) = (&**name, &parts[..]) else { return None };
    let ip = match (&**family, &ip[..]) {
        ("ip", [a, b, c, d]) => [number::<u8>(a)?, number(b)?, number(c)?, number(d)?].into(),
        ("ip6", [text]) => IpAddr::V6(text.as_text()?.parse().ok()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip, number(port)?))
}

fn atom(term: Term) -> Option<String> {
    match term {
        Term::Atom(name) => Some(name.into()),
        // `[]` is a valid name of a node.
        Term::List(items) if items.is_empty() => Some("[]".to_owned()),
        _ => None,
    }
}

/// The arguments of a compound with this name and arity.
fn arguments<const N: usize>(term: Term, name: &str) -> Option<[Term; N]> {
    match term {
        Term::Compound(known, args) if *known == *name => args.try_into().ok(),
        _ => None,
    }
}
