//! Test of TCP through a tunnel, to the addresses of stand-ins.

use crate::hosts::{Hosts, TO, hosts, receive};
use crate::world::TIMEOUT;
use serde_json::json;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};

const PORT: u16 = 8200;

fn listening(hosts: &Hosts, n: usize, at: &str) -> TcpListener {
    hosts.sites.on(n, || TcpListener::bind(at).unwrap())
}

fn connected(hosts: &Hosts, n: usize, to: SocketAddr) -> TcpStream {
    let stream = hosts.sites.on(n, || TcpStream::connect(to).unwrap());
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream
}

#[test]
fn a_connection_that_is_cut_short_is_reset() {
    let test = "tunnel_tcp::a_connection_that_is_cut_short_is_reset";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"tcp": ["8200"]}));
    let ip: Ipv4Addr = hosts.tunnel(0)["address"].as_str().unwrap().parse().unwrap();
    let server = listening(&hosts, 0, &format!("0.0.0.0:{PORT}"));
    let pair = || {
        let client = connected(&hosts, 1, (ip, PORT).into());
        let served = server.accept().unwrap().0;
        served.set_read_timeout(Some(TIMEOUT)).unwrap();
        [client, served]
    };
    let end = |mut stream: TcpStream| stream.read(&mut [0; 9]).map_err(|e| e.kind());

    for is_server in [false, true] {
        let mut ends = pair();
        ends.rotate_left(usize::from(is_server));
        let [failing, mut other] = ends;
        // A socket that is closed with unread bytes resets its connection.
        other.write_all(b"x").unwrap();
        failing.peek(&mut [0]).unwrap();
        drop(failing);
        assert_eq!(end(other), Err(ErrorKind::ConnectionReset));
    }

    let [mut client, mut served] = pair();
    served.write_all(b"a part").unwrap();
    client.read_exact(&mut [0; 6]).unwrap();
    hosts.remove(0);
    assert_eq!([client, served].map(end), [Err(ErrorKind::ConnectionReset); 2]);
}

#[test]
fn a_source_is_reached_by_tcp_where_it_stands_in() {
    let test = "tunnel_tcp::a_source_is_reached_by_tcp_where_it_stands_in";
    let Some(hosts) = hosts(test, 2) else { return };
    for capture in ["mirror", "redirect"] {
        hosts.add_everywhere(&json!({"capture": capture, "tcp": ["8200", "8300-8301"]}));
        // The source's address also exists on the other host, so it gets a stand-in.
        let (source, member) = (hosts.socket(0, "172.21.0.2:0"), hosts.member(1));
        source.send_to(b"here I am", TO).unwrap();
        let ip = receive(&member).1.ip();
        assert!(ip.is_loopback());

        // Both hosts have a server on this port.
        let servers = [0, 1].map(|n| listening(&hosts, n, &format!("0.0.0.0:{PORT}")));
        let mut client = connected(&hosts, 1, (ip, PORT).into());
        let (mut served, from) = servers[0].accept().unwrap();
        assert_eq!(
            from.ip(),
            hosts.tunnel(1)["address"].as_str().unwrap().parse::<Ipv4Addr>().unwrap()
        );
        let large: Vec<u8> = (0..3_000_000_u32).map(|n| (n % 251) as u8).collect();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                client.write_all(&large).unwrap();
                client.shutdown(Shutdown::Write).unwrap();
            });
            let mut got = Vec::new();
            served.read_to_end(&mut got).unwrap();
            assert!(got == large);
        });
        // One side has closed its direction, and the other one continues.
        served.write_all(b"thanks").unwrap();
        drop(served);
        let mut got = Vec::new();
        client.read_to_end(&mut got).unwrap();
        assert_eq!(got, b"thanks");
        drop(servers);

        // A server that listens only on the source's own address.
        let server = listening(&hosts, 0, "172.21.0.2:8301");
        connected(&hosts, 1, (ip, 8301).into()).write_all(b"x").unwrap();
        server.accept().unwrap();

        // A port without a server, and a port that the tunnel does not carry.
        let ended = connected(&hosts, 1, (ip, 8300).into()).read(&mut [0; 9]).unwrap_err();
        assert_eq!(ended.kind(), ErrorKind::ConnectionReset);
        let refused = hosts.sites.on(1, || TcpStream::connect((ip, 22)).unwrap_err());
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        [0, 1].iter().for_each(|n| drop(hosts.remove(*n)));
    }
    // A host whose tunnel does not have the port refuses it, whatever a peer requests.
    hosts.add(0, json!({"tcp": ["9999"]}));
    hosts.add(1, json!({"tcp": ["any"]}));
    [0, 1].iter().for_each(|n| hosts.wait_open(*n));
    let _server = listening(&hosts, 0, &format!("0.0.0.0:{PORT}"));
    let ip: Ipv4Addr = hosts.tunnel(0)["address"].as_str().unwrap().parse().unwrap();
    let ended = connected(&hosts, 1, (ip, PORT).into()).read(&mut [0; 9]).unwrap_err();
    assert_eq!(ended.kind(), ErrorKind::ConnectionReset);
    let why = hosts.node(0).ask(
        "POST",
        "/v1/tunnels",
        &json!({
            "name": "j", "groups": ["239.0.0.9"], "ports": ["1"], "capture": "join", "tcp": ["1"]
        }),
    );
    let (status, why) = why.unwrap();
    assert!(status == 400 && why.to_string().contains("leave `--tcp` out"), "{status} {why}");
}
