//! Tests of what a node says on a kernel that lacks a part of the sandbox.

use crate::world::{Process, World};

/// Makes Landlock's first call fail for this thread, and for the processes that it starts.
fn hide_landlock() {
    let step = |code: u32, jf, k| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut filter = [
        step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        step(libc::BPF_JMP | libc::BPF_JEQ, 1, libc::SYS_landlock_create_ruleset as u32),
        step(libc::BPF_RET, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
        step(libc::BPF_RET, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // SAFETY: the filter has the given length, and the kernel copies it.
    unsafe {
        assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        assert_eq!(
            libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program),
            0
        );
    }
}

#[test]
fn without_landlock_the_start_status_and_doctor_say_that_agents_read_all_files() {
    const WARNING: &str = "an agent can read every file";
    let without = || {
        hide_landlock();
        let world = World::on_loopback();
        let count = |verb| world.run([verb]).stdout.matches(WARNING).count();
        assert_eq!(count("doctor"), 1);
        let mut node = Process::start(world.command(["up"]), true);
        node.until(WARNING);
        crate::world::wait_for("the status", || count("status") == 1);
        assert_eq!(count("doctor"), 1);
    };
    std::thread::spawn(without).join().unwrap();
}
