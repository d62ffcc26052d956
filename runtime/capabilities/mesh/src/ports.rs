//! Which port of UDP a network gets.

use super::types::Ports;
use std::io;
use std::ops::RangeInclusive;
use synod_api::{Code, ErrorBody, error};

/// Reads the ports of which a user wants one.
pub(crate) fn read_ports(ports: &Ports) -> Result<RangeInclusive<u16>, ErrorBody> {
    let text = match ports {
        Ports::One(port) => port.to_string(),
        Ports::Range(text) => text.clone(),
    };
    let (first, last) = text.split_once('-').unwrap_or((&text, &text));
    match (first.parse(), last.parse()) {
        (Ok(first @ 1..), Ok(last)) if first <= last => Ok(first..=last),
        _ => {
            let how = "write a number from 1 to 65535, as in 51820, or a range, as in 51820-51829";
            Err(error(Code::Address, format!("{text:?} is not a valid port: {how}")))
        }
    }
}

/// Chooses a port. One that the node's networks have (`own`) comes first, so that a router in front of the host has to let
/// only one through. `free` returns a port if nobody uses it, and for 0 any such port.
pub(crate) fn choose_port(
    wanted: Option<RangeInclusive<u16>>,
    own: &[u16],
    free: impl Fn(u16) -> io::Result<u16>,
) -> Result<u16, ErrorBody> {
    let is_wanted = |port: &&u16| wanted.as_ref().is_none_or(|range| range.contains(port));
    if let Some(port) = own.iter().find(is_wanted) {
        return Ok(*port);
    }
    let Some(range) = wanted else { return free(0).map_err(|e| error(Code::Net, e.to_string())) };
    let (first, last) = range.clone().into_inner();
    let mut why = String::new();
    for port in range {
        why = match free(port) {
            Ok(port) => return Ok(port),
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => {
                "a node may not use ports below 1024".to_owned()
            }
            Err(e) => e.to_string(),
        };
    }
    let what = match first == last {
        true => format!("cannot bind UDP port {first}"),
        false => format!("cannot bind any UDP port of {first}-{last}"),
    };
    Err(error(Code::Net, format!("{what}: {why}: give another one as --port")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_or_a_range_is_read() {
        let read = |text: &str| read_ports(&Ports::Range(text.to_owned()));
        assert_eq!((read("7").unwrap(), read("7-9").unwrap()), (7..=7, 7..=9));
        assert_eq!(read_ports(&Ports::One(7)).unwrap(), 7..=7);
        for wrong in ["", "0", "0-5", "9-7", "65536", "7-", "-7", "7-8-9", "x"] {
            assert!(read(wrong).unwrap_err().message.contains("as in 51820"), "{wrong}");
        }
    }

    #[test]
    fn a_port_of_the_node_comes_first_and_then_the_lowest_free_one() {
        let free = |port| match port {
            0 => Ok(40_000),
            1..1024 => Err(io::ErrorKind::PermissionDenied.into()),
            5000 | 5001 => Err(io::ErrorKind::AddrInUse.into()),
            _ => Ok(port),
        };
        let choose = |wanted, own: &[u16]| choose_port(wanted, own, free).map_err(|e| e.message);
        assert_eq!((choose(None, &[]), choose(None, &[5001])), (Ok(40_000), Ok(5001)));
        assert_eq!(choose(Some(5000..=5009), &[6000]), Ok(5002));
        assert_eq!(choose(Some(5000..=5009), &[6000, 5001]), Ok(5001));
        assert!(
            choose(Some(5000..=5001), &[])
                .unwrap_err()
                .contains("cannot bind any UDP port of 5000-5001")
        );
        assert!(choose(Some(443..=443), &[]).unwrap_err().contains("below 1024"));
    }
}
