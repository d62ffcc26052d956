use super::*;
use crate::tunnel::groups_of;

#[test]
fn both_tables_are_put_in_at_once() {
    let groups = ["239.0.0.2", "230.5.5.0/24", "ff02::fb"].map(|text| groups_of(text).unwrap());
    let ports = vec!["1044".parse().unwrap(), "20005-20006".parse().unwrap()];
    let to = Groups::new(groups.concat(), ports).unwrap();
    let all = ["eth0", "wlan0"].map(str::to_owned).to_vec();
    let interfaces = ScriptInterfaces {
        all,
        segment: Some("eth0".to_owned()),
        on_lo: vec![[239, 0, 0, 2].into()],
    };
    let (own, idle) = (Ipv4Addr::new(127, 70, 1, 2), Duration::from_secs(3600));
    let ports = vec![(Family::V4, (4001, 4003)), (Family::V6, (4002, 4004))];
    assert_eq!(
        Mirror { own, to, ports, idle }.script("synod_1", &interfaces),
        "table ip synod_1\n\
         delete table ip synod_1\n\
         table ip synod_1 {\n\
         set sources { type ipv4_addr . inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
         set speakers { type inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
         set segment { type ifname; elements = { \"eth0\" }; }\n\
         set at_segment { type ipv4_addr . inet_service . inet_service; flags dynamic,timeout; timeout 3600s; size \
         65535; }\n\
         set on_lo { type ipv4_addr; elements = { 239.0.0.2 }; }\n\
         set heard { type ipv4_addr . inet_service . ipv4_addr . inet_service; flags dynamic,timeout; timeout 4s; \
         size 65535; }\n\
         set stand_ins { type ifname; }\n\
         chain unmarked { type filter hook output priority -300; policy accept;\n\
         meta mark 5462350 meta priority 0:fa1 udp length 3 oifname @segment drop\n\
         meta mark 5462350 meta priority 0:fa1 udp length 4 oifname @stand_ins ip daddr != @on_lo drop\n\
         meta mark 5462348-5462350 ip saddr 255.64.0.0/10 ip saddr set ip saddr and 127.255.255.255\n\
         meta mark 5462348 udp sport 4003 udp sport set udp dport udp dport set ip dscp map { 0 : 1044, 1 : 20005, \
         2 : 20006 } ip dscp set 0 meta mark set 5462349 notrack accept\n\
         meta mark 5462350 notrack accept\n\
         ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { \
         1044, 20005-20006 } notrack\n\
         ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 ip daddr != 224.0.0.0/4 meta l4proto udp notrack\n\
         }\n\
         chain answers {\n\
         ip daddr . udp dport @sources update @sources { ip daddr . udp dport } meta mark set meta mark and 0xffff \
         or 0x535a0000 dup to 127.0.0.1 device \"lo\" meta mark set meta mark and 0xffff or 0x53590000 accept\n\
         }\n\
         chain answered { type filter hook output priority 9999; policy accept;\n\
         meta mark 5462350 meta priority 0:fa1 udp checksum 0 delete @sources { ip saddr . udp sport }\n\
         meta mark 5462350 meta priority 0:fa1 udp checksum 1 udp checksum set 0 add @sources { ip saddr . udp \
         sport }\n\
         ip daddr 127.64.0.0/10 oifname != \"lo\" meta l4proto udp meta mark and 0xffff0000 != 0x53590000 dup to \
         127.0.0.1 device \"lo\" meta mark set meta mark and 0xffff or 0x53590000\n\
         meta mark 5462348-5462350 accept\n\
         meta mark and 0xffff0000 == 0x535a0000 accept\n\
         meta mark and 0xffff0000 == 0x53590000 accept\n\
         oifgroup 5462350 accept\n\
         oifname \"syn-*\" accept\n\
         udp sport { 1044, 20005-20006 } jump answers\n\
         udp sport @speakers jump answers\n\
         }\n\
         chain mirrored { type filter hook output priority 10000; policy accept;\n\
         meta mark 5462348-5462350 accept\n\
         meta mark and 0xffff0000 == 0x535a0000 accept\n\
         oifgroup 5462350 accept\n\
         oifname \"syn-*\" accept\n\
         ip saddr 127.64.0.0/10 ip saddr != 127.70.1.2 accept\n\
         ip ttl 0 accept\n\
         oifname \"lo\" ip daddr != @on_lo accept\n\
         ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } oifname @segment udp dport \
         { 1900, 3702, 5353, 5355 } update @at_segment { ip daddr . udp dport . udp sport }\n\
         ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } oifname != @segment ip \
         daddr . udp dport . udp sport @at_segment accept\n\
         ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } add @speakers { udp sport } \
         dup to 127.0.0.1 device \"lo\"\n\
         }\n\
         chain marked { type filter hook output priority -449; policy accept;\n\
         meta skuid >= 0 accept\n\
         oifname \"lo\" ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } meta mark \
         set meta mark and 0xffff or 0x535a0000\n\
         }\n\
         chain once { type filter hook input priority 10000; policy accept;\n\
         meta mark 5462348-5462350 udp length 3-4 drop\n\
         meta mark 5462348-5462350 udp length >= 8 ip saddr . udp sport . ip daddr . udp dport @heard drop\n\
         meta mark 5462348-5462350 accept\n\
         ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, 20005-20006 } iifname != \"lo\" update \
         @heard { ip saddr . udp sport . ip daddr . udp dport }\n\
         }\n\
         chain copied { type filter hook prerouting priority -449; policy accept;\n\
         iif \"lo\" meta mark and 0xffff0000 == 0x535a0000 meta priority set 535a:1\n\
         }\n\
         chain captured { type filter hook prerouting priority 10000; policy accept;\n\
         iif \"lo\" meta priority 535a:1 ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, \
         20005-20006 } tproxy to 127.0.0.1:4001 accept\n\
         iif \"lo\" meta priority 535a:1 ip daddr . udp dport @sources tproxy to 127.0.0.1:4001 accept\n\
         iif \"lo\" meta priority 535a:1 ip daddr { 230.5.5.0-230.5.5.255, 239.0.0.2 } udp dport { 1044, \
         20005-20006 } drop\n\
         }\n\
         chain gone { type filter hook prerouting priority -450; policy accept;\n\
         iif \"lo\" meta mark and 0xffff0000 == 0x535b0000 drop\n\
         }\n\
         }\n\
         table ip6 synod_1\n\
         delete table ip6 synod_1\n\
         table ip6 synod_1 {\n\
         set sources { type ipv6_addr . inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
         set speakers { type inet_service; flags dynamic,timeout; timeout 3600s; size 65535; }\n\
         set segment { type ifname; elements = { \"eth0\" }; }\n\
         set at_segment { type ipv6_addr . inet_service . inet_service; flags dynamic,timeout; timeout 3600s; size \
         65535; }\n\
         set on_lo { type ipv6_addr; }\n\
         set heard { type ipv6_addr . inet_service . ipv6_addr . inet_service; flags dynamic,timeout; timeout 4s; \
         size 65535; }\n\
         chain unmarked { type filter hook output priority -300; policy accept;\n\
         meta mark 5462350 meta priority 0:fa2 udp length 3 oifname @segment drop\n\
         meta mark 5462348 udp sport 4004 udp sport set udp dport udp dport set ip6 dscp map { 0 : 1044, 1 : \
         20005, 2 : 20006 } ip6 dscp set 0 meta mark set 5462349 notrack accept\n\
         meta mark 5462350 notrack accept\n\
         }\n\
         chain answers {\n\
         ip6 daddr . udp dport @sources update @sources { ip6 daddr . udp dport } meta mark set meta mark and \
         0xffff or 0x535a0000 dup to ::1 device \"lo\" ip6 daddr set ff11::5359 meta mark set meta mark and 0xffff \
         accept\n\
         }\n\
         chain answered { type filter hook output priority 9999; policy accept;\n\
         meta mark 5462348-5462350 meta priority 0:fa2 udp length 1 delete @sources { ip6 saddr . udp sport }\n\
         meta mark 5462348-5462350 meta priority 0:fa2 udp length != 1 add @sources { ip6 saddr . udp sport }\n\
         meta mark 5462348-5462350 accept\n\
         meta mark and 0xffff0000 == 0x535a0000 accept\n\
         meta mark and 0xffff0000 == 0x53590000 accept\n\
         oifgroup 5462350 accept\n\
         oifname \"syn-*\" accept\n\
         udp sport { 1044, 20005-20006 } jump answers\n\
         udp sport @speakers jump answers\n\
         }\n\
         chain mirrored { type filter hook output priority 10000; policy accept;\n\
         meta mark 5462348-5462350 accept\n\
         meta mark and 0xffff0000 == 0x535a0000 accept\n\
         oifgroup 5462350 accept\n\
         oifname \"syn-*\" accept\n\
         ip6 hoplimit 0 accept\n\
         oifname \"lo\" ip6 daddr != @on_lo accept\n\
         ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } oifname @segment udp dport { 1900, 3702, 5353, \
         5355 } update @at_segment { ip6 daddr . udp dport . udp sport }\n\
         ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } oifname != @segment ip6 daddr . udp dport . udp \
         sport @at_segment accept\n\
         ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } add @speakers { udp sport } dup to ::1 device \
         \"lo\"\n\
         }\n\
         chain marked { type filter hook output priority -449; policy accept;\n\
         meta skuid >= 0 accept\n\
         oifname \"lo\" ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } meta mark set meta mark and 0xffff \
         or 0x535a0000\n\
         }\n\
         chain once { type filter hook input priority 10000; policy accept;\n\
         meta mark 5462348-5462350 udp length 3-4 drop\n\
         meta mark 5462348-5462350 udp length >= 8 ip6 saddr . udp sport . ip6 daddr . udp dport @heard drop\n\
         meta mark 5462348-5462350 accept\n\
         ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } iifname != \"lo\" update @heard { ip6 saddr . udp \
         sport . ip6 daddr . udp dport }\n\
         }\n\
         chain copied { type filter hook prerouting priority -449; policy accept;\n\
         iif \"lo\" meta mark and 0xffff0000 == 0x535a0000 meta priority set 535a:1\n\
         }\n\
         chain captured { type filter hook prerouting priority 10000; policy accept;\n\
         iif \"lo\" meta priority 535a:1 ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } tproxy to \
         [::1]:4002 accept\n\
         iif \"lo\" meta priority 535a:1 ip6 daddr . udp dport @sources tproxy to [::1]:4002 accept\n\
         iif \"lo\" meta priority 535a:1 ip6 daddr { ff02::fb } udp dport { 1044, 20005-20006 } drop\n\
         }\n\
         chain gone { type filter hook prerouting priority -450; policy accept;\n\
         iif \"lo\" meta mark and 0xffff0000 == 0x535b0000 drop\n\
         }\n\
         }\n\
         table netdev synod_1\n\
         delete table netdev synod_1\n\
         table netdev synod_1 {\n\
         chain kept_0 { type filter hook egress devices = { \"eth0\", \"wlan0\" } priority 0; policy accept;\n\
         meta mark 5462350 meta protocol ip6 meta mark set meta mark and 0xffff or 0x535b0000 fwd to \"lo\"\n\
         meta mark 5462348-5462350 drop\n\
         meta mark and 0xffff0000 == 0x53590000 meta mark set meta mark and 0xffff or 0x535b0000 fwd to \"lo\"\n\
         }\n\
         }\n"
    );
}

#[test]
fn a_host_may_have_any_number_of_cards() {
    let interfaces: Vec<String> = (0..300).map(|n| format!("veth{n}")).collect();
    let script = egress_table("synod_1", &interfaces);
    let counted = script.matches("hook egress").count();
    assert_eq!((counted, script.matches("\"veth").count()), (3, 300));
}

#[test]
fn names_that_would_be_read_as_more_are_found() {
    assert!(["eth0", "enp3s0f1", "br-7f.10", "veth@if5"].into_iter().all(is_valid_name));
    assert!(!["", "a\"b", "a\nb", "a b", "a;b", "a{"].into_iter().any(is_valid_name));
}
