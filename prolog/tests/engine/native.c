// Native code for the tests of the sandbox: native(What, Path, Number, Error) makes a system call, and Error is 0 or the
// number of its error. Paths and process ids are of what the test has made.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

// SWI-Prolog's interface, so that its header is not needed.
unsigned char PL_get_atom_chars(uintptr_t, char **), PL_get_integer(uintptr_t, int *), PL_unify_integer(uintptr_t, intptr_t);
unsigned char PL_register_foreign_in_module(const char *, const char *, int, void *, int, ...);

static char *path;
static volatile int result;

static void read_here(int signal) { result = open(path, O_RDONLY) < 0 ? errno : 0; }
static void socket_here(int signal) { result = socket(AF_INET, SOCK_STREAM, 0) < 0 ? errno : 0; }
static void stay_here(int signal) { for (result = 0;;) pause(); }

// Runs a function in another thread of this process.
static int in_thread(int thread, void (*function)(int)) {
    result = -1;
    signal(SIGRTMIN, function);
    if (syscall(SYS_tgkill, getpid(), thread, SIGRTMIN) < 0) abort();
    while (result < 0) usleep(100);
    errno = result;
    return result ? -1 : 0;
}

static long act(const char *what, int pid) {
    struct sockaddr_un address = {AF_UNIX};
    strncpy(address.sun_path, path, sizeof address.sun_path - 1);
    struct rlimit none = {0, 0};
    int numbers[2] = {0};
    struct iovec part = {numbers, 1};
#define ON(name, call) if (!strcmp(what, name)) return (long)(call)
    ON("read", open(path, O_RDONLY));
    ON("read_in", in_thread(pid, read_here));
    ON("socket_in", in_thread(pid, socket_here));
    ON("hold", in_thread(pid, stay_here));
    ON("kill", kill(pid, SIGKILL));
    ON("tgkill", syscall(SYS_tgkill, pid, pid, SIGKILL));
    ON("sigqueue", sigqueue(pid, SIGKILL, (union sigval){0}));
    ON("setown", fcntl(0, F_SETOWN, pid));
    ON("pidfd", syscall(SYS_pidfd_open, pid, 0));
    ON("ptrace", ptrace(PTRACE_SEIZE, pid, 0, 0));
    ON("peek", process_vm_readv(pid, &part, 1, &part, 1, 0));
    ON("prlimit", prlimit(pid, RLIMIT_CORE, &none, NULL));
    ON("nice", setpriority(PRIO_PROCESS, pid, 19));
    ON("stay", prctl(PR_SET_PDEATHSIG, 0));
    ON("setpgid", setpgid(0, 0));
    ON("fork", (pid = fork()) ? pid : (_exit(0), 0));
    ON("memfd", memfd_create("hidden", 0));
    ON("share", mmap(NULL, 1, PROT_READ, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
    ON("connect", (pid = socket(AF_UNIX, SOCK_STREAM, 0)) < 0 ? -1 : connect(pid, (struct sockaddr *)&address, sizeof address));
    ON("pair", socketpair(AF_UNIX, SOCK_DGRAM, 0, numbers));
    ON("chmod", chmod(path, 0604));
    ON("fchmod", fchmod(open(path, O_RDONLY), 0604));
    ON("futimens", futimens(open(path, O_RDONLY), NULL));
    ON("utimens", utimensat(AT_FDCWD, path, (struct timespec[]){{1, 0}, {2, 0}}, 0));
    ON("chown", lchown(path, getuid(), getgid()));
    ON("xattr", fsetxattr(open(path, O_RDONLY), "user.a", "b", 1, 0));
    ON("flags", ioctl(open(path, O_RDONLY), FS_IOC_SETFLAGS, numbers));
    ON("truncate", truncate(path, 0));
    ON("empty", open(path, O_RDONLY | O_TRUNC));
    // The compiler would leave out memory that nothing refers to.
    ON("fill", path = memset(malloc(pid), 1, pid));
    abort();
}

static uintptr_t native(uintptr_t what_term, uintptr_t path_term, uintptr_t number_term, uintptr_t error) {
    char *what;
    int number;
    return PL_get_atom_chars(what_term, &what) && PL_get_atom_chars(path_term, &path) && PL_get_integer(number_term, &number) &&
           PL_unify_integer(error, act(what, number) == -1 ? errno : 0);
}

void install(void) { PL_register_foreign_in_module("user", "native", 4, native, 0); }
