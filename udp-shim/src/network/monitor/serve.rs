//! The monitor's process: a single thread that serves one request after the other.

use super::message::{Answer, Message, Open, Request, Restored};
use super::transport::{MAX_FDS, receive, send};
use super::{MAX_OPEN, PRIVILEGED_PORTS};
use crate::join::Join;
use crate::network::claim::{CLEANUP_TIMEOUT, NAME};
use crate::network::forwarding::Forwarding;
use crate::network::lan::Translations;
use crate::network::open::Opened;
use crate::network::upkeep::{Rounds, UPKEEP_INTERVAL};
use crate::network::{Capture, Gateways, NetworkSpec, OpenDevice, raise_open_files, restore};
use crate::privileges::{self, NEEDED};
use crate::sys;
use crate::tunnel::is_virtual;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FlockOperation, Mode, OFlags, flock, open};
use rustix::io::Errno;
use rustix::process::{DumpableBehavior, getppid, set_dumpable_behavior};
use rustix::thread::{CapabilitySet, set_name};
use std::collections::BTreeMap;
use std::ffi::CString;
use std::fs::DirBuilder;
use std::io;
use std::net::UdpSocket;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The extension of state files.
const STATE_EXTENSION: &str = "state";
/// How often to check whether another monitor has released the folder.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// Needed to join a group at a port below 1024, if the node had it.
const BIND: CapabilitySet = CapabilitySet::NET_BIND_SERVICE;
/// Needed to see the network namespaces of other processes. Dropped after the first request.
const PTRACE: CapabilitySet = CapabilitySet::SYS_PTRACE;

struct Server {
    folder: PathBuf,
    /// The folder, locked while it is open, since only one monitor may manage it.
    lock: Option<OwnedFd>,
    /// The open networks by number, with their names.
    open: BTreeMap<u32, (String, Opened)>,
    last: u32,
    gateways: Gateways,
    translations: Translations,
    log: fn(&str),
}

/// Serves the node at the other end of the socket until that closes, then removes its configuration from the kernel.
/// Writes state files to `folder`, and nothing elsewhere. `log` gets a line for each repair, and for what could not be
/// done. It must not panic, as on a full disk: the monitor has to continue, to remove its configuration.
pub fn serve(socket: OwnedFd, folder: &Path, log: fn(&str)) -> io::Result<()> {
    // These signals end the node, which needs the monitor until it has ended.
    sys::ignore_signals();
    raise_open_files();
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    let node = getppid().map_or(0, |pid| pid.as_raw_nonzero().get());
    set_name(&CString::new(format!("{NAME}{node}"))?)?;
    let mut held = NEEDED | BIND | PTRACE;
    privileges::keep_only(held, None)?;
    let mut server = Server {
        folder: folder.to_owned(),
        lock: None,
        open: BTreeMap::new(),
        last: 0,
        gateways: Gateways::default(),
        translations: Translations::default(),
        log,
    };
    let (mut rounds, mut repaired, mut last) = (Rounds::default(), Instant::now(), Vec::new());
    let ended = loop {
        if let Some(left) = UPKEEP_INTERVAL.checked_sub(repaired.elapsed()) {
            if !server.wait_for_request(socket.as_fd(), left)? {
                continue;
            }
        } else {
            let reports = server.repair(rounds.next_checks_rules());
            // A repair that fails is tried each time, and reported once.
            if reports != last {
                reports.iter().for_each(|report| log(report));
            }
            (last, repaired) = (reports, Instant::now());
            continue;
        }
        let bytes = match receive(socket.as_fd(), false) {
            Ok(Some((bytes, _))) => bytes,
            Ok(None) => break Ok(()),
            Err(e) if e.kind() == io::ErrorKind::ConnectionReset => break Ok(()),
            Err(e) => {
                break Err(io::Error::new(
                    e.kind(),
                    format!("the connection to the node failed: {e}"),
                ));
            }
        };
        let request = match Message::decode(&bytes) {
            Ok(Message::Request(request)) => Ok(request),
            Ok(Message::Answer(_)) => Err("it is a reply, not a request".to_owned()),
            Err(refused) => Err(refused.to_string()),
        };
        let reply = request.and_then(|request| server.answer(request));
        if held.contains(PTRACE) {
            held.remove(PTRACE);
            privileges::keep_only(held, None)?;
        }
        let (answer, fds) = reply.unwrap_or_else(|why| (Answer::Failed(why), Vec::new()));
        // If the node does not receive the reply, it has ended.
        if send_reply(&socket, answer, &fds).is_err() {
            break Ok(());
        }
    };
    server.close_all();
    ended
}

type Reply = Result<(Answer, Vec<OwnedFd>), String>;

impl Server {
    fn answer(&mut self, request: Request) -> Reply {
        match request {
            Request::Restore => {
                self.lock_folder()?;
                Ok((Answer::Restored(self.restore()), Vec::new()))
            }
            Request::Open(open) => self.open(open),
            Request::Close(id) => match self.open.remove(&id) {
                Some(_) => Ok((Answer::Done, Vec::new())),
                None => Err(format!("no tunnel is open with number {id}")),
            },
            Request::Join(spec) => {
                let join = Join::open(&spec).map_err(|e| e.to_string())?;
                Ok((Answer::Done, vec![join.into_socket().into()]))
            }
            Request::Bind(id, at) => {
                let is_allowed = is_virtual(*at.ip()) && (1..PRIVILEGED_PORTS).contains(&at.port());
                if !self.open.contains_key(&id) || !is_allowed {
                    return Err(format!("{at} is no stand-in's address"));
                }
                let bound = UdpSocket::bind(at).and_then(|socket| {
                    socket.set_nonblocking(true)?;
                    Ok(socket)
                });
                Ok((Answer::Done, vec![bound.map_err(|e| e.to_string())?.into()]))
            }
            Request::Device(spec) => {
                let OpenDevice { file, joins_udp } = spec.open().map_err(|e| e.to_string())?;
                Ok((Answer::Device { joins_udp }, vec![file]))
            }
            Request::Gateway(gateway) => {
                self.gateways.set(&gateway).map_err(|e| e.to_string())?;
                Ok((Answer::Done, Vec::new()))
            }
            Request::Tap(spec) => Ok((Answer::Done, spec.open().map_err(|e| e.to_string())?)),
            Request::Translate(translation) => {
                self.translations.set(&translation).map_err(|e| e.to_string())?;
                Ok((Answer::Done, Vec::new()))
            }
            Request::Count(tag) => {
                let counted = self.translations.counted(&tag).map_err(|e| e.to_string())?;
                Ok((Answer::Counted(counted), Vec::new()))
            }
            Request::Untranslate(tag) => {
                self.translations.remove(&tag);
                Ok((Answer::Done, Vec::new()))
            }
            Request::Probe(id, sources) => {
                let Some((name, Opened { config: Some(config), .. })) = self.open.get(&id) else {
                    return Err(format!("no tunnel with rules is open with number {id}"));
                };
                for report in config.set_sources(&sources) {
                    (self.log)(&format!("tunnel {name}: {report}"));
                }
                Ok((config.blocked().map_or(Answer::Done, Answer::Blocked), Vec::new()))
            }
        }
    }

    /// Locks the folder. The monitor of a killed node holds it while it removes its configuration.
    fn lock_folder(&mut self) -> Result<(), String> {
        if self.lock.is_some() {
            return Ok(());
        }
        let error = |e: io::Error| format!("{}: {e}", self.folder.display());
        DirBuilder::new().recursive(true).mode(0o700).create(&self.folder).map_err(error)?;
        let flags = OFlags::DIRECTORY | OFlags::CLOEXEC | OFlags::RDONLY;
        let folder = open(&self.folder, flags, Mode::empty()).map_err(|e| error(e.into()))?;
        let deadline = Instant::now() + CLEANUP_TIMEOUT;
        loop {
            match flock(&folder, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => break,
                Err(Errno::INTR) => {}
                Err(Errno::WOULDBLOCK) if Instant::now() < deadline => {
                    std::thread::sleep(LOCK_RETRY_INTERVAL);
                }
                Err(Errno::WOULDBLOCK) => {
                    return Err(format!(
                        "{}: a killed node's changes to the kernel are still being undone after \
                         {} s, by a process called {NAME}…: try again; if it hangs, end it, and \
                         then `synod doctor --fix-network`",
                        self.folder.display(),
                        CLEANUP_TIMEOUT.as_secs()
                    ));
                }
                Err(e) => return Err(error(e.into())),
            }
        }
        self.lock = Some(folder);
        Ok(())
    }

    /// Waits for a request. Returns false after the timeout, which applies only if something may need repairs.
    fn wait_for_request(&mut self, socket: BorrowedFd<'_>, time: Duration) -> io::Result<bool> {
        let needs_upkeep = !self.open.is_empty() || self.forwardings().next().is_some();
        let time = needs_upkeep.then(|| Timespec::try_from(time).unwrap_or_default());
        match poll(&mut [PollFd::new(&socket, PollFlags::IN)], time.as_ref()) {
            Err(Errno::INTR) => Ok(false),
            ready => Ok(ready? > 0),
        }
    }

    /// Restores what other programs have removed, and returns descriptions of that.
    fn repair(&mut self, with_rules: bool) -> Vec<String> {
        let failed: Vec<_> = self.forwardings().filter_map(|it| it.repair().err()).collect();
        let configs =
            self.open.values().filter_map(|(name, opened)| Some((name, opened.config.as_ref()?)));
        let reports = configs.flat_map(|(name, config)| {
            let reports = config.repair(with_rules).into_iter();
            reports.map(move |report| format!("tunnel {name}: {report}"))
        });
        reports.chain(failed.iter().map(io::Error::to_string)).collect()
    }

    fn forwardings(&mut self) -> impl Iterator<Item = &mut Forwarding> {
        self.gateways.forwardings().chain(self.translations.forwardings())
    }

    /// Removes what state files list of networks that are not open.
    fn restore(&self) -> Vec<Restored> {
        let files = std::fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let paths = files.map(|file| file.path());
        let is_open =
            |path: &PathBuf| self.open.values().any(|(name, _)| self.state_file(name) == *path);
        let left = paths.filter(|path| path.extension().is_some_and(|it| it == STATE_EXTENSION));
        let restored = left
            .filter(|path| !is_open(path))
            .map(|path| (path.display().to_string(), restore(&path).map_err(|e| e.to_string())));
        let mut restored: Vec<_> = restored.collect();
        // A reply has limited space, so errors come first.
        restored.sort_by_key(|(_, restored)| restored.is_ok());
        restored
    }

    fn state_file(&self, name: &str) -> PathBuf {
        // A name contains no dot, so this replaces nothing.
        self.folder.join(name).with_extension(STATE_EXTENSION)
    }

    /// Closes all networks, and reports what could not be removed, since the node has ended.
    fn close_all(&mut self) {
        // The next monitor of the folder must not begin before forwarding is turned off.
        (self.gateways, self.translations) = Default::default();
        for (name, opened) in std::mem::take(&mut self.open).into_values() {
            drop(opened);
            let state = self.state_file(&name);
            if state.exists() {
                (self.log)(&format!(
                    "tunnel {name}: some changes to the kernel could not be undone: {} lists \
                     them; `synod doctor --fix-network`, or the next start, tries again",
                    state.display()
                ));
            }
        }
    }

    fn open(&mut self, open: Open) -> Reply {
        self.lock_folder()?;
        let Open { name, tag, groups, address, capture, idle, tcp } = open;
        let idle = Duration::from_secs(idle.into());
        if self.open.len() >= MAX_OPEN {
            return Err(format!("{MAX_OPEN} tunnels are open, which is the limit"));
        }
        if self.open.values().any(|(other, _)| *other == name) {
            return Err(format!("the tunnel {name} is open already"));
        }
        let state = self.state_file(&name);
        let spec = NetworkSpec { groups, address, capture, ttl: 0, tag, state, idle, tcp };
        let mut opened = Opened::open(&spec).map_err(|e| e.to_string())?;
        let opened_raws = std::mem::take(&mut opened.raws);
        let raws = opened_raws.len() as u8;
        let captures = std::mem::take(&mut opened.captures).into_iter().map(Capture::into_fd);
        let fds = captures.chain(opened_raws.into_iter().map(OwnedFd::from)).collect::<Vec<_>>();
        let remarks = opened.remarks.drain(..).map(|remark| remark.text).collect();
        self.last = self.last.wrapping_add(1);
        let (id, mode) = (self.last, opened.mode);
        self.open.insert(id, (name, opened));
        Ok((Answer::Opened { id, mode, raws, remarks }, fds))
    }
}

/// Sends a reply with its file descriptors, in several messages if there are many.
fn send_reply(socket: &OwnedFd, answer: Answer, fds: &[OwnedFd]) -> io::Result<()> {
    let fds: Vec<_> = fds.iter().map(AsFd::as_fd).collect();
    let mut parts: Vec<_> = fds.chunks(MAX_FDS).collect();
    let last = parts.pop().unwrap_or_default();
    let more = Message::Answer(Answer::More).encode();
    parts.into_iter().try_for_each(|part| send(socket.as_fd(), &more, part))?;
    send(socket.as_fd(), &Message::Answer(answer).encode(), last)
}
