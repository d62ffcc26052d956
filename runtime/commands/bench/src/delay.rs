//! Distance between hosts: their nodes' connections lead through threads that hold the bytes back. Not every kernel has netem.

use super::hosts::Hosts;
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};
use synod_cli::Failure;

/// Where the node of a host is to listen. It dials from its own port, so no other host's may be the same.
pub fn address(n: usize) -> String {
    format!("/ip4/{}/tcp/{}", Hosts::address(n), port(n))
}

fn port(n: usize) -> u16 {
    4001 + n as u16
}

/// Delays the connections from one host to the node of another, until this process ends.
pub fn between(hosts: &Hosts, from: usize, to: usize, one_way: Duration) -> Result<(), Failure> {
    let address = (Hosts::address(to), port(to));
    hosts.change(from, &format!("route add local {} dev lo", address.0))?;
    let listener = hosts.on(from, || TcpListener::bind(address))?;
    let far_host = hosts.on(to, || File::open("/proc/thread-self/ns/net"))?;
    thread::spawn(move || -> io::Result<()> {
        rustix::thread::move_into_link_name_space(far_host.as_fd(), None)?;
        loop {
            if let ((near, _), Ok(far)) = (listener.accept()?, TcpStream::connect(address)) {
                copy(near.try_clone()?, far.try_clone()?, one_way);
                copy(far, near, one_way);
            }
        }
    });
    Ok(())
}

fn copy(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let (sender, on_the_way) = mpsc::channel();
    thread::spawn(move || {
        let mut buffer = vec![0; 256 << 10];
        while let Ok(len @ 1..) = from.read(&mut buffer) {
            drop(sender.send((Instant::now() + delay, buffer[..len].to_vec())));
        }
    });
    thread::spawn(move || {
        to.set_nodelay(true)?;
        for (due, bytes) in on_the_way {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)?;
        }
        to.shutdown(Shutdown::Both)
    });
}
