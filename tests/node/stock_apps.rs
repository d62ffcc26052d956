//! Tests of programs from Debian, configured as in their manuals, on hosts that are connected only by a tunnel.

use crate::hosts::{Hosts, hosts};
use crate::support::{has_programs, skip};
use crate::world::Process;
use serde_json::json;
use std::path::Path;

/// Returns hosts with a tunnel for these groups and ports.
fn hosts_for(test: &str, programs: &[&str], groups: &[String], ports: &str) -> Option<Hosts> {
    has_programs(test, programs).then_some(())?;
    let hosts = hosts(test, 2)?;
    hosts.add_everywhere(&json!({"groups": groups, "ports": [ports]}));
    Some(hosts)
}

/// Starts a script on a host in its own folder. `N` is the host's number. All its processes end with it.
fn script(hosts: &Hosts, n: usize, text: &str) -> Process {
    hosts.sites.hosts[n].script(hosts.places[n].world.path(), ("N", &n.to_string()), text)
}

fn one(group: &str) -> Vec<String> {
    vec![group.to_owned()]
}

/// Offers a service, and shows all services.
const AVAHI: &str = r#"
mount -t tmpfs run /run
mkdir /run/dbus /run/avahi-daemon
printf '[server]\nhost-name=host%s\nuse-ipv4=%s\nuse-ipv6=%s\n' $N $USES > avahi.conf
dbus-daemon --system --nofork --nopidfile &
until [ -S /run/dbus/system_bus_socket ]; do sleep 0.05; done
avahi-daemon -f $PWD/avahi.conf --no-drop-root --no-chroot --no-rlimits &
until avahi-browse -t _synod._tcp; do sleep 0.05; done
avahi-publish -s "of $N" _synod._tcp 700$N &
exec avahi-browse -rp _synod._tcp
"#;

#[test]
#[ignore = "needs Avahi; tests/long/stock runs it"]
fn avahi_finds_a_service_where_it_is() {
    let test = "stock_apps::avahi_finds_a_service_where_it_is";
    avahi(test, "224.0.0.251", "yes no", |hosts, n| hosts.sites.ip(n));
}

#[test]
#[ignore = "needs Avahi; tests/long/stock runs it"]
fn avahi_finds_a_service_by_ipv6_alone() {
    let test = "stock_apps::avahi_finds_a_service_by_ipv6_alone";
    avahi(test, "ff02::fb", "no yes", |hosts, n| hosts.sites.link_local(n));
}

fn avahi(test: &str, group: &str, uses: &str, address: impl Fn(&Hosts, usize) -> String) {
    let programs = ["avahi-daemon", "avahi-browse", "dbus-daemon"];
    let Some(hosts) = hosts_for(test, &programs, &one(group), "5353") else { return };
    let run = format!("USES='{uses}'\n{AVAHI}");
    let mut all = [0, 1].map(|n| script(&hosts, n, &run));
    for (one, other) in all.iter_mut().zip([1, 0]) {
        let ip = address(&hosts, other);
        one.until(&format!("_synod._tcp;local;host{other}.local;{ip};700{other};"));
    }
}

const MEDIA_SERVER: &str = r#"
mkdir -p media cache
printf 'port=8200\nmedia_dir=%s/media\ndb_dir=%s/cache\nlog_dir=%s/cache\n' $PWD $PWD $PWD > dlna.conf
exec minidlnad -d -f dlna.conf -P $PWD/dlna.pid
"#;

const SEARCH: &str = "while true; do gssdp-discover -i eth --timeout=2; done";

#[test]
#[ignore = "needs MiniDLNA and GUPnP; tests/long/stock runs it"]
fn a_media_server_is_found_by_a_search() {
    let test = "stock_apps::a_media_server_is_found_by_a_search";
    let programs = ["minidlnad", "gssdp-discover"];
    let Some(hosts) = hosts_for(test, &programs, &one("239.255.255.250"), "1900") else { return };
    let _server = script(&hosts, 0, MEDIA_SERVER);
    let mut search = script(&hosts, 1, SEARCH);
    search.until("Location: http://10.78.0.2:8200/rootDesc.xml");
}

const UFTP_SENDS: &str = r#"
head -c 2000000 /dev/urandom > file
until uftp -I eth -R 50000 file; do sleep 0.1; done
echo sent
"#;

#[test]
#[ignore = "needs UFTP; tests/long/stock runs it"]
fn uftp_sends_a_file_by_whichever_group_it_takes() {
    let test = "stock_apps::uftp_sends_a_file_by_whichever_group_it_takes";
    let mut groups: Vec<String> = (0..256).map(|n| format!("230.5.5.{n}")).collect();
    groups.push("230.4.4.1".to_owned());
    let Some(hosts) = hosts_for(test, &["uftp", "uftpd"], &groups, "any") else { return };
    let _receiver = script(&hosts, 1, "mkdir got; exec uftpd -d -I eth -D $PWD/got");
    script(&hosts, 0, UFTP_SENDS).until("sent");
    let file =
        |n: usize, name: &str| std::fs::read(hosts.places[n].world.path().join(name)).unwrap();
    assert!(file(0, "file") == file(1, "got/file"));
}

const JGROUPS: &str = "/usr/share/java/jgroups.jar";

const MEMBER: &str = r#"
import org.jgroups.*;
public class Member extends ReceiverAdapter {
    public void viewAccepted(View view) { System.out.println("members: " + view.size()); }
    public void receive(Message message) { System.out.println("heard " + message.getObject()); }
    public static void main(String[] name) throws Exception {
        JChannel channel = new JChannel("udp.xml");
        channel.setReceiver(new Member());
        channel.connect("all");
        while (true) { Thread.sleep(100); channel.send(new Message(null, null, name[0])); }
    }
}
"#;

#[test]
#[ignore = "needs JGroups; tests/long/stock runs it"]
fn jgroups_has_one_view_of_members_here_and_there() {
    let test = "stock_apps::jgroups_has_one_view_of_members_here_and_there";
    if !Path::new(JGROUPS).exists() {
        return skip(test, "JGroups is not installed (Debian's libjgroups-java)");
    }
    let Some(hosts) = hosts_for(test, &["javac"], &one("228.8.8.8"), "45588") else { return };
    // JGroups uses the last interface, which leads nowhere here.
    [0, 1].iter().for_each(|n| hosts.sites.change(*n, "link del same"));
    let mut all = Vec::new();
    // Two of them are on one host.
    for (count, (n, name)) in [(0, "a"), (0, "b"), (1, "c")].into_iter().enumerate() {
        let file = hosts.places[n].world.program("Member.java", MEMBER);
        let mut command = hosts.sites.inside(n, "java");
        command.args(["-Djava.net.preferIPv4Stack=true", "-cp", JGROUPS, &file, name]);
        let mut member = Process::start(command, true);
        // A member that joins while another one does would form its own group first.
        member.until(&format!("members: {}", count + 1));
        all.push(member);
    }
    for one in &mut all {
        for name in ["a", "b", "c"] {
            one.until(&format!("heard {name}"));
        }
    }
}

const MGEN_HEARS: &str = r"
printf '0.0 LISTEN UDP 5000\n0.0 JOIN 224.225.1.2\n' > hears.mgn
exec mgen input hears.mgn
";

const MGEN_SENDS: &str = r"
printf '0.0 ON 1 UDP SRC 5001 DST 224.225.1.2/5000 PERIODIC [50 1024]\n' > sends.mgn
exec mgen input sends.mgn
";

#[test]
#[ignore = "needs MGEN; tests/long/stock runs it"]
fn mgen_hears_a_flow_from_its_source() {
    let test = "stock_apps::mgen_hears_a_flow_from_its_source";
    let Some(hosts) = hosts_for(test, &["mgen"], &one("224.225.1.2"), "5000") else { return };
    let mut hears = script(&hosts, 1, MGEN_HEARS);
    let _sends = script(&hosts, 0, MGEN_SENDS);
    hears.until("src>10.78.0.2/5001");
}

const COROSYNC: &str = r"
for folder in /run /var/lib/corosync /dev/shm; do mount -t tmpfs none $folder; done
cat > corosync.conf <<END
totem {
  version: 2
  cluster_name: apps
  transport: udp
  miss_count_const: 100
  interface {
    ringnumber: 0
    mcastaddr: 239.255.1.1
    mcastport: 5405
  }
}
logging {
  to_stderr: yes
  to_syslog: no
}
quorum {
  provider: corosync_votequorum
}
nodelist {
  node {
    name: host0
    nodeid: 1
    ring0_addr: 10.78.0.2
  }
  node {
    name: host1
    nodeid: 2
    ring0_addr: 10.78.1.2
  }
}
END
exec corosync -f -c $PWD/corosync.conf 2>&1
";

#[test]
#[ignore = "needs Corosync; tests/long/stock runs it"]
fn corosync_forms_a_membership() {
    let test = "stock_apps::corosync_forms_a_membership";
    let Some(hosts) = hosts_for(test, &["corosync"], &one("239.255.1.1"), "5405") else { return };
    let mut all = [0, 1].map(|n| script(&hosts, n, COROSYNC));
    for one in &mut all {
        one.until("Members[2]: 1 2");
    }
}

const TRIBES: &str = "/usr/share/java/tomcat9-tribes.jar";

/// The manual requires that a host's name resolves to its address.
const TRIBES_MEMBER: &str = r#"
printf "127.0.0.1 localhost\n10.78.$N.2 host$N\n" > hosts
mount --bind hosts /etc/hosts
cat > Member.java <<'END'
import java.io.Serializable;
import org.apache.catalina.tribes.*;
import org.apache.catalina.tribes.group.GroupChannel;
public class Member {
    public static void main(String[] name) throws Exception {
        GroupChannel channel = new GroupChannel();
        channel.addChannelListener(new ChannelListener() {
            public boolean accept(Serializable message, org.apache.catalina.tribes.Member member) { return true; }
            public void messageReceived(Serializable message, org.apache.catalina.tribes.Member member) {
                System.out.println("heard " + message);
            }
        });
        channel.start(Channel.DEFAULT);
        while (true) {
            Thread.sleep(100);
            if (channel.getMembers().length > 0) channel.send(channel.getMembers(), name[0], 0);
        }
    }
}
END
jars=/usr/share/java/tomcat9-tribes.jar:/usr/share/java/tomcat9-juli.jar
exec unshare --uts sh -c "hostname host$N; exec java -cp $jars Member.java 'host$N'"
"#;

#[test]
#[ignore = "needs Tomcat; tests/long/stock runs it"]
fn members_of_a_tomcat_cluster_talk_to_each_other() {
    let test = "stock_apps::members_of_a_tomcat_cluster_talk_to_each_other";
    if !Path::new(TRIBES).exists() {
        return skip(test, "Tomcat's Tribes are not installed (Debian's libtomcat9-java)");
    }
    let Some(hosts) = hosts_for(test, &["javac"], &one("228.0.0.4"), "45564") else { return };
    let mut all = [0, 1].map(|n| script(&hosts, n, TRIBES_MEMBER));
    for (one, other) in all.iter_mut().zip([1, 0]) {
        one.until(&format!("heard host{other}"));
    }
}
