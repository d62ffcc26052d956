//! A datagram as the argument of `on/1`.
//!
//! A program with a clause for `datagram(Message, Details)` gets every datagram in that form. Any other gets one of the
//! older forms, which tell a term from bytes by their name, and an ordered datagram by a first argument.

use super::wire::wire_struct;
use crate::terms::value::Value;
use core::net::SocketAddr;
use synod_core::datagrams::{endpoint, octets, read_endpoint};
use synod_term::{Term, shape};

/// The form of a datagram that is the same in every set-up.
const WITH_DETAILS: (&str, usize) = ("datagram", 2);
/// All forms.
pub(super) const FORMS: [(&str, usize); 5] =
    [WITH_DETAILS, ("udp", 3), ("datagram", 3), ("udp", 4), ("datagram", 4)];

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
        /// Whether the program gets it as `datagram(Message, Details)`.
        pub has_details: bool,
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
        if self.has_details {
            let message =
                if self.is_term { Value::Compound("term", vec![payload]) } else { payload };
            let origin = Some([&*self.site, &*self.node]);
            let details = details(endpoint(self.group), endpoint(self.from), origin, place);
            return Value::Compound("datagram", vec![message, details.into()]);
        }
        let (name, group) = match self.is_term {
            true => ("udp", Term::atom(self.group.to_string())),
            false => ("datagram", endpoint(self.group)),
        };
        let first = place.into_iter().chain([group, endpoint(self.from)]).map(Value::from);
        Value::Compound(name, first.chain([payload]).collect())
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

/// Reads `ip(A,B,C,D):Port`, `ip6(Text):Port`, or an atom such as the scope of `on(udp(..))`.
pub(super) fn address(term: &Term) -> Option<SocketAddr> {
    if let Term::Atom(scope) = term { scope.parse().ok() } else { read_endpoint(term) }
}

/// Whether a program that names these forms, each as `name/arity`, gets all datagrams as `datagram(Message, Details)`.
pub fn wants_details(forms: &[String]) -> bool {
    forms.iter().any(|it| it == "datagram/2")
}

/// Whether an encoded argument of `on/1` is an ordered datagram.
pub fn is_ordered_datagram(term: &[u8]) -> bool {
    let has_position = |it: Term| it.parts().nth(1).and_then(|it| detail(it, "position")).is_some();
    match shape::predicate(term) {
        Some(WITH_DETAILS) => Term::decode(term).is_ok_and(has_position),
        form => matches!(form, Some(("udp" | "datagram", 4))),
    }
}

/// Returns a recorded argument of `on/1` in the form for another program, if it is a datagram in the other form. The older
/// forms have no site and no node.
pub(super) fn in_form(term: &[u8], has_details: bool) -> Option<Vec<u8>> {
    shape::predicate(term)
        .filter(|it| FORMS.contains(it) && (*it == WITH_DETAILS) != has_details)?;
    let Term::Compound(name, mut parts) = Term::decode_spelled(term).ok()? else { return None };
    let last = parts.pop()?;
    let other = if has_details {
        let (from, group) = (parts.pop()?, endpoint(address(&parts.pop()?)?));
        let message = if &*name == "udp" { Term::structure("term", [last]) } else { last };
        Term::structure("datagram", [message, details(group, from, None, parts.pop())])
    } else {
        let [group, from, place] =
            ["group", "from", "position"].map(|it| detail(&last, it).cloned());
        let (name, group, payload) = match parts.pop()? {
            Term::Compound(kind, mut term) if &*kind == "term" => {
                ("udp", Term::atom(address(&group?)?.to_string()), term.pop()?)
            }
            bytes => ("datagram", group?, bytes),
        };
        Term::compound(name, place.into_iter().chain([group, from?, payload]).collect()).ok()?
    };
    other.encode().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{WriteOptions, write};

    fn text(term: &[u8]) -> String {
        let mut text = String::new();
        let options = WriteOptions { operators: true, ..Default::default() };
        write(&Term::decode(term).unwrap(), &mut text, options);
        text
    }

    #[test]
    fn each_kind_of_datagram_has_both_forms_and_a_record_changes_between_them() {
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
            let [plain, detailed] = [false, true].map(|has_details| {
                let heard = Heard {
                    group: group.parse().unwrap(),
                    from: "10.1.2.3:999".parse().unwrap(),
                    node: "n".into(),
                    site: "s".into(),
                    payload: payload.cloned().unwrap_or(vec![0, b'a', 255]),
                    is_term: payload.is_some(),
                    fingerprint: 0,
                    has_details,
                };
                heard.value(place.cloned()).decode().unwrap().encode().unwrap()
            });
            assert_eq!([text(&plain), text(&detailed)], [old, new.replace('O', "site(s),node(n)")]);
            assert_eq!(text(&in_form(&plain, true).unwrap()), new.replace(",O", ""));
            assert_eq!(in_form(&detailed, false).as_ref(), Some(&plain));
            assert_eq!((in_form(&plain, false), in_form(&detailed, true)), (None, None));
            assert_eq!([&plain, &detailed].map(|it| is_ordered_datagram(it)), [place.is_some(); 2]);
        }
    }
}
