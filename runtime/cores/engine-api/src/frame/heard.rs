//! A datagram as the argument of `on/1`.

use super::wire::wire_struct;
use crate::terms::value::Value;
use core::net::SocketAddr;
use synod_core::datagrams::{endpoint, octets, read_endpoint};
use synod_term::{Term, shape};

/// The name and arity of the trigger.
pub(super) const DATAGRAM: (&str, usize) = ("datagram", 2);
/// The forms that records and dead letters of version 0.5.0 may have. They tell a term from bytes by their name, and an ordered
/// datagram by a first argument.
const STORED_FORMS: [(&str, usize); 4] = [("udp", 3), ("datagram", 3), ("udp", 4), ("datagram", 4)];

wire_struct! {
    /// A datagram for an agent.
    pub struct Heard {
        /// The group and port that it was sent to.
        pub group: SocketAddr,
        /// Its source.
        pub from: SocketAddr,
        /// The node that has captured it, or else the one that has received it.
        pub node: String,
        /// The site of that node.
        pub site: String,
        /// Its bytes, or an encoded term.
        pub payload: Vec<u8>,
        /// Whether SWI-Prolog's `udp_broadcast` has sent it, so that the payload is a term.
        pub is_term: bool,
        /// What identifies it among the datagrams of agents that answer each other.
        pub fingerprint: u64,
    }
}

wire_struct! {
    /// The datagram whose handler sends another.
    pub struct Cause {
        /// The group and port that it was sent to.
        pub group: SocketAddr,
        /// Its source.
        pub from: SocketAddr,
        /// The node that has captured it, if it is ordered. Senders at two sites may have the same address.
        pub capturer: Option<String>,
        /// As in [`Heard`].
        pub fingerprint: u64,
    }
}

impl Heard {
    /// Returns the argument of `on/1`. An ordered datagram has a place.
    pub(super) fn value(&self, place: Option<Term>) -> Value<'_> {
        let payload = match self.is_term {
            true => Value::Encoded(&self.payload),
            false => octets(&self.payload).into(),
        };
        let message = if self.is_term { Value::Compound("term", vec![payload]) } else { payload };
        let origin = Some([&*self.site, &*self.node]);
        let details = details(endpoint(self.group), endpoint(self.from), origin, place);
        Value::Compound(DATAGRAM.0, vec![message, details.into()])
    }

    /// Returns it as the cause of what its handler sends.
    pub(super) fn as_cause(&self, is_ordered: bool) -> Cause {
        let Self { group, from, fingerprint, .. } = *self;
        Cause { group, from, capturer: is_ordered.then(|| self.node.clone()), fingerprint }
    }
}

fn details(group: Term, from: Term, origin: Option<[&str; 2]>, place: Option<Term>) -> Term {
    let [site, node] = [0, 1].map(|n| origin.map(|it| Term::atom(it[n])));
    let all = [
        ("group", Some(group)),
        ("from", Some(from)),
        ("site", site),
        ("node", node),
        ("position", place),
    ];
    Term::List(
        all.into_iter().filter_map(|(name, it)| Some(Term::structure(name, [it?]))).collect(),
    )
}

fn detail<'a>(details: &'a Term, wanted: &str) -> Option<&'a Term> {
    details.parts().find_map(|it| match it {
        Term::Compound(name, value) if **name == *wanted => value.first(),
        _ => None,
    })
}

/// Reads `ip(A,B,C,D):Port`, `ip6(Text):Port`, or an atom such as `'239.0.0.2:20005'`.
pub(super) fn address(term: &Term) -> Option<SocketAddr> {
    if let Term::Atom(scope) = term { scope.parse().ok() } else { read_endpoint(term) }
}

/// Whether an encoded argument of `on/1` is an ordered datagram.
pub fn is_ordered_datagram(term: &[u8]) -> bool {
    let has_position = |it: Term| it.parts().nth(1).and_then(|it| detail(it, "position")).is_some();
    match shape::predicate(term) {
        Some(DATAGRAM) => Term::decode(term).is_ok_and(has_position),
        form => matches!(form, Some(("udp" | "datagram", 4))),
    }
}

/// Returns a stored argument of `on/1` as `datagram/2`, if it has one of the [`STORED_FORMS`]. Those have no site and no node.
pub(super) fn upgraded(term: &[u8]) -> Option<Vec<u8>> {
    shape::predicate(term).filter(|it| STORED_FORMS.contains(it))?;
    let Term::Compound(name, mut parts) = Term::decode_spelled(term).ok()? else { return None };
    let last = parts.pop()?;
    let (from, group) = (parts.pop()?, endpoint(address(&parts.pop()?)?));
    let message = if &*name == "udp" { Term::structure("term", [last]) } else { last };
    Term::structure(DATAGRAM.0, [message, details(group, from, None, parts.pop())]).encode().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, WriteOptions, read, write};

    fn text(term: &[u8]) -> String {
        let mut text = String::new();
        let options = WriteOptions { operators: true, ..Default::default() };
        write(&Term::decode(term).unwrap(), &mut text, options);
        text
    }

    #[test]
    fn a_stored_datagram_becomes_the_trigger_without_its_origin() {
        let term = Term::structure("p", [Term::Var(0), Term::Var(0)]).encode().unwrap();
        let place = Term::structure("-", [17, 3].map(Term::integer));
        let (v4, v6) = ("ip(239,0,0,2):7", r#"ip6("ff02::1"):7"#);
        for (group, payload, place, old, new) in [
            (
                "239.0.0.2:7",
                None,
                None,
                format!(r#"datagram({v4},F,bytes("\x0\aÿ"))"#),
                format!(r#"datagram(bytes("\x0\aÿ"),[group({v4}),from(F),O])"#),
            ),
            (
                "239.0.0.2:7",
                Some(&term),
                None,
                "udp('239.0.0.2:7',F,p(_0,_0))".to_owned(),
                format!("datagram(term(p(_0,_0)),[group({v4}),from(F),O])"),
            ),
            (
                "[ff02::1]:7",
                None,
                Some(&place),
                format!(r#"datagram(17-3,{v6},F,bytes("\x0\aÿ"))"#),
                format!(r#"datagram(bytes("\x0\aÿ"),[group({v6}),from(F),O,position(17-3)])"#),
            ),
            (
                "[ff02::1]:7",
                Some(&term),
                Some(&place),
                "udp(17-3,'[ff02::1]:7',F,p(_0,_0))".to_owned(),
                format!("datagram(term(p(_0,_0)),[group({v6}),from(F),O,position(17-3)])"),
            ),
        ] {
            let [old, new] = [old, new].map(|it| it.replace('F', "ip(10,1,2,3):999"));
            let heard = Heard {
                group: group.parse().unwrap(),
                from: "10.1.2.3:999".parse().unwrap(),
                node: "n".into(),
                site: "s".into(),
                payload: payload.cloned().unwrap_or(vec![0, b'a', 255]),
                is_term: payload.is_some(),
                fingerprint: 0,
            };
            let trigger = heard.value(place.cloned()).decode().unwrap().encode().unwrap();
            let stored = read(&old, Dialect::Scryer).unwrap().encode().unwrap();
            assert_eq!(text(&trigger), new.replace('O', "site(s),node(n)"));
            assert_eq!(text(&upgraded(&stored).unwrap()), new.replace(",O", ""));
            assert_eq!(upgraded(&trigger), None);
            assert_eq!([&stored, &trigger].map(|it| is_ordered_datagram(it)), [place.is_some(); 2]);
        }
    }
}
