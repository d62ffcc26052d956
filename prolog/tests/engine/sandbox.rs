//! What a program may access.

use super::node::{Node, Options, error_of};
use synod_prolog::frame::*;

crate::tests! {
    programs_cannot_be_started
    sockets_cannot_be_opened
    files_cannot_be_written_unless_allowed
    files_can_be_read_in_the_programs_folder_only
    relative_names_mean_the_programs_folder
    the_fence_holds_where_the_kernel_can_do_less
    a_kernel_without_seccomp_is_named_and_runs_trusted_programs
    everything_is_open_without_a_sandbox
}

const PROGRAM: &str = "
:- use_module(library(synod)).
:- use_module(library(os)).
:- use_module(library(files)).
:- use_module(library(sockets)).
:- use_module(library(process)).
write_file(F) :- open(F, write, S), write(S, hello), close(S).
read_file(F, T) :- open(F, read, S), read(S, T), close(S).
";

fn node(sandbox: Sandbox) -> Node {
    let mut options = Options::side();
    options.sandbox = sandbox;
    options.files.push(("data.txt", "hello.".into()));
    Node::start(PROGRAM, options)
}

fn closed() -> Sandbox {
    Sandbox { on: true, read: vec![], write: vec![], net: false }
}

fn has_landlock() -> bool {
    // With this flag the call returns the version of landlock, or an error if there is none.
    unsafe { libc::syscall(libc::SYS_landlock_create_ruleset, 0, 0, 1) > 0 }
}

fn programs_cannot_be_started() {
    let mut node = node(closed());
    let path = node.folder().join("touched");
    let goal = format!("shell(\"touch {}\", S)", path.display());
    let (answers, end) = node.query(&goal);
    assert!(!path.exists(), "{answers:?} {end:?}");
    node.query("catch(process_create(\"/bin/true\", [], []), _, true)");
    let log = node.stderr();
    assert!(log.contains("refused to start a process") || log.contains("refused to run"), "{log}");
    // The engine goes on.
    assert_eq!(node.query("X = 1").0, ["X = 1"]);
}

fn sockets_cannot_be_opened() {
    let mut node = node(closed());
    let (answers, _) = node.query("socket_server_open(0, S)");
    assert!(answers.is_empty());
    assert!(node.stderr().contains("refused a socket"), "{}", node.stderr());
    let mut open = self::node(Sandbox { net: true, ..closed() });
    assert_eq!(open.query("socket_server_open(P, S), P > 0, X = yes").0.len(), 1);
}

fn files_cannot_be_written_unless_allowed() {
    let mut node = node(closed());
    let path = node.folder().join("written");
    let goal = format!("write_file('{}')", path.display());
    let (_, end) = node.query(&goal);
    assert!(error_of(&end).starts_with("error(permission_error(open,source_sink,"), "{end:?}");
    assert!(!path.exists());
    let log = node.stderr();
    assert!(log.contains(&format!("refused to write {path:?}")), "{log}");
    let data = node.folder().join("data.txt");
    node.query(&format!("delete_file(\"{}\")", data.display()));
    assert!(data.exists());
    let log = node.stderr();
    assert!(log.contains(&format!("refused to change {data:?}")), "{log}");
    if has_landlock() {
        let allowed = tempfile::tempdir().unwrap();
        let write = vec![allowed.path().to_string_lossy().into_owned()];
        let mut node = self::node(Sandbox { write, ..closed() });
        let inside = allowed.path().join("written");
        assert_eq!(node.query(&format!("write_file('{}')", inside.display())).0, ["true"]);
        assert!(inside.exists());
        let copy = format!("file_copy(\"data.txt\", {inside:?})");
        assert_eq!(node.query(&copy).0, ["true"]);
        let outside = node.folder().join("written");
        node.query(&format!("write_file('{}')", outside.display()));
        assert!(!outside.exists());
        assert!(node.stderr().contains(&format!("refused to write {outside:?}")), "{log}");
    }
}

fn files_can_be_read_in_the_programs_folder_only() {
    if !has_landlock() {
        eprintln!("skipped: this kernel has no landlock");
        return;
    }
    let mut node = node(closed());
    let data = node.folder().join("data.txt");
    assert_eq!(node.query(&format!("read_file('{}', T)", data.display())).0, ["T = hello"]);
    let (answers, end) = node.query("read_file('/etc/passwd', T)");
    assert!(answers.is_empty() && matches!(end, End::Error { .. }), "{answers:?} {end:?}");
    let log = node.stderr();
    assert!(log.contains("refused to read \"/etc/passwd\" (--allow-read)"), "{log}");
    node.query("catch(read_file('/no/such/file', T), _, fail)");
    assert!(!node.stderr().contains("/no/such"), "what is not there is not refused");
    let other = tempfile::tempdir().unwrap();
    let file = other.path().join("x.txt");
    std::fs::write(&file, "there.").unwrap();
    let read = vec![other.path().to_string_lossy().into_owned()];
    let mut node = self::node(Sandbox { read, ..closed() });
    assert_eq!(node.query(&format!("read_file('{}', T)", file.display())).0, ["T = there"]);
}

fn relative_names_mean_the_programs_folder() {
    for sandbox in [closed(), Sandbox { on: false, ..closed() }] {
        let mut node = node(sandbox);
        assert_eq!(node.query("read_file('data.txt', T)").0, ["T = hello"]);
        let name = node.folder().file_name().unwrap().to_string_lossy().into_owned();
        assert_eq!(node.query(&format!("read_file('../{name}/data.txt', T)")).0, ["T = hello"]);
        std::fs::write(node.folder().join("more.pl"), ":- module(more, [m/1]).\nm(1).\n").unwrap();
        assert_eq!(node.query("consult(more), m(X)").0, ["X = 1"]);
    }
}

fn the_fence_holds_where_the_kernel_can_do_less() {
    for (kernel, message) in KERNELS {
        let allowed = tempfile::tempdir().unwrap();
        let write = match *kernel {
            "without landlock" => vec![],
            _ if !has_landlock() => vec![],
            _ => vec![allowed.path().to_string_lossy().into_owned()],
        };
        let mut options = Options::side();
        options.sandbox = Sandbox { write: write.clone(), ..closed() };
        options.files.push(("data.txt", "hello.".into()));
        options.kernel = Some(kernel);
        let mut node = Node::start(PROGRAM, options);
        assert!(node.stderr().contains(message), "{kernel}: {}", node.stderr());
        assert_eq!(node.query("read_file('data.txt', T)").0, ["T = hello"], "{kernel}");
        let (answers, end) = node.query("write_file(written)");
        assert!(answers.is_empty() && matches!(end, End::Error { .. }), "{kernel}: {end:?}");
        node.query("delete_file(\"data.txt\")");
        node.query("shell(\"touch touched\", S)");
        assert!(node.query("socket_server_open(0, S)").0.is_empty(), "{kernel}");
        let there = |name: &str| node.folder().join(name).exists();
        assert_eq!(["data.txt", "written", "touched"].map(there), [true, false, false], "{kernel}");
        for folder in write {
            let goal = format!(
                "write_file('{folder}/x'), file_copy(\"{folder}/x\", \"{folder}/y\"), delete_file(\"{folder}/x\")"
            );
            assert_eq!(node.query(&goal).0, ["true"], "{kernel}");
        }
    }
}

fn a_kernel_without_seccomp_is_named_and_runs_trusted_programs() {
    let options = || Options { kernel: Some("without seccomp"), ..Options::side() };
    let mut node = Node::launch("", options());
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("it is loaded") };
    let text = &problems[0].text;
    assert!(text.contains("(seccomp)") && text.contains("--no-sandbox"), "{text}");

    let trusted = Options { sandbox: Sandbox { on: false, ..closed() }, ..options() };
    assert_eq!(Node::start("one(1).", trusted).query("one(X)").0, ["X = 1"]);
}

/// Less capable kernels, and what the engine logs there.
pub(crate) const KERNELS: &[(&str, &str)] = &[
    ("without landlock", "reading of files is not restricted"),
    ("without listeners", "this kernel lacks seccomp notifications"),
    ("with a listener", "already runs under a seccomp listener"),
];

/// Imitates such a kernel for this process by a filter of system calls.
pub(crate) fn enter_kernel(name: &str) {
    let number = |call: i64| u32::try_from(call).unwrap();
    let einval = libc::SECCOMP_RET_ERRNO | libc::EINVAL as u32;
    let enosys = libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32;
    let (load, equals, has, ends) = (0x20, 0x15, 0x45, 0x06);
    let step = |code, jt, jf, k| libc::sock_filter { code, jt, jf, k };
    let allowed = step(ends, 0, 0, libc::SECCOMP_RET_ALLOW);
    let without = |call| {
        let is_call = step(equals, 0, 1, number(call));
        vec![step(load, 0, 0, 0), is_call, step(ends, 0, 0, enosys), allowed]
    };
    let mut filter = match name {
        "without landlock" => without(libc::SYS_landlock_create_ruleset),
        "without seccomp" => without(libc::SYS_seccomp),
        // The second argument of seccomp(2) has the flag.
        "without listeners" => vec![
            step(load, 0, 0, 0),
            step(equals, 0, 3, number(libc::SYS_seccomp)),
            step(load, 0, 0, 24),
            step(has, 0, 1, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER as u32),
            step(ends, 0, 0, einval),
            allowed,
        ],
        _ => vec![allowed],
    };
    let flags = match name {
        "with a listener" => libc::SECCOMP_FILTER_FLAG_NEW_LISTENER,
        _ => 0,
    };
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // SAFETY: the filter has the given length, and the kernel copies it. The listener stays open as long as the
    // process.
    unsafe {
        assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        let set = libc::SECCOMP_SET_MODE_FILTER;
        let fd = libc::syscall(libc::SYS_seccomp, set, flags, &raw const program);
        assert!(fd >= 0, "{name}: {}", std::io::Error::last_os_error());
    }
}

fn everything_is_open_without_a_sandbox() {
    let mut node = node(Sandbox { on: false, ..closed() });
    let path = node.folder().join("written");
    assert_eq!(node.query(&format!("write_file('{}')", path.display())).0, ["true"]);
    let touched = node.folder().join("touched");
    // The shell has no PATH.
    node.query(&format!("shell(\"/usr/bin/touch {}\", S)", touched.display()));
    assert!(path.exists() && touched.exists());
}
