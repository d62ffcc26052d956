//! The evaluator runs the predicates of `library(synod)` and `library(cbor)`, with the effects that the machine would have.

use super::node::{Node, Options};
use synod_prolog::frame::{Effect, Heard, Position, Trigger};

crate::tests! {
    the_handler_of_the_chain_needs_no_machine
    a_payload_is_the_same_however_its_list_was_made
}

/// Returns an ordered datagram with these bytes.
fn datagram(node: &Node, payload: &[u8]) -> Trigger {
    let heard = Heard {
        group: "239.0.0.2:20005".into(),
        from: "10.1.2.3:999".into(),
        node: "n1".into(),
        site: "n1".into(),
        payload: payload.into(),
        is_term: false,
        fingerprint: 7,
        has_details: true,
    };
    Trigger::OrderedDatagram { position: Position::new(node.state.index(), 0, 0), heard }
}

/// Takes the effects of the committed runs.
fn effects(node: &mut Node) -> Vec<Effect> {
    node.proposals.drain(..).flat_map(|(_, effects)| effects).collect()
}

/// Takes those effects as the goals that have caused them.
fn effect_goals(node: &mut Node) -> Vec<String> {
    effects(node).iter().filter_map(|it| Some(it.goal()?.to_string())).collect()
}

fn the_handler_of_the_chain_needs_no_machine() {
    let mut node = Node::start(include_str!("../../../examples/chain/rates.pl"), Options::agent());
    node.conflicts = 1;
    node.handle(["eur 108", "usd 99", "eur 109"].map(|it| datagram(&node, it.as_bytes())).into());
    assert_eq!(node.fallbacks, [""; 0]);
    assert_eq!(node.facts("price", 2), ["price(usd,99)", "price(eur,109)"]);
    let answer = |it| format!("datagram_send(ip(10,1,2,3):999,bytes(\"ok {it}\"))");
    assert_eq!(effect_goals(&mut node), ["eur 108", "usd 99", "eur 109"].map(answer));
}

fn a_payload_is_the_same_however_its_list_was_made() {
    let text = r#"
        :- use_module(library(synod)).
        on(datagram(bytes([!|Bs]), _)) :-
            reverse(Bs, Reversed),
            forall(member(Data, [Bs, Reversed, [a,b|Bs], [], [0,255], [a,1], [a|b], [a|_], ['\x100\'|Bs], ab]),
                catch(datagram_send(ip(10,1,2,3):9, bytes(Data)), error(_, _), true)).
        on(datagram(bytes(Bs), _)) :-
            reverse(Bs, Reversed),
            forall(member(Data, [Bs, Reversed, [a,b|Bs], [], [0,255]]), datagram_send(ip(10,1,2,3):9, bytes(Data)))."#;
    let payloads = |node: &mut Node| {
        let payload = |it| if let Effect::Datagram { bytes, .. } = it { Some(bytes) } else { None };
        effects(node).into_iter().filter_map(payload).collect::<Vec<_>>()
    };
    let wanted: [&[u8]; 5] = [b"\0a\xff", b"\xffa\0", b"ab\0a\xff", b"", b"\0\xff"];
    let mut node = Node::start(text, Options::agent());
    node.handle(vec![datagram(&node, b"\0a\xff")]);
    assert_eq!(node.fallbacks, [""; 0]);
    assert_eq!(payloads(&mut node), wanted);
    // What is no payload is not sent, and what was sent before it is not sent twice.
    node.handle(vec![datagram(&node, b"!\0a\xff")]);
    assert_eq!(payloads(&mut node), wanted);
}
