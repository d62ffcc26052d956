//! Keeps the [`Proof`] by which a replica serves its space, and closes the space to requests while it has none.

use crate::cluster_config::ClusterConfig;
use parking_lot::Mutex;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::MemberRole;
use synod_core::group::Listed;
use synod_core::group::forming::{Proof, Sighting, is_outnumbered};
use synod_space::Space;
use synod_store::files::CLUSTER;
use synod_store::folder::replace_file;
use tokio::task::spawn_blocking;

/// Whether this node may serve the space of its cluster.
pub(crate) struct Confirmation {
    config: ClusterConfig,
    file: PathBuf,
    known: Mutex<Known>,
    /// Held while the file is written.
    saving: Mutex<()>,
    /// Whether the node has started without the space, and so has nothing to recover.
    is_new: bool,
}

#[derive(Default)]
struct Known {
    /// The id of the space that the proof is about.
    space: [u8; 32],
    proof: Proof,
    /// The names of the listed replicas that have another space.
    apart: String,
    is_outnumbered: bool,
}

impl Confirmation {
    /// `folder` is where the space is, or will be.
    pub(crate) fn new(config: &ClusterConfig, folder: &Path) -> Self {
        let (config, file) = (config.clone(), folder.join(CLUSTER));
        Self {
            config,
            file,
            known: Mutex::default(),
            saving: Mutex::default(),
            is_new: !folder.exists(),
        }
    }

    pub(crate) fn is_of(&self, space: &str) -> bool {
        self.config.space == space
    }

    pub(crate) fn proof(&self) -> Proof {
        self.known.lock().proof
    }

    /// Called for a space that was just opened, before any request or agent can find it.
    pub(crate) fn begin(&self, space: &Space) {
        let stored = std::fs::read_to_string(&self.file).unwrap_or_default();
        let proofs = [Proof::Majority, Proof::Recovered, Proof::Disputed];
        let proof = proofs.into_iter().find(|it| self.text_of(space.id(), *it) == stored);
        let proof = proof.unwrap_or_default();
        let mut known = self.known.lock();
        *known = Known { space: space.id(), proof, ..Known::default() };
        space.voters().set_listed(Listed::default());
        let why = "this replica is comparing its space with that of the others: try again";
        space.voters().set_unconfirmed((!proof.serves()).then(|| why.to_owned()));
    }

    /// Opens or closes the space to requests. `apart` names the replicas that have another one.
    pub(crate) async fn judge(self: &Arc<Self>, space: &Space, listed: &[Sighting], apart: String) {
        let membership = space.membership();
        let voters =
            membership.members().values().filter(|it| it.part == MemberRole::Voter).count();
        let (before, proof) = {
            let mut known = self.known.lock();
            if known.space != space.id() {
                return;
            }
            let (before, is_outnumbered) = (known.proof, is_outnumbered(listed));
            let proof = before.after(listed, voters, self.config.voters);
            let is_news = apart != known.apart && !apart.is_empty();
            *known = Known { space: space.id(), proof, apart, is_outnumbered };
            let why = (!proof.serves()).then(|| self.why_not(&known, listed, voters));
            if let Some(why) = why.as_ref().filter(|_| is_news) {
                tracing::error!("the space {} is not served: {why}", space.name());
            }
            space.voters().set_unconfirmed(why);
            (before, proof)
        };
        if proof != before
            && let Err(e) = self.save().await
        {
            tracing::warn!("{} was not written: {e}", self.file.display());
        }
    }

    /// Fails if a recovery would make this node serve beside a majority.
    pub(crate) fn check_recovery(&self) -> Result<(), ErrorBody> {
        let known = self.known.lock();
        match known.is_outnumbered {
            true => Err(error(Code::Quorum, self.why_outnumbered(&known))),
            false => Ok(()),
        }
    }

    /// Serves the space from now on, because a person has chosen it.
    pub(crate) async fn recover(self: &Arc<Self>, space: &Space) -> Result<(), ErrorBody> {
        {
            let mut known = self.known.lock();
            known.proof = Proof::Recovered;
            space.voters().set_unconfirmed(None);
        }
        self.save().await.map_err(|e| {
            let file = self.file.display();
            let text =
                format!("the space is recovered, but only until the node restarts: {file}: {e}");
            error(Code::Disk, text)
        })
    }

    pub(crate) fn split_warning(&self) -> Option<String> {
        let (known, name) = (self.known.lock(), &self.config.space);
        (known.proof.serves() && !known.apart.is_empty()).then(|| {
            format!(
                "{name}: there is another space of that name on {}, as after a restore: start that \
                 replica on an empty data folder",
                known.apart
            )
        })
    }

    fn why_outnumbered(&self, known: &Known) -> String {
        let (name, apart) = (&self.config.space, &known.apart);
        format!(
            "most listed replicas are in another space {name} than this one ({apart}), as after a restore. To join \
             them, stop this replica, move its data folder away, and start it again. To keep this replica's data \
             instead, stop all others and start them on empty data folders"
        )
    }

    fn why_not(&self, known: &Known, listed: &[Sighting], voters: usize) -> String {
        let (name, apart, wanted) = (&self.config.space, &known.apart, self.config.voters);
        let (members, all) =
            (listed.iter().filter(|it| **it == Sighting::Member).count(), listed.len());
        if known.is_outnumbered {
            self.why_outnumbered(known)
        } else if !apart.is_empty() {
            format!(
                "the listed replicas have different spaces named {name}, as after a restore: this one differs from \
                 that of {apart}. Choose the replica whose data to keep, and start the others on empty data folders"
            )
        } else if members * 2 > all {
            format!(
                "the cluster is still forming, and {voters} of its {wanted} replicas vote: try again"
            )
        } else {
            let last_resort = match self.is_new {
                true => String::new(),
                false => {
                    format!(". If they are lost for good, run `synod space recover {name}` here")
                }
            };
            format!(
                "the cluster is still forming: {members} of the {all} listed replicas are known to be in this space, \
                 and it needs a majority. Start the others; after a restore, on empty data folders{last_resort}"
            )
        }
    }

    /// The contents of the file. A proof holds for one space and one list.
    fn text_of(&self, space: [u8; 32], proof: Proof) -> String {
        let word = match proof {
            Proof::Missing => "missing",
            Proof::Disputed => "disputed",
            Proof::Majority => "majority",
            Proof::Recovered => "recovered",
        };
        let peers: Vec<_> = self.config.peers.iter().map(ToString::to_string).collect();
        format!("{word} {} {}\n", hex(&space), peers.join(","))
    }

    async fn save(self: &Arc<Self>) -> io::Result<()> {
        let this = Arc::clone(self);
        let save = move || {
            let _guard = this.saving.lock();
            let Known { space, proof, .. } = *this.known.lock();
            replace_file(&this.file, this.text_of(space, proof).as_bytes())
        };
        spawn_blocking(save).await.map_err(io::Error::other)?
    }
}
