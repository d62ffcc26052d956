//! The evaluator runs the predicates of `library(synod)` and `library(cbor)`, with the effects that the machine would have.

use super::members::{run, told, transactions};
use super::node::{Node, Options, term};
use std::collections::BTreeSet;
use std::fmt::Write;
use synod_core::command::Command;
use synod_core::kb::ORDERED;
use synod_core::level::Level;
use synod_prolog::frame::{Effect, Heard, Position, Trigger};
use synod_term::Term;

crate::tests! {
    each_export_is_evaluated_or_has_a_reason
    evaluated_exports_do_what_the_machine_does
    effects_and_questions_happen_once_if_the_machine_takes_over
    goals_that_ask_the_node_stay_in_their_group
    a_query_of_the_past_is_evaluated_and_can_be_taken_over
    the_handler_of_the_chain_needs_no_machine
    a_payload_is_the_same_however_its_list_was_made
}

/// The exports that only the machine runs, and why.
const LEFT_TO_THE_MACHINE: &[(&str, &str)] = &[
    (
        "::/3 ::/4 ::/5 remote/3 remote_all/3 remote_all/4 first_answer/2 first_answer/3 remote_maplist/3 remote_maplist/4",
        "they wait for other agents, whose answers may have constraints",
    ),
    (
        "udp_request/3 udp_request/4 http_request/3 once_outside/2",
        "they act on another system before the commit",
    ),
    (
        "blob/2 blob_store/2 blob_file/2",
        "they move files, which only the machine can read and write",
    ),
    (
        "linearizable/1",
        "after the replica has moved on, the machine could not repeat the answers that were sent",
    ),
];

/// The exports that the evaluator runs, but not in a handler alone. Other tests show that.
const EVALUATED_ELSEWHERE: [&str; 2] = ["as_of/2", "::/2"];

/// The other exports, a goal that calls them in a handler, and what the node replies. `X` is what the goal has found.
#[rustfmt::skip]
const EVALUATED: &[(&str, &str, &[&str])] = &[
    ("transaction/1", "transaction(assertz(n(4))), \\+ transaction((assertz(n(5)), fail))", &[]),
    ("transaction/2", "transaction(n(X), [fresh])", &[]),
    ("ascending/2 descending/2", "ascending(X, n(X)) ; descending(X, n(X))", &[]),
    ("ascending/3 descending/3", "ascending(X, n(X), [X > 1]) ; descending(X, n(X), [limit(2)])", &[]),
    ("retract_range/3 count_facts/2", "retract_range(N, n(N), [N < 2]), count_facts(n(_), X)", &[]),
    ("broadcast/1 reply/1", "broadcast(hello), reply(done)", &[]),
    ("refuse/1", "refuse(no)", &[]),
    ("publish/2 send/2", "publish(news, hello), send(bert, hello)", &[]),
    ("subscribe/1 subscribe/2 unsubscribe/1", "subscribe(news), subscribe(news, [from(anyone)]), unsubscribe(news)", &[]),
    ("datagram_send/2", "datagram_send(ip(10,1,2,3):9, bytes([1,2]))", &[]),
    ("udp_send/2", "udp_send('239.0.0.2:9', hello(\"you\")), udp_send(ip(10,1,2,3):9, hello)", &[]),
    ("after/2 every/2 cancel/1", "after(1, once), every(0.5, often), cancel(once)", &[]),
    ("event_time/1", "event_time(X)", &[]),
    ("schedule_event/2 cancel_event/1", "schedule_event(after(5), due), cancel_event(due)", &[]),
    ("cancel_event/2", "cancel_event(due, bert)", &[]),
    ("start_activity/3 cancel_activity/1", "start_activity(k, n(_), []), cancel_activity(k)", &[]),
    ("start_workflow/2 start_workflow/3", "start_workflow(a, flow), start_workflow(b, flow, [keep(5)])", &[]),
    ("signal_workflow/2 cancel_workflow/1", "signal_workflow(a, hello), cancel_workflow(b)", &[]),
    ("workflow_status/2 workflow_signals/2", "workflow_status(_, X) ; workflow_signals(a, X)", &[]),
    // A workflow's interpreter gives these their meaning. Anywhere else they throw.
    ("await_activity/3 await_time/1 await_signal/2 await_until/2 await_workflow/2 await_all/1 await_first/1 compensate/1",
     "member(G, [await_activity(a, [], _), await_time(a), await_signal(a, []), await_until(a, []), await_workflow(a, _),
         await_all([]), await_first([]), compensate(a)]), catch(G, error(X, _), true)", &[]),
    ("watch/1 watch/2 unwatch/1", "watch(n/1), watch(live(n(_))), watch(n/1, [others]), unwatch(n/1), unwatch(live(n(_)))", &[]),
    ("new_id/1", "new_id(X)", &["ids(7,8)"]),
    ("self/1 this_node/1", "self(X) ; this_node(X)", &[]),
    ("caller/1 caller_claim/2", "caller(X) ; caller_claim(role, X) ; X = nobody", &[]),
    ("space_members/1", "space_members(X)", &["[member(n1,voter)]"]),
    ("net_address/2 net_peers/1", "net_address(n2, X) ; net_peers(Peers), length(Peers, X)", &[]),
    ("group_join/2 group_part/1", "group_join(chat, 'tcp://a'), group_join(chat, \"b\"), group_part(chat)", &[]),
    ("group_member/2", "group_member(chat, X) ; group_member(X, _)", &["[chat-member(n1,a),chat-member(n2,b)]", "[chat-member(n1,a)]"]),
    ("json_text/2 json_get/3", "json_text(Json, \"{\\\"a\\\": 1}\"), json_get(Json, a, X)", &[]),
    ("date_parse/4 date_format/4", "date_parse(\"2026-03-01\", \"%Y-%m-%d\", utc, T), date_format(T, \"%d.%m.\", utc, X)", &[]),
    ("date_add/4 date_parts/3", "date_add(0, days(1), utc, T), X = [year(_)], date_parts(T, utc, X)", &[]),
    ("outcome/2", "outcome(\"1-2\", X)", &["committed(9)"]),
    ("agent_log/3", "agent_log(info, \"~w and ~d\", [a, 1])", &[]),
    ("cbor_term/2", "cbor_term(Bytes, [1,-2.5,\"ab\",bytes(\"\\xff\\\"),{\"k\"-[]},@(null)]), ( X = Bytes ; cbor_term(Bytes, X) )", &[]),
    ("cbor_term/2", "member(B-T, [\"\\x83\\\"-_, \"\\x100\\\"-_, _-_, _-f(x)]), catch(cbor_term(B, T), error(X, _), true)", &[]),
];

const HEAD: &str = "
:- use_module(library(synod)).
:- use_module(library(cbor)).
:- replicated([out/2, n/1+ordered(1)]).
";
/// More members of a network than one page of facts has.
const NETWORK_SIZE: usize = 20;

/// Starts a program in a space of the newest level, with some facts.
fn start(rest: &str, options: Options) -> Node {
    let member = |n| term(&format!("'$net'(home, n{n}, 'ip{n}', member)"));
    let facts = (1..=NETWORK_SIZE).map(member).chain(["n(1)", "n(2)", "n(3)"].map(term)).collect();
    let mut node = Node::start(&format!("{HEAD}{rest}"), Options { facts, ..options });
    node.state.apply(0, &Command::Raise { level: Level::SUPPORTED, last_id: 0 }.encode());
    node.claim("n", 1, &[ORDERED + 1]);
    node
}

/// Returns each `name/arity` that a library exports.
fn exports(library: &str) -> Vec<String> {
    let module = &library[library.find(":- module(").unwrap()..];
    let module = term(&module[..module.find("]).").unwrap() + "]).".len()]);
    let list = module.parts().next().and_then(|it| it.parts().nth(1)).unwrap();
    let indicator = |it: &Term| match &it.parts().collect::<Vec<_>>()[..] {
        [Term::Atom(name), arity] => Some(format!("{name}/{arity}")),
        _ => None,
    };
    list.parts().filter_map(indicator).collect()
}

fn each_export_is_evaluated_or_has_a_reason() {
    let all =
        [synod_prolog::library::SYNOD, include_str!("../../lib/cbor.pl")].map(exports).concat();
    let names = EVALUATED.iter().map(|it| it.0).chain(LEFT_TO_THE_MACHINE.iter().map(|it| it.0));
    let judged: BTreeSet<_> =
        names.flat_map(str::split_whitespace).chain(EVALUATED_ELSEWHERE).collect();
    let all: BTreeSet<_> = all.iter().map(String::as_str).collect();
    assert_eq!(Vec::from_iter(all.symmetric_difference(&judged)), [&""; 0]);
    for (names, goal, _) in EVALUATED {
        let is_called = |it: &str| goal.contains(&format!("{}(", it.split('/').next().unwrap()));
        assert!(names.split(' ').all(is_called), "{goal} does not call all of {names}");
    }
}

fn evaluated_exports_do_what_the_machine_does() {
    let mut text =
        ":- agent(record(all)).\n:- workflow(flow/0).\nflow :- await_signal(go, []).\n".to_owned();
    for (n, (_, goal, _)) in EVALUATED.iter().enumerate() {
        writeln!(
            text,
            "on(event(_, _, run({n}))) :- findall(X, ( {goal} ), All), assertz(out({n}, All))."
        )
        .unwrap();
    }
    let mut nodes =
        [true, false].map(|evaluates| start(&text, Options { evaluates, ..Options::agent() }));
    let mut fallen = Vec::new();
    for (n, (names, _, replies)) in EVALUATED.iter().enumerate() {
        let [here, there] = nodes.each_mut().map(|node| {
            node.replies = replies.iter().map(|it| Ok(term(it))).collect();
            node.events(&[&format!("run({n})")]);
            assert_eq!((node.failures(), node.replies.len()), (vec![], 0), "{names}");
            (std::mem::take(&mut node.drafts), std::mem::take(&mut node.reports), effects(node))
        });
        assert_eq!(here, there, "{names}");
        fallen.append(&mut nodes[0].fallbacks);
    }
    assert_eq!(fallen, [""; 0]);
    let found = nodes[0].facts("out", 2);
    assert!(!found.iter().any(|it| it.ends_with(",[])")), "a goal has failed: {found:?}");
    assert!(found.iter().any(|it| it.ends_with(&format!(",[ip2,{NETWORK_SIZE}])"))), "{found:?}");
}

fn effects_and_questions_happen_once_if_the_machine_takes_over() {
    let text = "
        on(event(_, _, go(Way))) :-
            space_members([Member]), group_member(chat, Other), outcome(\"1-2\", Outcome),
            cbor_term(Bytes, [1]), datagram_send(ip(10,1,2,3):9, bytes(Bytes)), udp_send(scope, hello), group_part(chat),
            ( Way == there -> flush_output ; true ),
            assertz(out(Way, Member-Other-Outcome)).";
    let mut node = start(text, Options::agent());
    for (way, conflicts, fallbacks) in
        [("here", 0, 0), ("here", 1, 0), ("there", 0, 1), ("there", 1, 2)]
    {
        // A run after a conflict asks again, and only its effects count.
        let replies = ["[a]", "[chat-b]", "unknown"].repeat(1 + conflicts as usize);
        (node.replies, node.conflicts) =
            (replies.iter().map(|it| Ok(term(it))).collect(), conflicts);
        node.events(&[&format!("go({way})")]);
        assert_eq!(
            node.facts("out", 2).last(),
            Some(&term(&format!("out({way},a-b-unknown)")).to_string())
        );
        let wanted = [
            "datagram_send(ip(10,1,2,3):9,bytes(\"\\x81\\\\x1\\\"))",
            "udp_send(scope,hello)",
            "group_part(chat)",
        ];
        assert_eq!(
            effect_goals(&mut node),
            wanted.map(|it| term(it).to_string()),
            "{way}, {conflicts}"
        );
        assert_eq!(std::mem::take(&mut node.fallbacks), vec!["flush_output/0"; fallbacks]);
        assert!(node.replies.is_empty());
    }
}

fn goals_that_ask_the_node_stay_in_their_group() {
    let text = "note(X) :- group_member(chat, X), assertz(out(X, 0)), udp_send(scope, X).";
    let mut node = start(text, Options::side());
    node.replies = ["[chat-one]", "[chat-two]"].map(|it| Ok(term(it))).into();
    let results = run(&mut node, &transactions(&["note(X)", "note(X)"]));
    assert_eq!(results.iter().map(told).collect::<Vec<_>>(), ["X = one", "X = two"]);
    assert_eq!(effect_goals(&mut node), ["udp_send(scope,one)", "udp_send(scope,two)"]);
    assert_eq!(node.fallbacks, [""; 0]);
}

fn a_query_of_the_past_is_evaluated_and_can_be_taken_over() {
    let text = "
        here(Then, Now, Ip) :- as_of(5, ( count_facts(n(_), Then), net_address(n1, Ip) )), count_facts(n(_), Now).
        there(Now, Then) :- count_facts(n(_), Now), as_of(5, ( flush_output, count_facts(n(_), Then) )).";
    let mut node = start(text, Options::side());
    let past = Term::string(node.write_base().to_string_lossy());
    node.assert("n(4)");
    node.replies = vec![Ok(past); 2].into();
    assert_eq!(node.query("here(Then, Now, Ip)").0, ["Then = 3, Now = 4, Ip = ip1"]);
    assert_eq!(node.fallbacks, [""; 0]);
    assert_eq!(node.query("there(Now, Then)").0, ["Now = 4, Then = 3"]);
    assert_eq!(node.fallbacks, ["flush_output/0"]);
}

/// Returns an ordered datagram with these bytes.
fn datagram(node: &Node, payload: &[u8]) -> Trigger {
    let heard = Heard {
        group: "239.0.0.2:20005".parse().unwrap(),
        from: "10.1.2.3:999".parse().unwrap(),
        node: "n1".into(),
        site: "n1".into(),
        payload: payload.into(),
        is_term: false,
        fingerprint: 7,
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
