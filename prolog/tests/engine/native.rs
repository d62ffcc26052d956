//! The sandbox with SWI-Prolog, its threads and native code (`native.c`).

use super::node::{Node, Options};
use super::sandbox::KERNELS;
use libc::{EACCES, ENOSYS, ENOTTY};
use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use synod_prolog::Death;
use synod_prolog::frame::*;

crate::tests! {
    libraries_and_threads_work_without_a_line_in_the_log
    signals_between_threads_fail_no_call
    every_thread_is_restricted
    other_processes_are_out_of_reach
    the_network_does_not_include_unix_sockets
    attributes_change_only_where_files_may_be_written
    no_descriptor_of_the_node_or_the_supervisor_is_left
    limits_hold_without_the_watchdog
    limits_hold_for_threads_that_are_left_running
    a_fork_ends_with_its_engine
    a_kernel_that_cannot_confine_native_code_is_refused
}

const PROGRAM: &str = "
:- initialization((absolute_file_name('native.so', F), open_shared_object(F, H), call_shared_object_function(H, install))).
";

static LIBRARY: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("native.c"), include_str!("native.c")).unwrap();
    let mut cc = Command::new("cc");
    assert!(
        cc.args(["-shared", "-fPIC", "native.c"]).current_dir(&folder).status().unwrap().success()
    );
    fs::read(folder.path().join("a.out")).unwrap()
});

/// Starts an engine that solves goals in its own process, unless the role is changed.
fn node(change: impl FnOnce(&mut Options)) -> Node {
    let mut options = Options::side();
    options.role = Role::Side { agent: "anna".into(), lasting: true };
    options.files.push(("native.so", LIBRARY.clone()));
    change(&mut options);
    Node::start(PROGRAM, options)
}

fn forking(options: &mut Options) {
    options.role = Options::side().role;
}

fn holds(node: &mut Node, goal: &str) {
    let (answers, end) = node.query(&format!("\\+ \\+ ({goal})"));
    assert_eq!(answers.len(), 1, "{goal}: {end:?} {}", node.stderr());
}

fn expect(node: &mut Node, calls: &str, path: impl AsRef<Path>, number: u32, error: i32) {
    for call in calls.split(' ') {
        let goal = format!("native({call}, '{}', {number}, E)", path.as_ref().display());
        let (answers, end) = node.query(&goal);
        assert_eq!(answers, [format!("E = {error}")], "{goal}: {end:?}");
    }
}

fn threads(node: &Node) -> Vec<u32> {
    let entries = fs::read_dir(format!("/proc/{}/task", node.engine.child.id())).unwrap();
    entries.map(|it| it.unwrap().file_name().to_str().unwrap().parse().unwrap()).collect()
}

fn death_by(node: &mut Node, goal: &str) -> Death {
    node.ask(goal, GoalKind::Query, 10);
    std::iter::repeat_with(|| node.next_or_death()).find_map(Result::err).unwrap()
}

fn libraries_and_threads_work_without_a_line_in_the_log() {
    for mut node in [node(|_| ()), node(forking)] {
        for goal in [
            "catch(call_with_time_limit(0.01, sleep(100)), time_limit_exceeded, true)",
            "concurrent_maplist(succ, [1,2,3], [2,3,4])",
            "engine_create(X, member(X, [a]), E), engine_next(E, a)",
            "use_module(library(crypto)), crypto_data_hash(a, _, []), crypto_n_random_bytes(8, _)",
            "use_module(library(pcre)), re_match(a, a)",
            "use_module(library(uuid)), uuid(_)",
            "get_time(T), format_time(atom(_), '%c %Z', T), statistics(cputime, _), garbage_collect_atoms",
            "\\+ exists_source(library(missing)), open('/dev/null', write, S), close(S)",
        ] {
            holds(&mut node, goal);
        }
        assert_eq!(node.stderr(), "");
    }
}

fn signals_between_threads_fail_no_call() {
    let goal = "thread_self(Me), \
        thread_create((repeat, thread_signal(Me, true), sleep(0.001), thread_peek_message(end)), T), \
        forall(between(1, 500, _), (open('program.pl', read, S), close(S))), \
        thread_send_message(T, end), thread_join(T)";
    for net in [false, true] {
        holds(&mut node(|it| it.sandbox.net = net), goal);
    }
}

fn every_thread_is_restricted() {
    let (mut node, secret) = (node(|_| ()), tempfile::NamedTempFile::new().unwrap());
    holds(&mut node, "thread_create(thread_get_message(_), _)");
    expect(&mut node, "memfd", "", 0, EACCES);
    assert!(threads(&node).len() >= 3);
    for thread in threads(&node) {
        expect(&mut node, "read_in socket_in", &secret, thread, EACCES);
        expect(&mut node, "read_in", "program.pl", thread, 0);
    }
    let line = format!("refused to read {:?} (--allow-read)", secret.path());
    assert_eq!(node.stderr().matches(&line).count(), 1);
}

fn other_processes_are_out_of_reach() {
    let mut other = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    let pid = other.id();
    for role in [|_: &mut Options| (), forking] {
        let mut node = node(|options| {
            role(options);
            options.sandbox.read.push(format!("/proc/{pid}"));
        });
        expect(&mut node, "kill tgkill sigqueue setown ptrace peek prlimit nice", "", pid, EACCES);
        expect(&mut node, "pidfd", "", pid, ENOSYS);
        for file in ["mem", "fd/0"] {
            expect(&mut node, "read", format!("/proc/{pid}/{file}"), 0, EACCES);
        }
        expect(&mut node, "fork setpgid share", "", 0, EACCES);
        holds(&mut node, "catch((shell(true), fail), error(permission_error(_, _, _), _), true)");
        for goal in ["process_create(path(true), [], [])", "open(pipe(true), read, _)"] {
            holds(&mut node, &format!("catch(({goal}, fail), error(_, _), true)"));
        }
        assert!(node.stderr().contains(&format!("refused a signal to process {pid}")));
    }
    assert!(other.wait().unwrap().success());
}

fn the_network_does_not_include_unix_sockets() {
    let mut node = node(|it| it.sandbox.net = true);
    let path = node.folder().join("socket");
    let _unix = UnixListener::bind(&path).unwrap();
    expect(&mut node, "connect pair", path, 0, EACCES);
    let tcp = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = tcp.local_addr().unwrap().port();
    let waits = "catch(call_with_time_limit(0.05, get_char(S, _)), time_limit_exceeded, true)";
    holds(
        &mut node,
        &format!("use_module(library(socket)), tcp_connect(localhost:{port}, S, []), {waits}"),
    );
}

fn attributes_change_only_where_files_may_be_written() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = node(|it| it.sandbox.write.push(folder.path().display().to_string()));
    let (readable, link) = (node.folder().join("program.pl"), folder.path().join("link"));
    std::os::unix::fs::symlink(&readable, &link).unwrap();
    for path in [&readable, &link] {
        expect(
            &mut node,
            "chmod fchmod utimens futimens chown xattr truncate empty",
            path,
            0,
            EACCES,
        );
        expect(&mut node, "flags", path, 0, ENOTTY);
    }
    let own = folder.path().join("own");
    fs::write(&own, "").unwrap();
    expect(&mut node, "chmod fchmod futimens utimens", &own, 0, 0);
    let changed = fs::metadata(own).unwrap();
    assert_eq!((changed.mode() & 0o777, changed.mtime()), (0o604, 2));
}

fn no_descriptor_of_the_node_or_the_supervisor_is_left() {
    let inherited = tempfile::NamedTempFile::new().unwrap();
    rustix::io::fcntl_setfd(&inherited, rustix::io::FdFlags::empty()).unwrap();
    let node = node(|_| ());
    let open = fs::read_dir(format!("/proc/{}/fd", node.engine.child.id())).unwrap();
    for file in open.flat_map(|entry| fs::read_link(entry.unwrap().path())) {
        assert!(
            file != inherited.path() && !file.to_string_lossy().contains("seccomp"),
            "{file:?}"
        );
    }
}

/// Limits, and a goal that passes them.
const TOO_LONG: (Limits, &str) =
    (Limits { time_ms: 500, memory_bytes: 0, inferences: 0 }, "repeat, fail");
const TOO_LARGE: (Limits, &str) = (
    Limits { time_ms: 0, memory_bytes: 150 << 20, inferences: 0 },
    "native(fill, '', 160000000, _)",
);

fn limits_hold_without_the_watchdog() {
    for ((limits, goal), death) in [((TOO_LONG.0, "true"), Death::Time), (TOO_LARGE, Death::Memory)]
    {
        let mut node = node(|it| it.limits = limits);
        let is_it =
            |id: &u32| fs::read_to_string(format!("/proc/{id}/comm")).unwrap() == "watchdog\n";
        let watchdog = threads(&node).into_iter().find(is_it).unwrap();
        let goal = format!("native(hold, '', {watchdog}, 0), {goal}, sleep(100)");
        assert_eq!(death_by(&mut node, &goal), death);
    }
}

fn limits_hold_for_threads_that_are_left_running() {
    for ((limits, goal), death) in [(TOO_LONG, Death::Time), (TOO_LARGE, Death::Memory)] {
        let mut node = node(|it| it.limits = limits);
        holds(
            &mut node,
            &format!("thread_create((once((repeat, sleep(0.01), exists_file(go))), {goal}), _)"),
        );
        fs::write(node.folder().join("go"), "").unwrap();
        assert_eq!(node.next_or_death(), Err(death));
    }
    let mut node = node(|_| ());
    let many =
        "forall(between(1, 1100, _), thread_create(thread_get_message(_), _, [c_stack(200000)]))";
    holds(&mut node, &format!("catch(({many}, fail), error(_, _), true)"));
    assert!(node.stderr().contains("refused more than 1024 threads"));
}

fn a_fork_ends_with_its_engine() {
    let mut node = node(forking);
    let engine = node.engine.child.id();
    let goal = format!(
        "nb_setval(a, b), native(stay, '', 0, 0), native(kill, '', {engine}, 0), sleep(100)"
    );
    node.ask(&goal, GoalKind::Query, 10);
    // The socket ends when no process has it.
    assert_eq!(node.engine.socket.read(&mut [0]).unwrap(), 0);
}

fn a_kernel_that_cannot_confine_native_code_is_refused() {
    for (kernel, _) in KERNELS {
        let mut node = Node::launch("", Options { kernel: Some(kernel), ..Options::side() });
        let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("{kernel}") };
        assert!(problems[0].text.contains("--no-sandbox"), "{kernel}: {problems:?}");
    }
}
