//! The command line behind a forward proxy.

use super::Door;
use std::io::{BufRead, BufReader, Write, copy};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::thread::spawn;

/// Starts a proxy that opens tunnels to a node for the user `me`. Returns its address, and the heads that it gets.
fn proxy(node: String) -> (String, Receiver<String>) {
    let (listener, (sender, heads)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let at = listener.local_addr().unwrap().to_string();
    spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut reader = BufReader::new(client.try_clone().unwrap());
            let lines = (&mut reader).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            let is_known = head.contains("Basic bWU6cHc=");
            drop(sender.send(head));
            write!(client, "HTTP/1.1 {} X\r\n\r\n", if is_known { 200 } else { 407 }).unwrap();
            if is_known {
                let mut to_node = TcpStream::connect(&node).unwrap();
                let mut from_node = to_node.try_clone().unwrap();
                spawn(move || copy(&mut reader, &mut to_node));
                spawn(move || copy(&mut from_node, &mut client));
            }
        }
    });
    (at, heads)
}

#[test]
fn a_node_is_asked_through_the_proxy_of_the_environment_or_else_directly() {
    let door = Door::open();
    let ((proxy, heads), token) = (proxy(door.at.clone()), door.token(&["--role", "write"]));
    // This address leads to this host, and is not one of loopback.
    let other = door.at.replace("127.0.0.1", "0.0.0.0");
    for (at, user, exempt, is_asked) in [
        (&other, "me:pw@", "b.test", true),
        (&other, "", "b.test", true),
        (&other, "me:pw@", "*", false),
        (&door.at, "me:pw@", "b.test", false),
    ] {
        let mut ask = door.world.command([
            "--node",
            &format!("http://{at}"),
            "query",
            "account(ada, B), B = 5",
        ]);
        ask.env("http_proxy", format!("{user}{proxy}")).env("no_proxy", exempt);
        let ran = ask.env("SYNOD_TOKEN", &token).output().unwrap();
        assert!(ran.status.success(), "{ran:?}");
        let heads = Vec::from_iter(heads.try_iter());
        assert_eq!(!heads.is_empty(), is_asked, "{at} {user} {exempt}");
        assert!(heads.iter().all(|it| it.starts_with(&format!("CONNECT {at} "))), "{heads:?}");
    }
}
