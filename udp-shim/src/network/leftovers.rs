//! Configuration that killed nodes have left in the kernel. A state file in the node's data folder lists it, or no file
//! does if the node has another folder now.

use super::claim::Claimed;
use super::forwarding::{guarded_by, undo};
use super::kernel_config::{forget_flows, remove};
use super::namespace::Location;
use super::open::find_tool;
use super::programs::{execute, run};
use super::rules::Tool;
use super::state::is_synod_table;
use super::{NetworkError, NetworkState, kernel, netlink};
use std::fmt;
use std::io;
use std::net::Ipv4Addr;
use std::path::Path;

/// Removes what a state file lists, and then the file. Returns false if there is no file.
pub fn restore(path: &Path) -> Result<bool, NetworkError> {
    let error = |why: String| NetworkError::State { path: path.to_owned(), why };
    let text = match std::fs::read_to_string(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(false),
        text => text.map_err(|e| error(e.to_string()))?,
    };
    // An incomplete file is ignored: what it should list was never installed.
    if let Some(state) = NetworkState::parse(&text) {
        let namespace = state.namespace.as_ref();
        let location = namespace.map_or(Ok(Location::Here), |one| one.locate());
        match location.map_err(|e| error(e.to_string()))? {
            Location::Here => remove(&state, path)?,
            Location::Gone => {}
            Location::Elsewhere(file) => {
                let file = file.map(|file| file.display().to_string());
                return Err(error(format!(
                    "it lists changes in another network namespace, which can only be undone from \
                     there: nsenter --net={} synod doctor --fix-network --data DIR",
                    file.as_deref().unwrap_or("FILE")
                )));
            }
        }
    }
    match std::fs::remove_file(path) {
        // The process that installed it may have removed it meanwhile.
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(error(e.to_string())),
        _ => Ok(true),
    }
}

/// Synod's tables or chains, and its routes, that no process uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    tables: Vec<String>,
    routes: Vec<(Ipv4Addr, Ipv4Addr)>,
}

impl Leftovers {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.tables.is_empty() && self.routes.is_empty()
    }
}

impl fmt::Display for Leftovers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables = self.tables.iter().cloned();
        let routes = self.routes.iter().map(|(group, _)| format!("the route to {group}"));
        f.write_str(&tables.chain(routes).collect::<Vec<_>>().join(", "))
    }
}

/// Finds the leftovers in this network namespace, whether a file lists them or not. This needs the privileges for
/// redirecting.
pub fn left_over() -> Result<Leftovers, NetworkError> {
    find(find_tool().map_err(NetworkError::Cannot)?)
}

fn find(tool: Tool) -> Result<Leftovers, NetworkError> {
    // The claims are read last, since a process claims something before it installs it.
    let listed = tool.list().iter().map(run).collect::<Result<String, _>>()?;
    let routes = netlink::own_routes().map_err(kernel("listing the routes"))?;
    let claimed = Claimed::now().map_err(kernel("listing the claims"))?;
    let is_unused = |table: &&str| {
        (is_synod_table(table) || guarded_by(table).is_some()) && !claimed.has_table(table)
    };
    let mut tables: Vec<String> =
        tool.tables(&listed).filter(is_unused).map(str::to_owned).collect();
    tables.sort();
    tables.dedup();
    let routes =
        routes.into_iter().filter(|(group, _)| !claimed.has_group((*group).into())).collect();
    Ok(Leftovers { tables, routes })
}

/// Removes the leftovers, and returns them.
pub fn remove_leftovers() -> Result<Leftovers, NetworkError> {
    let tool = find_tool().map_err(NetworkError::Cannot)?;
    let leftovers = find(tool)?;
    for table in &leftovers.tables {
        match guarded_by(table) {
            Some(interface) => undo(interface).map_err(kernel("turning forwarding off"))?,
            None => tool.remove(table).iter().try_for_each(execute)?,
        }
    }
    for (group, from) in &leftovers.routes {
        let removed = netlink::remove_route(*group, *from);
        removed.map_err(kernel(format!("removing the route to {group}")))?;
    }
    if !leftovers.is_empty() {
        forget_flows(&leftovers.routes.iter().map(|(group, _)| *group).collect::<Vec<_>>())?;
    }
    Ok(leftovers)
}
