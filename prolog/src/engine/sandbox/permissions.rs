//! What the sandbox lets a program do.

use crate::frame::{Start, Swi};
use std::path::{Path, PathBuf};

/// What every program may read: time zones, and devices without contents.
const READABLE: &[&str] =
    &["/dev/null", "/dev/zero", "/dev/urandom", "/etc/localtime", "/usr/share/zoneinfo"];
/// Shared libraries, and what they read when they are loaded.
const LIBRARIES: &[&str] = &[
    "/lib",
    "/lib64",
    "/usr/lib",
    "/usr/lib64",
    "/usr/local/lib",
    "/usr/local/lib64",
    "/etc/ld.so.cache",
    "/usr/share/locale",
    "/etc/locale.alias",
    "/dev/random",
    "/sys/devices/system/cpu",
    "/etc/ssl/openssl.cnf",
    "/etc/pki/tls/openssl.cnf",
    "/etc/crypto-policies",
    "/usr/share/crypto-policies",
];
/// What the C library reads to resolve names.
pub(super) const RESOLVER: &[&str] =
    &["/etc/resolv.conf", "/etc/hosts", "/etc/host.conf", "/etc/gai.conf", "/etc/services"];
/// What else connections need.
const NETWORK: &[&str] = &[
    "/etc/nsswitch.conf",
    "/etc/ssl/certs",
    "/etc/ssl/cert.pem",
    "/etc/pki/ca-trust",
    "/usr/share/ca-certificates",
];

/// What a program may do. The paths exist, and have no symbolic links.
#[derive(Clone, Debug)]
pub(super) struct Permissions {
    pub(super) readable: Vec<PathBuf>,
    pub(super) writable: Vec<PathBuf>,
    pub(super) net: bool,
    /// Whether it can load native code and start threads.
    pub(super) is_native: bool,
}

impl Permissions {
    pub(super) fn of(start: &Start) -> Self {
        let parent = |path: &str| Path::new(path).parent().map(Path::to_path_buf);
        let net = start.sandbox.net;
        let mut readable: Vec<_> = READABLE.iter().map(PathBuf::from).collect();
        readable.extend(parent(&start.program));
        readable.extend(start.base.as_deref().and_then(parent));
        readable.push(PathBuf::from(&start.modules));
        readable.extend(start.sandbox.read.iter().map(PathBuf::from));
        let mut writable: Vec<_> = start.sandbox.write.iter().map(PathBuf::from).collect();
        if let Some(swi) = &start.swi {
            readable.extend(installation(swi));
            if net {
                readable.extend(RESOLVER.iter().chain(NETWORK).map(PathBuf::from));
            }
            writable.push("/dev/null".into());
        }
        let real = |paths: Vec<PathBuf>| paths.iter().flat_map(|it| it.canonicalize()).collect();
        Self {
            readable: real(readable),
            writable: real(writable),
            net,
            is_native: start.swi.is_some(),
        }
    }

    /// Whether calls that landlock decides wait for the supervisor, which names the refused paths. The signal by which
    /// SWI-Prolog alerts a thread would fail such a call. Having it repeated is no remedy with sockets, since that signal
    /// has to end a wait for them.
    pub(super) fn names_paths(&self) -> bool {
        !(self.is_native && self.net)
    }

    pub(super) fn may_write(&self, real: &Path) -> bool {
        self.writable.iter().any(|folder| real.starts_with(folder))
    }

    pub(super) fn may_read(&self, real: &Path) -> bool {
        self.may_write(real) || self.readable.iter().any(|folder| real.starts_with(folder))
    }
}

fn installation(swi: &Swi) -> Vec<PathBuf> {
    let mut paths: Vec<_> = LIBRARIES.iter().map(PathBuf::from).collect();
    paths.extend(swi.packs.iter().chain([&swi.home, &swi.library]).map(PathBuf::from));
    // An installation under a prefix of its own, such as conda's, has its shared libraries there.
    let is_lib = |folder: &&Path| folder.ends_with("lib") || folder.ends_with("lib64");
    if let Some(lib) = Path::new(&swi.home).parent().filter(is_lib) {
        paths.extend([".", "../ssl/openssl.cnf", "../ssl/cacert.pem"].map(|it| lib.join(it)));
    }
    paths
}
