//! What a box needs of its host: forwarding, which the node turns on itself, and no privileges beyond its own network.

use super::places::Places;
use super::sites::{assert_connects, joined, up};
use crate::hosts::{is_silent, receive};
use crate::support::cannot_run;
use crate::world::{Node, SYNOD, World, wait_for};

#[test]
fn a_box_forwards_for_its_tunnel_alone_and_only_while_it_runs() {
    let test = "lans::forwarding::a_box_forwards_for_its_tunnel_alone_and_only_while_it_runs";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &[]) else { return };
    // The box has a container, and a device of the LAN takes the box for a router to there.
    places.sh(
        "a2",
        "ip link add br0 type bridge; ip addr add 172.17.0.1/24 dev br0; ip link set br0 up",
    );
    places.make("c");
    places.plug("c", "eth0", "a2", "172.17.0.2");
    places.sh("c", "ip route add default via 172.17.0.1");
    places.sh("a10", "ip route add 172.17.0.0/24 via 192.168.1.2");
    let (device, container) = (places.socket("a10", 0, None), places.socket("c", 7000, None));
    let is_routed = || device.send_to(b"in", "172.17.0.2:7000").is_ok() && !is_silent(&container);
    let switches = |places: &Places| {
        places.sh("a2", "cd /proc/sys/net/ipv4/conf; echo -n $(cat all/forwarding eth0/forwarding)")
    };
    let has_guard = |places: &Places| places.sh("a2", "nft list tables").contains("synod_forward");

    joined(&mut places, "--preset swi");
    assert_connects(&places);
    assert_eq!((&*switches(&places), is_routed()), ("0 1", false));
    places.sh("a2", "nft flush ruleset");
    wait_for("the guard to be back", || has_guard(&places));
    places.take("a2").kill();
    assert_eq!((&*switches(&places), has_guard(&places)), ("0 0", false));

    // As after a reboot, and in a container that cannot write the kernel's settings.
    let mut confined = places.inside("a2", "sh");
    let script = "mount --bind -o ro /proc/sys /proc/sys && exec $0 up --peer 203.0.113.1:4001";
    confined.args(["-c", script, SYNOD]);
    places.start_by("a2", confined);
    assert_connects(&places);
    places.take("a2").kill_with_monitor();
    assert_eq!((&*switches(&places), is_routed()), ("0 1", false));
    wait_for("the leftovers to be removed", || {
        let mut doctor = places.inside("a2", SYNOD);
        doctor.args(["doctor", "--fix-network", "--data"]).arg(&places.world("a2").data);
        doctor.output().is_ok() && !has_guard(&places)
    });
    assert_eq!(switches(&places), "0 0");

    // Docker starts after the node, and makes the host a router.
    up(&mut places, "a2");
    wait_for("forwarding", || switches(&places) == "0 1");
    places.sh("a2", "sysctl -qw net.ipv4.ip_forward=1");
    wait_for("the guard to give way", || !has_guard(&places));
    device.send_to(b"in", "172.17.0.2:7000").unwrap();
    assert_eq!(receive(&container).0, b"in");
    places.take("a2").down();
    assert_eq!(switches(&places), "1 1");

    places.sh("a2", "sysctl -qw net.ipv4.conf.eth0.forwarding=0");
    up(&mut places, "a2");
    wait_for("the warning", || places.synod("a2", "status").contains("eth0 does not forward"));
}

#[test]
fn tunnels_open_in_a_user_namespace() {
    let world = World::new();
    let lan = "ip link set lo up; ip link add eth0 type veth peer name wire; ip link set wire up
               ip addr add 192.168.1.2/24 dev eth0; ip link set eth0 up; ip route add default dev eth0";
    let inside = |then: &str| {
        world.command_of("unshare", ["-rn", "sh", "-ec", &format!("{lan}; {then}"), SYNOD])
    };
    if !inside("nft list tables").status().is_ok_and(|status| status.success()) {
        let test = "lans::forwarding::tunnels_open_in_a_user_namespace";
        return cannot_run(test, "user namespaces with nftables cannot be made");
    }
    let node = Node::start(inside("exec $0 up"), &world.data);
    for line in [
        "space create home",
        "tunnel add a --space home --lan eth0 --alias 192.168.1.224/28 --preset ssdp",
        "tunnel add b --group 239.0.0.2 --port 20005 --capture mirror",
        "tunnel add c --group 239.0.0.3 --port 20006 --capture redirect",
    ] {
        world.run_ok(line.split(' '));
    }
    wait_for("the LAN", || node.get("/v1/tunnels")[0]["lans"][0]["role"] == "forwarder");
    node.down();
}
