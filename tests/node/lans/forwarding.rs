//! What a box needs of its host: forwarding, which the node turns on itself, and no privileges beyond its own network.

use super::places::Places;
use super::sites::{assert_connects, joined, site, up};
use crate::hosts::{is_silent, receive};
use crate::support::cannot_run;
use crate::world::{Process, SYNOD, wait_for};
use std::process::Command;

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
fn a_box_works_in_a_user_namespace() {
    let test = "lans::forwarding::a_box_works_in_a_user_namespace";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b10"], &["nsenter"]) else { return };
    let mut rootless = places.inside("b", "sh");
    rootless.args(["-c", "unshare -rn true && exec unshare -rn sh -c 'echo made; exec sleep 600'"]);
    let mut container = Process::start(rootless, true);
    if container.line() != "made" {
        return cannot_run(test, "user namespaces cannot be made");
    }
    // The container's network takes the place of the host `b2`.
    places.make("b2");
    let (name, pid) = (places.sh("b2", "ip netns identify"), container.pid().to_string());
    for words in [&["del", name.trim()][..], &["attach", name.trim(), &pid]] {
        assert!(Command::new("ip").arg("netns").args(words).status().unwrap().success());
    }
    places.plug("b2", "eth0", "b", "192.168.1.2");
    places.sh(
        "b2",
        "ip link set lo up; ip route add default via 192.168.1.1; sysctl -qw net.ipv4.ip_forward=0",
    );
    ["net", "a2"].into_iter().for_each(|host| up(&mut places, host));
    let mut inside = Command::new("nsenter");
    inside.args([
        "-t",
        &pid,
        "-U",
        "-n",
        "--preserve-credentials",
        SYNOD,
        "up",
        "--peer",
        "203.0.113.1:4001",
    ]);
    places.start_by("b2", inside);
    site(&places, "b2", &site(&places, "a2", "", "--preset swi"), "");
    assert_connects(&places);

    let (program, device) = (places.socket("b2", 6000, None), places.socket("a10", 6000, None));
    let to = (places.alias("b2", 10), 6000);
    for _ in 0..2 {
        program.send_to(b"question", to).unwrap();
        device.send_to(b"answer", receive(&device).1).unwrap();
        assert_eq!(receive(&program), (b"answer".to_vec(), to.into()));
    }
    places.synod("b2", "tunnel add own --group 239.0.0.3 --port 20006 --capture redirect");
}
