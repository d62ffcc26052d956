//! The values of `--listen` and `--peer`, as the texts of multiaddresses.

use std::convert::Infallible;
use synod_bridge::{AddressError, Multiaddr, parse_address, parse_listen_address};

pub(super) fn listener(text: &str) -> Result<String, Infallible> {
    Ok(spelled_out(text.trim(), parse_listen_address))
}

pub(super) fn peer(text: &str) -> Result<String, Infallible> {
    Ok(spelled_out(text.trim(), parse_address))
}

/// A multiaddress stays as it is written, since the data folder remembers ports by that text. What is no address stays,
/// too, for the network to judge.
fn spelled_out(text: &str, parse: fn(&str) -> Result<Multiaddr, AddressError>) -> String {
    match parse(text) {
        Ok(address) if !text.starts_with('/') => address.to_string(),
        _ => text.to_owned(),
    }
}
