//! The rules of the architecture: dependencies between packages, what the core may use, the length of files, and text
//! that must not be in the repository. Each test reports all violations at once.
//!
//! The rules read text, not types. The core's clippy.toml covers the rest. Forbidden text is split in two here, so that
//! this file follows the rules, too.

mod modules;
mod prolog;
mod source;

use crate::{root, support};
use source::{dependencies, hash_names, iterates_over, rust, std_modules, text_files, words};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;

/// The packages, their folders, and the packages of this workspace that each may depend on. Tests may also use the
/// simulator.
const PACKAGES: &[(&str, &str, &str)] = &[
    (
        "synod",
        "",
        "api backup bench bridge capability cli context control core erasure files gateway \
         groups history http introducer mesh net node offline pengines programs prolog space store \
         supervisor term tunnels udp-shim verbs web",
    ),
    ("synod-agenda", "runtime/agents/agenda", "agent-core api core programs prolog space term"),
    ("synod-agent-core", "runtime/cores/agent-core", "api calendar core engine-api term"),
    ("synod-api", "runtime/base/api", "term"),
    (
        "synod-backup",
        "runtime/capabilities/backup",
        "api bridge capability cli context core net programs space store",
    ),
    (
        "synod-bench",
        "runtime/commands/bench",
        "api bridge cli core files gateway groups introducer mesh net store term tunnels",
    ),
    ("synod-bridge", "bridge", ""),
    (
        "synod-bulk",
        "runtime/agents/bulk",
        "agenda api core json programs prolog remote space store term",
    ),
    ("synod-calendar", "runtime/base/calendar", "term"),
    (
        "synod-capability",
        "runtime/interfaces/capability",
        "api bridge cli core net space term udp-shim",
    ),
    ("synod-cli", "runtime/interfaces/cli", "api http store"),
    (
        "synod-context",
        "runtime/agents/context",
        "agent-core api bridge core engine-client http json net programs prolog remote space \
         store term udp-shim",
    ),
    (
        "synod-control",
        "runtime/server/control",
        "agenda api bridge bulk capability cli core deploy goals history net node programs \
         space store supervisor term",
    ),
    ("synod-core", "runtime/cores/core", "term"),
    (
        "synod-deploy",
        "runtime/agents/deploy",
        "agenda agent-core api bulk context core engine-client engines offline programs prolog \
         space store supervisor term",
    ),
    ("synod-engine-api", "runtime/cores/engine-api", "core json solver term"),
    (
        "synod-engine-client",
        "runtime/agents/engine-client",
        "agent-core api core net programs prolog space store term",
    ),
    (
        "synod-engines",
        "runtime/agents/engines",
        "agenda agent-core api bulk context core engine-client http json net programs prolog \
         remote space store term",
    ),
    (
        "synod-erasure",
        "runtime/capabilities/erasure",
        "agenda agent-core api capability cli core engines history net programs space store supervisor term",
    ),
    (
        "synod-files",
        "runtime/capabilities/files",
        "api bridge capability cli core engines net space store term",
    ),
    ("synod-gateway", "runtime/capabilities/gateway", "api bridge capability cli net store"),
    (
        "synod-goals",
        "runtime/agents/goals",
        "agent-core api bridge bulk context core engine-client engines http json net programs \
         prolog remote space store term udp-shim",
    ),
    ("synod-groups", "runtime/capabilities/groups", "api bridge capability cli net store term"),
    (
        "synod-history",
        "runtime/agents/history",
        "agenda agent-core api bulk context core engine-client engines goals offline programs \
         prolog space store supervisor term",
    ),
    ("synod-http", "runtime/base/http", "json term"),
    ("synod-introducer", "runtime/capabilities/introducer", "api bridge capability cli net"),
    ("synod-json", "runtime/base/json", "term"),
    (
        "synod-mesh",
        "runtime/capabilities/mesh",
        "api bridge capability cli core net space store term udp-shim",
    ),
    ("synod-net", "runtime/spaces/net", "api bridge core space store term"),
    (
        "synod-node",
        "runtime/server/node",
        "agenda api bridge capability cli context core engine-client engines goals history net \
         offline programs prolog remote space store supervisor term udp-shim",
    ),
    (
        "synod-offline",
        "runtime/agents/offline",
        "agenda agent-core api core engine-client http json programs prolog store term",
    ),
    ("synod-pengines", "runtime/capabilities/pengines", "api capability net store term"),
    (
        "synod-programs",
        "runtime/agents/programs",
        "agent-core api core http json prolog space store term",
    ),
    ("synod-prolog", "prolog", "calendar core engine-api http json solver term"),
    (
        "synod-remote",
        "runtime/agents/remote",
        "api bridge core engine-client net prolog space term",
    ),
    ("synod-sim", "tests/sim", "agent-core api core engine-api term"),
    ("synod-solver", "runtime/base/solver", "term"),
    ("synod-space", "runtime/spaces/space", "api core store term"),
    ("synod-store", "runtime/spaces/store", "agent-core api core term"),
    (
        "synod-supervisor",
        "runtime/agents/supervisor",
        "agenda agent-core api bridge bulk context core engine-client engines goals http net \
         programs prolog remote space store term udp-shim",
    ),
    ("synod-term", "runtime/base/term", ""),
    (
        "synod-tunnels",
        "runtime/capabilities/tunnels",
        "api bridge capability cli core net space store udp-shim",
    ),
    ("synod-udp-shim", "udp-shim", ""),
    (
        "synod-verbs",
        "runtime/commands/verbs",
        "api bridge capability cli core json net offline programs prolog store term",
    ),
    ("synod-web", "runtime/capabilities/web", "api capability cli core http net space store term"),
];

/// The beginnings of the packages' folders, from the lowest layer on. The last one is the binary's.
const LAYERS: &[&str] = &[
    "bridge",
    "udp-shim",
    "runtime/base/",
    "runtime/cores/",
    "prolog",
    "runtime/spaces/",
    "runtime/interfaces/",
    "runtime/agents/",
    "runtime/capabilities/",
    "runtime/server/",
    "runtime/commands/",
    "",
];

/// Packages whose tests do not depend on others of this workspace either.
const INDEPENDENT: &[&str] = &["synod-bridge", "synod-udp-shim"];

/// Dependencies that no code names. They turn on a feature for another one.
const FOR_FEATURES: &[&str] = &["ciborium-io"];

/// The only folder that may use the consensus library.
const ORDER: &str = "runtime/cores/core/src/order";
const ORDER_ONLY: &[&str] = &["raft", "protobuf"];

/// Modules of `std` that do I/O, and types that read clocks.
const CORE: [&str; 3] =
    ["runtime/cores/agent-core/src/", "runtime/cores/core/src/", "runtime/base/term/src/"];
const CORE_MODULES: &[&str] = &["env", "fs", "net", "os", "process", "thread"];
const CORE_WORDS: &[&str] = &["Instant", "SystemTime", "thread_local", "tokio"];

/// The maximal length of a source file.
const MAX_LINES: usize = 600;

/// The most files of a crate that may have methods of one type.
const MAX_FILES_OF_A_TYPE: usize = 7;

fn is_core(path: &str) -> bool {
    CORE.iter().any(|folder| path.starts_with(folder))
}

#[test]
fn packages_depend_along_the_arrows_only() {
    let mut violations = Vec::new();
    for (name, folder, allowed) in PACKAGES {
        let path = root().join(folder).join("Cargo.toml");
        let Ok(manifest) = fs::read_to_string(&path) else {
            continue;
        };
        assert!(manifest.contains(&format!("\nname = \"{name}\"")), "{} is {name}", path.display());
        for (section, dependency) in dependencies(&manifest) {
            let for_tests = section == "dev-dependencies" && dependency == "synod-sim";
            let is_allowed = allowed.split(' ').any(|it| dependency == format!("synod-{it}"));
            let fine = is_allowed || for_tests && !INDEPENDENT.contains(name);
            if dependency.starts_with("synod") && !fine {
                violations.push(format!("{name} has {dependency} in its {section}"));
            }
            if ORDER_ONLY.contains(&&*dependency) && *name != "synod-core" {
                violations.push(format!("{name} has {dependency}, which only {ORDER} may know"));
            }
        }
        if !manifest.contains("[lints]\nworkspace = true") {
            violations.push(format!("{name} does not take the workspace's lints"));
        }
    }
    assert_none("dependencies against the arrows", &violations);
}

#[test]
fn every_dependency_is_used() {
    let (files, mut unused) = (rust(), Vec::new());
    for (name, folder, _) in PACKAGES {
        let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap();
        let folders =
            if folder.is_empty() { vec!["runtime/commands/synod", "tests"] } else { vec![*folder] };
        let own = files.iter().filter(|file| folders.iter().any(|it| file.path.starts_with(it)));
        let code: String = own.map(|file| file.code.as_str()).collect();
        for (_, dependency) in dependencies(&manifest) {
            let library = dependency.replace('-', "_");
            let is_named = [format!("{library}::"), format!("use {library}")]
                .iter()
                .any(|it| code.contains(it));
            if !is_named && !FOR_FEATURES.contains(&&*dependency) {
                unused.push(format!("{name} has {dependency}"));
            }
        }
    }
    assert_none("dependencies that no code names", &unused);
}

#[test]
fn every_member_of_the_workspace_has_its_arrows() {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let members = manifest.split("members = [").nth(1).unwrap().split(']').next().unwrap();
    let unknown: Vec<_> = members
        .split(',')
        .map(|member| member.trim().trim_matches('"'))
        .filter(|member| !member.is_empty())
        .flat_map(folders_of)
        // The fuzz targets may use every crate, and no crate can use them.
        .filter(|member| member != "fuzz")
        .filter(|member| !PACKAGES.iter().any(|(_, folder, _)| folder == member))
        .collect();
    assert_none("members of the workspace that are not among PACKAGES", &unknown);
}

/// The folders that a member of the workspace stands for.
fn folders_of(member: &str) -> Vec<String> {
    let Some(layer) = member.strip_suffix("/*") else { return vec![member.to_owned()] };
    let entries = fs::read_dir(root().join(layer)).unwrap().map(Result::unwrap);
    let folders = entries.filter(|entry| entry.path().is_dir());
    folders.map(|entry| format!("{layer}/{}", entry.file_name().display())).collect()
}

#[test]
fn no_package_depends_on_a_higher_layer() {
    let layer_of = |folder: &str| LAYERS.iter().position(|layer| folder.starts_with(layer));
    let mut violations = Vec::new();
    for (name, folder, allowed) in PACKAGES {
        let is_higher = |(other, at, _): &&(&str, &str, &str)| {
            allowed.split(' ').any(|it| *other == format!("synod-{it}"))
                && layer_of(at) > layer_of(folder)
        };
        let higher = PACKAGES.iter().filter(is_higher);
        violations.extend(higher.map(|(other, ..)| format!("{name} may use {other}")));
    }
    assert_none("arrows that point upward", &violations);
}

#[test]
fn no_modules_use_each_other_in_a_circle() {
    assert_none("modules in circles", &modules::in_circles(&rust()));
}

#[test]
fn only_order_names_the_consensus_library() {
    let mut violations = Vec::new();
    for file in rust().into_iter().filter(|file| !file.path.starts_with(ORDER)) {
        for (number, line) in file.code.lines().enumerate() {
            let names = |library: &&&str| {
                let word = words(line).position(|word| word == **library);
                word.is_some() && (line.contains("use ") || line.contains(&format!("{library}::")))
            };
            violations.extend(ORDER_ONLY.iter().find(names).map(|_| file.at(number)));
        }
    }
    assert_none(&format!("names of the consensus library outside {ORDER}"), &violations);
}

#[test]
fn only_the_machines_and_the_entry_name_a_machine() {
    let is_neutral = |path: &str| {
        path.strip_prefix("prolog/src/").is_some_and(|it| {
            !["lib.rs", "entry.rs", "scryer/", "swi/"].iter().any(|own| it.starts_with(own))
        })
    };
    let mut violations = Vec::new();
    for file in rust().into_iter().filter(|file| is_neutral(&file.path) && !file.is_test()) {
        for (number, line) in file.without_tests().lines().enumerate() {
            let names = line.to_lowercase().contains("scryer")
                || line.contains("library::")
                || line.contains("swi::");
            violations.extend(names.then(|| file.at(number)));
        }
    }
    assert_none("Scryer in what any Prolog needs", &violations);
}

#[test]
fn the_core_reaches_nothing() {
    let mut violations = Vec::new();
    for file in rust().into_iter().filter(|file| is_core(&file.path) && !file.is_test()) {
        for module in std_modules(file.without_tests()) {
            if CORE_MODULES.contains(&&*module) {
                violations.push(format!("{}: std::{module}", file.path));
            }
        }
        for (number, line) in file.without_tests().lines().enumerate() {
            violations.extend(
                words(line).find(|word| CORE_WORDS.contains(word)).map(|_| file.at(number)),
            );
        }
    }
    assert_none("clocks, threads, files or sockets in the core", &violations);
}

#[test]
fn the_core_never_walks_a_hash() {
    let mut violations = Vec::new();
    for file in rust().into_iter().filter(|file| is_core(&file.path) && !file.is_test()) {
        let hash_names = hash_names(file.without_tests());
        for (number, line) in file.without_tests().lines().enumerate() {
            violations.extend(
                hash_names.iter().find(|name| iterates_over(line, name)).map(|_| file.at(number)),
            );
        }
    }
    assert_none("walks in hash order, which differs between replicas", &violations);
}

#[test]
fn no_source_file_is_long() {
    let long: Vec<_> = text_files()
        .into_iter()
        .filter(|file| [".rs", ".pl", ".sh", ".py"].iter().any(|end| file.path.ends_with(end)))
        .map(|file| (file.text.lines().count(), file.path))
        .filter(|(lines, _)| *lines > MAX_LINES)
        .map(|(lines, path)| format!("{path}: {lines} lines"))
        .collect();
    assert_none(&format!("files of more than {MAX_LINES} lines"), &long);
}

#[test]
fn no_type_is_spread_over_many_files() {
    let (files, mut spread) = (rust(), BTreeMap::<_, BTreeSet<_>>::new());
    for file in files.iter().filter(|file| !file.is_test()) {
        let Some((package, _)) = file.path.split_once("/src/") else { continue };
        let heads = file.without_tests().lines().filter_map(|line| line.strip_prefix("impl"));
        for head in heads.filter(|head| !head.contains(" for ")) {
            let without_parameters = head.split_once("> ").filter(|_| head.starts_with('<'));
            let name = words(without_parameters.map_or(head, |it| it.1)).find(|it| !it.is_empty());
            let name = name.unwrap_or_default();
            // The state machines for agents and for goals each have a type `Agent`.
            let scope = if file.path.contains("agent-core/src/goals/") { "goals" } else { package };
            spread.entry((scope, name)).or_default().insert(&file.path);
        }
    }
    assert!(spread[&("prolog", "Host")].len() > 1, "the methods of types are found");
    spread.retain(|_, files| files.len() > MAX_FILES_OF_A_TYPE);
    let all =
        spread.iter().map(|((package, name), files)| format!("{package}: {name} in {files:?}"));
    assert_none("types that should be made of parts", &Vec::from_iter(all));
}

#[test]
fn nothing_is_left_unfinished() {
    let unfinished = [concat!("to", "do!"), concat!("unimple", "mented!")];
    let mut violations = Vec::new();
    for file in rust() {
        for (number, line) in file.code.lines().enumerate() {
            violations.extend(
                unfinished.iter().find(|word| line.contains(**word)).map(|_| file.at(number)),
            );
        }
    }
    assert_none("code that is not there yet", &violations);
}

#[test]
fn no_file_knows_the_machine_it_was_made_on() {
    let foreign = [
        concat!("/wo", "rk/"),
        concat!("/ro", "ot/"),
        concat!("replace", "-with"),
        concat!("index", "-url"),
        concat!("find", "-links"),
        concat!("sparse", "+http"),
    ];
    let registry = "registry+https://github.com/rust-lang/crates.io-index";
    let mut violations = Vec::new();
    for file in text_files() {
        for (number, line) in file.text.lines().enumerate() {
            let elsewhere = line.starts_with("source = ") && !line.contains(registry);
            if elsewhere || foreign.iter().any(|word| line.contains(word)) {
                violations.push(file.at(number));
            }
        }
    }
    assert_none("paths of a machine, or registries of its own", &violations);
}

#[test]
fn every_top_level_folder_is_in_architecture_md() {
    let Ok(page) = fs::read_to_string(root().join("ARCHITECTURE.md")) else {
        return;
    };
    let folders: BTreeSet<_> = text_files()
        .into_iter()
        .filter_map(|file| Some(format!("{}/", file.path.split_once('/')?.0)))
        .filter(|folder| !folder.starts_with('.') && !page.contains(folder.as_str()))
        .collect();
    assert_none("folders that ARCHITECTURE.md does not name", &Vec::from_iter(folders));
}

#[test]
fn every_example_states_its_commands_at_its_top() {
    let mut undocumented = Vec::new();
    let mut printing = 0;
    for file in text_files() {
        // Pages run those for browsers.
        let is_of_page = file.path.contains("/browser/") || file.path.contains("/page/");
        let is_run = file.path.starts_with("examples/") && !is_of_page;
        if is_run && file.path.ends_with(".pl") {
            let commands = support::stated_commands(&file.text);
            printing += commands.iter().filter(|(_, printed)| !printed.is_empty()).count();
            // Tests are run by the name of their program.
            let program = file.path.replace("_test.pl", ".pl");
            if !commands.iter().any(|(command, _)| command.contains(&program)) {
                undocumented.push(file.path);
            }
        }
    }
    assert_none("examples that do not say how they are started", &undocumented);
    assert!(printing > 0, "what an example prints is read from it");
}

#[test]
fn the_client_and_the_clusters_page_ask_for_the_npm_packages_that_are_tested() {
    let listed = |folder: &str, list: &str| -> BTreeMap<String, String> {
        let text = fs::read_to_string(root().join(folder).join("package.json")).unwrap();
        let mut manifest: serde_json::Value = serde_json::from_str(&text).unwrap();
        serde_json::from_value(manifest[list].take()).unwrap()
    };
    let tested = listed("tests", "dependencies");
    let page = listed("examples/cluster/page", "dependencies");
    for (name, version) in page.iter().filter(|(name, _)| *name != "synod-client") {
        assert_eq!(Some(version), tested.get(name), "{name}");
    }
    for (name, accepted) in listed("clients/js", "peerDependencies") {
        assert_eq!(Some(&accepted), page.get(&name), "{name}");
    }
}

fn assert_none(what: &str, violations: &[String]) {
    assert!(violations.is_empty(), "{what}:\n  {}", violations.join("\n  "));
}
