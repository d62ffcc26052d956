//! Programs from Debian on devices of two sites, with no node of their own.

use super::places::Places;
use super::{MEMBER, wait_heard};
use crate::hosts::{pattern, receive};
use crate::world::wait_for;
use serde_json::json;

/// Offers a web server as a service, and fetches a page of the other host's.
const AVAHI: &str = r#"
mount -t tmpfs run /run
mkdir /run/dbus /run/avahi-daemon
printf '[server]\nhost-name=%s\n' $HOST > avahi.conf
echo "the page of $HOST" > page
python3 -m http.server 7000 2>/dev/null &
dbus-daemon --system --nofork --nopidfile &
until [ -S /run/dbus/system_bus_socket ]; do sleep 0.05; done
avahi-daemon -f $PWD/avahi.conf --no-drop-root --no-chroot --no-rlimits &
until avahi-browse -t _synod._tcp && curl -s localhost:7000/page >/dev/null; do sleep 0.05; done
avahi-publish -s "of $HOST" _synod._tcp 7000 &
avahi-browse -rp _synod._tcp | while IFS=';' read -r kind _ version _ _ _ name address port _; do
    [ "$kind$version" != =IPv4 ] || echo "$name at $address has $(curl -s $address:$port/page)"
done
"#;

const MEDIA_SERVER: &str = r#"
printf 'port=8200\nmedia_dir=%s/media\ndb_dir=%s/cache\nlog_dir=%s/cache\n' $PWD $PWD $PWD > dlna.conf
exec minidlnad -d -f dlna.conf -P $PWD/dlna.pid
"#;

/// Searches, browses the music, and follows the URL that the server gives for the first file.
const MEDIA_CLIENT: &str = r#"
until location=$(gssdp-discover -i eth0 --timeout=2 | grep -om1 'http://.*'); do :; done
server=$(echo $location | cut -d/ -f1-3)
curl -sf $location | grep -q /ctl/ContentDir
service=urn:schemas-upnp-org:service:ContentDirectory:1
browse="<s:Envelope xmlns:s='http://schemas.xmlsoap.org/soap/envelope/'><s:Body><u:Browse xmlns:u='$service'>\
<ObjectID>64</ObjectID><BrowseFlag>BrowseDirectChildren</BrowseFlag><Filter>*</Filter></u:Browse></s:Body></s:Envelope>"
until url=$(curl -s -H "SOAPAction: \"$service#Browse\"" -d "$browse" $server/ctl/ContentDir | grep -o 'http://[0-9.:]*/MediaItems/[0-9a-z.]*'); do
    sleep 0.05
done
curl -sf -o fetched $url
echo "fetched $url"
"#;

/// A file of sound.
fn wave() -> Vec<u8> {
    let samples = pattern(1 << 20);
    let len = |more: usize| ((samples.len() + more) as u32).to_le_bytes();
    let format = b"WAVEfmt \x10\0\0\0\x01\0\x01\0\x40\x1f\0\0\x80\x3e\0\0\x02\0\x10\0data";
    [&b"RIFF"[..], &len(36), format, &len(0), &samples].concat()
}

#[test]
#[ignore = "needs Avahi, MiniDLNA and GUPnP; tests/long/stock runs it"]
fn services_and_media_are_found_and_fetched() {
    let test = "lans::stock::services_and_media_are_found_and_fetched";
    let programs = [
        "avahi-daemon",
        "avahi-browse",
        "dbus-daemon",
        "minidlnad",
        "gssdp-discover",
        "curl",
        "python3",
    ];
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &programs) else {
        return;
    };
    places.serve(&["a2", "b2"], "--preset mdns,ssdp,wol");

    // Each keeps its name, although the other has the same address.
    let mut both = ["a10", "b10"].map(|host| places.script(host, AVAHI));
    for (one, (own_box, other)) in both.iter_mut().zip([("a2", "b10"), ("b2", "a10")]) {
        one.until(&format!(
            "{other}.local at {} has the page of {other}",
            places.alias(own_box, 10)
        ));
    }
    assert!(!both.iter_mut().flat_map(|one| one.rest()).any(|line| line.contains("conflict")));

    let media = places.world("a10").path().join("media");
    std::fs::create_dir(&media).unwrap();
    std::fs::write(media.join("tone.wav"), wave()).unwrap();
    let _server = places.script("a10", MEDIA_SERVER);
    places
        .script("b10", MEDIA_CLIENT)
        .until(&format!("fetched http://{}:8200/MediaItems/", places.alias("b2", 10)));
    assert!(std::fs::read(places.world("b10").path().join("fetched")).unwrap() == wave());
}

#[test]
fn a_device_is_woken() {
    let test = "lans::stock::a_device_is_woken";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &[]) else { return };
    places.serve(&["a2", "b2"], "--preset swi,wol");
    wait_heard(&places.socket("a10", 0, None), &[&places.socket("b10", 20005, MEMBER)]);
    let magic = [vec![0xff; 6], [2, 0, 0, 0, 0, 9].repeat(16)].concat();
    let sleeper = places.socket("b10", 9, None);
    places.socket("a10", 0, None).send_to(&magic, "255.255.255.255:9").unwrap();
    assert_eq!(receive(&sleeper).0, magic);
}

/// The default timeout of 20 ms is too short for a busy machine.
const PAXOS: &str = ":- use_module(library(udp_broadcast)).
:- use_module(library(paxos)).
:- use_module(library(settings)).
:- multifile paxos:paxos_message_hook/3.
paxos:paxos_message_hook(P, -, udp(paxos, P)) :- !.
paxos:paxos_message_hook(P, TMO, udp(paxos, P, TMO)).
say(T) :- print(T), nl, flush_output.
by(multicast) :- udp_broadcast_initialize(ip(239,0,0,2), [method(multicast), scope(paxos)]).
by(broadcast) :- udp_broadcast_initialize(ip(192,168,1,0), [scope(paxos)]).
start(How, N) :- set_setting(paxos:response_timeout, 0.5), by(How), paxos_initialize([node(N)]).
until(G) :- ( catch(G, _, fail) -> true ; sleep(0.02), until(G) ).
serve(How, N) :-
    start(How, N), paxos_on_change(chosen, V, say(agreed(V))), say(ready), thread_get_message(never).
lead(How, N) :-
    start(How, N), until((paxos_property(quorum(Q)), popcount(Q) =:= 3)),
    paxos_set(chosen, How), say(agreed(How)), thread_get_message(never).
";

const RECORDER: &str = ":- use_module(library(synod)).
:- replicated(learned/2).
on(datagram(term(paxos(changed(chosen, _, Value, _))), [group(Group)|_])) :- assertz(learned(Group, Value)).
";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn swi_prologs_agree_by_multicast_and_by_broadcast_and_an_agent_records_it() {
    let test =
        "lans::stock::swi_prologs_agree_by_multicast_and_by_broadcast_and_an_agent_records_it";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10", "b11"], &["swipl"]) else {
        return;
    };
    places.serve(&["a2", "b2"], "--preset swi --order home");
    let recorder = places.world("net").program("recorder.pl", RECORDER);
    places.node("net").run_kept(&recorder, "recorder", json!({}));
    for (from, to) in [("a10", "b10"), ("b10", "a10")] {
        wait_heard(&places.socket(from, 0, None), &[&places.socket(to, 20005, MEMBER)]);
    }
    for (how, to) in [("multicast", "239.0.0.2"), ("broadcast", "255.255.255.255")] {
        let swipl = |host: &str, goal: String| {
            let file = places.world(host).program("agree.pl", PAXOS);
            places.script(host, &format!("exec swipl -q -g '{goal}' -t halt {file}"))
        };
        let mut all = Vec::new();
        for (host, n) in [("b10", 1), ("b11", 2)] {
            all.push(swipl(host, format!("serve({how}, {n})")));
            all[n - 1].until("ready");
        }
        all.push(swipl("a10", format!("lead({how}, 3)")));
        all.iter_mut().for_each(|one| drop(one.until(&format!("agreed({how})"))));
        let goal = format!("learned(ip({}):20005, {how})", to.replace('.', ","));
        wait_for("the fact", || places.node("net").query("recorder", &goal).len() == 1);
    }
}
