//! Large buffers for sockets. Only a process that is privileged on the whole machine may pass `net.core.rmem_max` and
//! `wmem_max`. Other processes, also root in a user namespace, get as much as these limits allow.

use rustix::io::Errno;
use rustix::net::sockopt;
use socket2::Socket;
use std::io;

/// The receive buffer that is requested. The kernel grants twice as much, and counts its own overhead: 2,000 datagrams
/// of 1,400 bytes take 4.6 MB.
pub const RECEIVE_BUFFER_BYTES: usize = 8 << 20;

pub(crate) fn raise_receive_buffer(socket: &Socket) -> io::Result<()> {
    match sockopt::set_socket_recv_buffer_size_force(socket, RECEIVE_BUFFER_BYTES) {
        Err(Errno::PERM) => socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES),
        forced => Ok(forced?),
    }
}

pub(crate) fn raise_send_buffer(socket: &Socket) -> io::Result<()> {
    match sockopt::set_socket_send_buffer_size_force(socket, RECEIVE_BUFFER_BYTES) {
        Err(Errno::PERM) => socket.set_send_buffer_size(RECEIVE_BUFFER_BYTES),
        forced => Ok(forced?),
    }
}
