//! Pages in a browser, by the tests in JavaScript of tests/console, tests/browser, tests/libp2p, tests/gateway and tests/service.

use crate::support::{in_namespace, installed, skip};
use crate::world::SYNOD;
use std::path::Path;
use std::process::{Command, Stdio};

#[test]
fn people_see_and_do_in_a_browser_what_the_console_is_for() {
    let test = "console::people_see_and_do_in_a_browser_what_the_console_is_for";
    run(test, "tests/console/main.js", &["playwright-core"]);
}

#[test]
fn a_page_runs_an_agent_that_handles_each_event_once() {
    let test = "console::a_page_runs_an_agent_that_handles_each_event_once";
    run(test, "tests/browser/main.js", &["playwright-core", "swipl-wasm/package.json"]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn stock_libp2p_peers_gossip_with_agents_and_find_each_other() {
    let test = "console::stock_libp2p_peers_gossip_with_agents_and_find_each_other";
    let packages = ["playwright-core", "swipl-wasm/package.json", "esbuild", "ws", "yaml"];
    run(test, "tests/libp2p/main.js", &packages);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn pages_speak_libp2p_through_the_gateway() {
    let test = "console::pages_speak_libp2p_through_the_gateway";
    run(test, "tests/gateway/main.js", &["playwright-core", "esbuild", "ws"]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn an_application_on_a_cluster_is_one_service() {
    let test = "console::an_application_on_a_cluster_is_one_service";
    let programs = ["nginx", "openssl", "python3", "swipl"];
    if let Some(program) = programs.into_iter().find(|program| !installed(program)) {
        return skip(test, &format!("{program} is not installed"));
    }
    let packages = ["playwright-core", "openapi-fetch", "openapi-typescript/package.json", "ws"];
    run(test, "tests/service/main.js", &packages);
}

/// WebRTC needs an interface besides `lo`, and a default route. It gets no address of IPv6, which would become valid a
/// second later: Chromium aborts its requests when an address changes.
const NETWORK: &str = "ip link add lan type veth peer name end; ip address add 10.9.0.1/24 dev lan
    ip link set lan addrgenmode none; ip link set end addrgenmode none
    ip link set end up; ip link set lan up; ip route add default dev lan";

/// Whether Node, Chromium and these packages are installed. Skips the test if not.
pub(crate) fn has_browser(test: &str, packages: &[&str]) -> bool {
    let lacks = |package: &&&str| {
        let mut find = Command::new("node");
        find.args(["-e", &format!("require('{package}')")]).stderr(Stdio::null());
        !find.status().unwrap().success()
    };
    if !installed("node") {
        skip(test, "node is not installed");
    } else if !["chromium-headless-shell", "chromium"].into_iter().any(installed) {
        skip(test, "neither chromium-headless-shell nor chromium is installed");
    } else if let Some(package) = packages.iter().find(lacks) {
        let name = package.split('/').next().unwrap_or_default();
        skip(test, &format!("NODE_PATH leads to no {name}, which tests/run installs"));
    } else {
        return true;
    }
    false
}

/// Runs tests that are written in JavaScript and need these packages.
fn run(test: &str, main: &str, packages: &[&str]) {
    if !has_browser(test, packages) {
        return;
    }
    in_namespace(test, NETWORK, || {
        let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join(main);
        let mut node = Command::new("node");
        node.args(["--test", "--test-reporter=spec"]).arg(tests).env("SYNOD", SYNOD);
        let output = node.output().unwrap();
        let report = [output.stdout, output.stderr].concat();
        let report = String::from_utf8_lossy(&report);
        // Logs of CI are cut short, and those that have passed would fill them.
        let failures: Vec<_> = report.lines().filter(|line| !line.starts_with('✔')).collect();
        assert!(output.status.success(), "{}", failures.join("\n"));
    });
}
