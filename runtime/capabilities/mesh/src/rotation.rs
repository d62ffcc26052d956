//! Changing a network's shared key: one member makes the next one and gives it to the others, and when all who are there
//! have it, the space says that it counts. Who was away asks for it when it is back, even before the space
//! has told it of the key.

use super::admission::space_shared_with;
use super::epochs::{
    Epoch, Secrets, Step, epochs_of, hash_of, later, missing, next_step, predicate, read_key,
    usable,
};
use super::join::commit;
use super::plane::Key;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::clock::unix_micros;
use synod_api::hex::{fixed, hex};
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{PeerId, Stream};
use synod_core::command::Op;
use synod_core::kb::End;
use synod_core::transaction::Draft;
use synod_net::{Net, receive_json, send_json};
use synod_space::Space;
use synod_store::folder::{make, random_key, write_bare_json};

/// The protocol by which members give each other keys.
pub(crate) const STREAM: &str = "synod/network-keys/1";
/// How long a key is used, if nobody says otherwise.
const VALID: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long members that are there may take to get the next key.
const PATIENCE: Duration = Duration::from_secs(30);
/// Keys that a node keeps.
const MAX_SECRETS: usize = 8;

/// What one member sends, and what the other answers.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Keys {
    /// The space's id, and the network's name.
    #[serde(default)]
    space: String,
    #[serde(default)]
    network: String,
    /// Keys, by their numbers.
    #[serde(default)]
    keys: BTreeMap<u64, String>,
    /// The numbers of those that the sender wants.
    #[serde(default)]
    wanted: Vec<u64>,
    /// The sender also wants the newest keys after this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    after: Option<u64>,
}

/// The keys that this node has, and what it does about the next one.
#[derive(Debug)]
pub(crate) struct Rotation {
    file: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    secrets: Secrets,
    /// The epochs, and the index at which they were read.
    epochs: Vec<Epoch>,
    version: u64,
    /// Keys of which the space has not told yet, by who has given them. Nothing vouches for them, so they are not stored,
    /// and displace no other.
    heard: BTreeMap<PeerId, Secrets>,
    /// Who has got the newest key from this node.
    given: BTreeSet<PeerId>,
    /// The newest key, as long as it is not used, and since when this node has known of it.
    waiting: Option<(u64, Instant)>,
    /// Whether this node has made that key.
    is_maker: bool,
    /// Whether a user wants another key, and how long it is to be used.
    wanted: Option<Option<Duration>>,
}

impl State {
    fn newest(&self) -> u64 {
        self.epochs.first().map_or(0, |epoch| epoch.number)
    }

    fn later_keys(&self) -> Vec<Key> {
        let all = self.heard.values().flat_map(|keys| later(keys, self.newest()).into_values());
        all.collect::<BTreeSet<Key>>().into_iter().collect()
    }
}

/// A network of a space, with the members that are connected.
#[derive(Clone, Copy)]
pub(crate) struct Group<'a> {
    pub(crate) net: &'a Net,
    pub(crate) space: &'a Space,
    pub(crate) network: &'a str,
    pub(crate) connected: &'a [PeerId],
    /// Whether this node is the one that looks after the key.
    pub(crate) is_first: bool,
}

impl Group<'_> {
    /// Reads the epochs, and the index of the space.
    async fn epochs(self) -> Option<(u64, Vec<Epoch>)> {
        let name = self.network.to_owned();
        self.space.read_state(move |state| (state.index(), epochs_of(state, &name))).await
    }
}

impl Rotation {
    /// Reads the keys that this node has.
    pub(crate) fn open(file: PathBuf) -> Result<Self, ErrorBody> {
        let secrets = match std::fs::read(&file) {
            Ok(bytes) => synod_store::json::decode::<BTreeMap<u64, String>>(&bytes)
                .map_err(|e| error(Code::Disk, format!("{}: {e}", file.display())))?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
            Err(e) => return Err(error(Code::Disk, format!("{}: {e}", file.display()))),
        };
        let state = State { secrets: read_keys(&secrets), ..State::default() };
        Ok(Self { file, state: Mutex::new(state) })
    }

    /// Has another key made.
    pub(crate) fn want(&self, valid: Option<Duration>) {
        self.state.lock().wanted = Some(valid);
    }

    /// The key that counts.
    pub(crate) fn current(&self) -> Option<Epoch> {
        self.state.lock().epochs.iter().find(|epoch| epoch.from > 0).copied()
    }

    /// The number of the newest key that the space has told of. `None` until the space was read.
    pub(crate) fn newest(&self) -> Option<u64> {
        let state = self.state.lock();
        (state.version > 0).then(|| state.newest())
    }

    /// Notes the keys that a member has after that one. Returns whether they are news.
    pub(crate) fn hear(&self, peer: PeerId, keys: Secrets) -> bool {
        let mut state = self.state.lock();
        let before = state.later_keys();
        state.heard.insert(peer, keys);
        state.later_keys() != before
    }

    /// The keys that members have, and of which the space has not told yet.
    pub(crate) fn later_keys(&self) -> Vec<Key> {
        self.state.lock().later_keys()
    }

    /// Follows the space, and exchanges keys with the others. Returns those that may be used, the one that counts first.
    pub(crate) async fn follow(&self, group: Group<'_>) -> Vec<Key> {
        // While the space is closed, the keys stay as they are.
        if let Some((version, epochs)) = group.epochs().await {
            let lacking = missing(&epochs, &self.note(version, &epochs));
            if !lacking.is_empty() {
                self.fetch(group, &lacking).await;
            }
            self.share(group, &epochs).await;
        }
        let mut state = self.state.lock();
        state.heard.retain(|peer, _| group.space.admits(&peer.to_bytes()));
        let keys = usable(&state.epochs, &state.secrets);
        // Those that the space has told of may be so old that nobody has them.
        if keys.is_empty() { state.later_keys() } else { keys }
    }

    /// Notes the epochs. Returns the keys that this node has.
    fn note(&self, version: u64, epochs: &[Epoch]) -> Secrets {
        let mut state = self.state.lock();
        state.version = version;
        state.epochs = epochs.to_vec();
        let newest = epochs.first().filter(|epoch| epoch.from == 0).map(|epoch| epoch.number);
        if state.waiting.map(|(number, _)| number) != newest {
            state.waiting = newest.map(|number| (number, Instant::now()));
            state.given.clear();
        }
        state.is_maker &= newest.is_some();
        // Who has given a key may be away by the time that the space tells of it.
        let heard = state.heard.values().flatten();
        let is_lacking = |number: u64, secret: &Key| {
            let mut lacking = missing(epochs, &state.secrets).into_iter();
            lacking.any(|of| of.number == number && of.hash == hash_of(secret))
        };
        let confirmed: Secrets =
            heard.filter(|(n, secret)| is_lacking(**n, secret)).map(|(n, it)| (*n, *it)).collect();
        drop(state);
        if !confirmed.is_empty() {
            self.keep(confirmed);
        }
        self.state.lock().secrets.clone()
    }

    /// Asks the others for keys.
    async fn fetch(&self, group: Group<'_>, lacking: &[Epoch]) {
        for peer in group.connected {
            let wanted = lacking.iter().map(|epoch| epoch.number).collect();
            let Ok(answer) = exchange(group, *peer, Keys { wanted, ..Keys::default() }).await
            else {
                continue;
            };
            let mut keys = read_keys(&answer.keys);
            keys.retain(|number, secret| {
                lacking.iter().any(|of| of.number == *number && of.hash == hash_of(secret))
            });
            let has_all = keys.len() == lacking.len();
            self.keep(keys);
            if has_all {
                return;
            }
        }
    }

    /// Gives the newest key to those who are there, before it counts.
    async fn share(&self, group: Group<'_>, epochs: &[Epoch]) {
        let (secret, given) = {
            let state = self.state.lock();
            let newest = epochs.first().filter(|epoch| epoch.from == 0 && state.is_maker);
            let secret =
                newest.and_then(|epoch| Some((epoch.number, *state.secrets.get(&epoch.number)?)));
            (secret, state.given.clone())
        };
        let Some((number, secret)) = secret else { return };
        for peer in group.connected.iter().filter(|peer| !given.contains(*peer)) {
            let keys = BTreeMap::from([(number, hex(&secret))]);
            if exchange(group, *peer, Keys { keys, ..Keys::default() }).await.is_ok() {
                self.state.lock().given.insert(*peer);
            }
        }
    }

    /// Makes the next key, or has it used, if it is time for that and this node's task. To be called after [`Self::follow`].
    pub(crate) async fn advance(&self, group: Group<'_>) -> Result<(), ErrorBody> {
        let (version, epochs) = {
            let state = self.state.lock();
            (state.version, state.epochs.clone())
        };
        let now = unix_micros() / 1000;
        let step = self.choose(group, &epochs, now);
        let mut epoch = match step {
            Step::Nothing => return Ok(()),
            Step::Make(number) => {
                let secret = random_key().map_err(|e| error(Code::Internal, e.to_string()))?;
                let valid = {
                    let mut state = self.state.lock();
                    let before = epochs.first().map(|epoch| Duration::from_millis(epoch.valid));
                    state.wanted.take().flatten().or(before).unwrap_or(VALID)
                };
                self.keep(Secrets::from([(number, secret)]));
                let valid = u64::try_from(valid.as_millis()).unwrap_or(u64::MAX >> 1);
                Epoch {
                    number,
                    hash: hash_of(&secret),
                    from: 0,
                    valid,
                    order: 0,
                    is_exposed: false,
                }
            }
            Step::Begin => match epochs.first() {
                Some(newest) => Epoch { from: now, ..*newest },
                None => return Ok(()),
            },
        };
        if epochs.is_empty() {
            // Nobody has to wait for the first key.
            epoch.from = now;
        }
        // The one that counts stays, since others may still use it.
        let old = epochs.iter().filter(|epoch| epoch.from > 0).skip(1);
        let replaced = epochs.iter().filter(|known| known.from == 0);
        let retract = |it: &Epoch| Op::Retract { predicate: predicate(), order: it.order };
        let mut ops: Vec<Op> = old.chain(replaced).map(retract).collect();
        let fact = epoch.term(group.network).encode();
        let fact = fact.map_err(|e| error(Code::Internal, e.to_string()))?.into();
        ops.push(Op::Assert { end: End::Last, fact });
        if commit(group.space, Draft { version, reads: vec![read_key()], ops }).await? {
            let mut state = self.state.lock();
            state.is_maker = matches!(step, Step::Make(_));
            // The key is older than its new fact, which hides a removal that came just before.
            if step == Step::Begin && group.space.membership().last_removal() > version {
                state.wanted.get_or_insert(None);
            }
        }
        Ok(())
    }

    fn choose(&self, group: Group<'_>, epochs: &[Epoch], now: u64) -> Step {
        let state = self.state.lock();
        let waited = state.waiting.map_or(Duration::ZERO, |(_, since)| since.elapsed());
        let has_newest = missing(epochs, &state.secrets).first() != epochs.first();
        let is_ready = match state.is_maker {
            true => {
                let have_all = group.connected.iter().all(|peer| state.given.contains(peer));
                have_all || waited >= PATIENCE
            }
            // Whoever made it is gone.
            false => group.is_first && has_newest && waited >= 2 * PATIENCE,
        };
        match next_step(epochs, now, state.wanted.is_some(), is_ready) {
            Step::Make(_) if !group.is_first && state.wanted.is_none() => Step::Nothing,
            // One that nobody has any more is replaced.
            Step::Nothing if group.is_first && !has_newest && waited >= 2 * PATIENCE => {
                Step::Make(epochs.first().map_or(1, |newest| newest.number + 1))
            }
            step => step,
        }
    }

    /// Keeps keys, also for the next start.
    fn keep(&self, keys: Secrets) {
        let mut state = self.state.lock();
        state.secrets.extend(keys);
        while state.secrets.len() > MAX_SECRETS {
            state.secrets.pop_first();
        }
        let secrets: BTreeMap<u64, String> =
            state.secrets.iter().map(|(number, secret)| (*number, hex(secret))).collect();
        let folder = self.file.parent().map_or(Ok(()), make);
        if let Err(e) = folder.and_then(|()| write_bare_json(&self.file, &secrets)) {
            tracing::error!("cannot store the key of a private network: {e}");
        }
    }

    /// Answers another member.
    fn answer(&self, request: &Keys) -> Keys {
        let mut given = read_keys(&request.keys);
        // One that this node has already is not replaced by what somebody says.
        given.retain(|number, _| !self.state.lock().secrets.contains_key(number));
        if !given.is_empty() {
            self.keep(given);
        }
        let state = self.state.lock();
        let wanted = request
            .wanted
            .iter()
            .filter_map(|number| Some((*number, hex(state.secrets.get(number)?))));
        let mut keys: BTreeMap<u64, String> = wanted.collect();
        if let Some(after) = request.after {
            // This node may have been away as well.
            let heard = state.heard.values().flat_map(|keys| later(keys, state.newest()));
            let all: Secrets = heard.chain(state.secrets.clone()).collect();
            keys.extend(later(&all, after).iter().map(|(number, secret)| (*number, hex(secret))));
        }
        Keys { keys, ..Keys::default() }
    }
}

/// Serves a stream of another member. `find` returns the keys of a network of a space.
pub(crate) async fn serve<N: AsRef<Rotation>>(
    net: &Net,
    peer: PeerId,
    mut stream: Stream,
    find: impl Fn([u8; 32], &str) -> io::Result<Arc<N>>,
) -> io::Result<()> {
    let request: Keys = receive_json(&mut stream).await?;
    let id = space_shared_with(peer, &request.space, net)?;
    let network = find(id, &request.network)?;
    let answer = N::as_ref(&network).answer(&request);
    send_json(&mut stream, &answer).await
}

/// Asks a member of a space's network for the keys that it has after the one with this number.
pub(crate) async fn ask_later(
    net: &Net,
    of: ([u8; 32], &str),
    peer: PeerId,
    known: u64,
) -> io::Result<Secrets> {
    let answer = ask(net, of, peer, Keys { after: Some(known), ..Keys::default() }).await?;
    Ok(later(&read_keys(&answer.keys), known))
}

async fn exchange(group: Group<'_>, peer: PeerId, request: Keys) -> io::Result<Keys> {
    ask(group.net, (group.space.id(), group.network), peer, request).await
}

async fn ask(net: &Net, of: ([u8; 32], &str), peer: PeerId, request: Keys) -> io::Result<Keys> {
    let bridge = net.bridge().ok_or_else(|| io::Error::other("there is no network"))?;
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    let (space, network) = (hex(&of.0), of.1.to_owned());
    send_json(&mut stream, &Keys { space, network, ..request }).await?;
    receive_json(&mut stream).await
}

fn read_keys(keys: &BTreeMap<u64, String>) -> Secrets {
    keys.iter().filter_map(|(number, key)| Some((*number, fixed(key)?))).collect()
}
