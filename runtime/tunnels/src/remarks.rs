//! What users are told of a tunnel that is open, and may not do what they expect. No I/O.

use std::collections::BTreeSet;
use synod_udp_shim::tunnel::Groups;

/// The largest range of ports that applications are assumed to bind. A larger one also has those that kernels assign.
const MAX_RANGE: usize = 256;

/// Names the tunnel's ports that stand-ins have bound. They do not avoid these, since applications answer a source at
/// its well-known port, or check that it has it.
pub(super) fn held_ports(groups: &Groups, bound: impl Iterator<Item = u16>) -> Option<String> {
    let is_carried =
        |port: &u16| groups.ports().iter().any(|it| it.count() <= MAX_RANGE && it.has(*port));
    let held: BTreeSet<u16> = bound.filter(is_carried).collect();
    let held: Vec<String> = held.iter().map(u16::to_string).collect();
    (!held.is_empty()).then(|| {
        format!(
            "stand-ins have port {}, as their sources do: a program that starts now needs SO_REUSEADDR to bind \
             that on all addresses; start one that lacks it before the tunnel",
            held.join(", ")
        )
    })
}

/// Says that a peer's tunnel is for other nodes only.
pub(super) fn excluded_by(node: &str) -> String {
    format!(
        "{node} exchanges nothing with this node, which its `tunnel add --peer` does not name: to change that, remove \
         the tunnel there, and add it with the id that `synod peer id` shows here"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(group: &str, ports: &str) -> Groups {
        let ports = ports.split(',').map(|ports| ports.parse().unwrap()).collect();
        Groups::new(vec![group.parse().unwrap()], ports).unwrap()
    }

    #[test]
    fn only_ports_that_applications_bind_are_named() {
        let held =
            |ports| held_ports(&groups("239.1.1.1", ports), [7000, 40_000, 7000].into_iter());
        assert!(held("7000-7001").unwrap().starts_with("stand-ins have port 7000, as"));
        assert_eq!((held("7001"), held("any")), (None, None));
    }
}
