//! Tests of the whole way of a space: from its folder into a backup, and into another folder.

use crate::archive::{Archive, Volume};
use crate::error::ArchiveError;
use crate::index::{Base, SpaceEntry};
use crate::producer::{Label, Producer};
use crate::source::Source;
use crate::space::{Founder, RestoreSpace, RestoreSpaceError};
use crate::target::{Target, TargetError};
use bytes::Bytes;
use std::fs;
use std::path::{Path, PathBuf};
use synod_core::apply::State;
use synod_core::command::{Admit, Batch, Checkpoint, Command, Signature};
use synod_core::group::Mark;
use synod_core::log::{Entry, HardState, Limits, Log, Position};
use synod_core::order::Members;
use synod_net::verify::verify;
use synod_store::FsDisk;
use synod_store::folder::{make, write_imported};
use synod_store::past::{At, Past};
use synod_store::snapshots::Snapshots;

const ID: [u8; 32] = [7; 32];
/// The entry that is a checkpoint, and so its index.
const CHECKPOINT: u64 = 5;

/// A data folder with the space `bank`, whose log has one command in each entry.
struct Bank {
    root: tempfile::TempDir,
    state: State,
    log: Log<FsDisk>,
}

impl Bank {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("spaces/bank");
        make(&folder).unwrap();
        write_imported(&folder, "bank", ID).unwrap();
        let disk = FsDisk::new(&folder);
        let start = Position::default();
        let log = Log::create(disk, Path::new("log"), ID, start, Limits::default()).unwrap();
        Self { root, state: State::new(ID), log }
    }

    fn disk(&self) -> FsDisk {
        FsDisk::new(self.root.path().join("spaces/bank"))
    }

    fn at(&self) -> Position {
        Position { term: 3, index: self.state.index() }
    }

    /// Appends commands up to an index: an admission, a checkpoint, and modules.
    fn grow(&mut self, to: u64) {
        for index in self.state.index() + 1..=to {
            let command = match index {
                1 => Command::Admit(Admit {
                    peer: Bytes::from_static(b"alpha"),
                    node: "alpha".to_owned(),
                    nonce: [0; 16],
                    ticket: None,
                    after: 0,
                }),
                CHECKPOINT => Command::Checkpoint(self.checkpoint()),
                _ => {
                    let (name, text) = (format!("m{index}"), "p.".repeat(500));
                    Command::PublishModule { name, text, after: 0 }
                }
            };
            let commands = vec![command.encode()];
            self.state.apply(index, &commands[0]);
            let data = Batch { time: index, tags: Vec::new(), commands }.encode();
            self.log.append(&[Entry { term: 3, index, kind: 0, data }], None).unwrap();
        }
        let state = HardState { term: 3, vote: 1, commit: to };
        self.log.append(&[], Some(state)).unwrap();
        self.log.sync().unwrap();
    }

    /// A checkpoint of the present state that its only voter has signed, somehow.
    fn checkpoint(&self) -> Checkpoint {
        let (peer, bytes) = (Bytes::from_static(b"alpha"), Bytes::from_static(b"signed"));
        let signatures = vec![Signature { member: 1, peer, bytes }];
        Checkpoint { generation: 0, mark: Mark::of(&self.state), signatures }
    }

    fn snapshot(&mut self) {
        let snapshots = Snapshots::read_only(self.disk(), ID);
        snapshots.write_with(&mut self.state.clone(), self.at(), &Members::of_voters([1])).unwrap();
    }

    fn back_up(&self, to: &Path, is_full: bool) -> Result<Volume, TargetError> {
        let (mut target, base) = Target::open(to, is_full, |_| Ok(()))?;
        for item in self.items(base) {
            // As they arrive from a socket.
            item.chunks(1000).try_for_each(|chunk| target.push(chunk))?;
        }
        target.finish(&[])
    }

    fn items(&self, base: Base) -> Vec<Vec<u8>> {
        let reader = self.log.reader();
        let mut source = Source::default();
        let entry = SpaceEntry::new("bank", ID, Some(self.state.index()));
        source.add_space(self.root.path(), entry, &reader).unwrap();
        let id = synod_store::folder::random().unwrap();
        let label = Label { id, made: String::new(), node: "alpha".to_owned(), only: None };
        let mut producer = Producer::new(source, label, base);
        std::iter::from_fn(|| producer.next_item().unwrap()).collect()
    }
}

/// Restores the space for a node `beta`. Returns its folder.
fn restore(from: &Path, recent: bool) -> Result<(tempfile::TempDir, PathBuf), RestoreSpaceError> {
    let archive = Archive::open(from)?;
    let root = tempfile::tempdir().unwrap();
    let folder = root.path().join("new");
    fs::create_dir(&folder).unwrap();
    let founder = Founder { peer: Bytes::from_static(b"beta"), node: "beta".to_owned() };
    let restore = RestoreSpace {
        archive: &archive,
        space: &archive.index().spaces[0],
        name: "new",
        founder: Some(founder),
        recent,
        now: 1_000,
        progress: &mut |_| true,
    };
    restore.run(&folder)?;
    Ok((root, folder))
}

/// Returns the commands after an index.
fn commands(folder: &Path, after: u64) -> Vec<Bytes> {
    let past = Past::of_folder(folder).unwrap();
    let (state, mut commands) = past.state_before(At::Index(after)).unwrap();
    assert_eq!(state.index(), after);
    std::iter::from_fn(|| commands.next_command().unwrap()).map(|(_, command)| command).collect()
}

#[test]
fn a_log_that_has_lost_its_last_records_replaces_no_backup() {
    let mut bank = Bank::new();
    bank.grow(10);
    let file = bank.root.path().join("a.synod");
    bank.back_up(&file, false).unwrap();
    let segment = bank.disk().root().join("log").join(&bank.log.reader().files()[0].file);
    let mut old = fs::read(&segment).unwrap();
    bank.grow(20);
    old.resize(fs::read(&segment).unwrap().len(), 0);
    fs::write(&segment, old).unwrap();
    let backed_up = bank.back_up(&file, false);
    let Err(TargetError::Incomplete(aside)) = backed_up else { panic!("{backed_up:?}") };
    assert!(Archive::open(&aside).unwrap().check_logs(false).is_err());
    restore(&file, false).unwrap();
}

#[test]
fn a_restored_log_has_the_same_commands_in_a_space_of_its_own() {
    let mut bank = Bank::new();
    bank.grow(20);
    let file = bank.root.path().join("a.synod");
    bank.back_up(&file, false).unwrap();
    let (_root, folder) = restore(&file, false).unwrap();
    // The old signatures would be invalid in it.
    let verified = verify(&folder).unwrap();
    assert_ne!(verified.id, synod_api::hex::hex(&ID));
    let (old, new) = (commands(&bank.root.path().join("spaces/bank"), 0), commands(&folder, 0));
    for (index, (old, new)) in (1..).zip(old.iter().zip(&new)) {
        assert_eq!(old == new, index != CHECKPOINT, "{index}");
        assert_eq!(old.len(), new.len());
    }
    let state = Past::of_folder(&folder).unwrap().state_at(At::Index(new.len() as u64)).unwrap();
    assert_eq!(state.modules().len(), 18);
    let members: Vec<_> = state.membership().members().iter().collect();
    assert!(matches!(members[..], [(2, member)] if member.node == "beta"), "{members:?}");
    assert_eq!(state.membership().generation(), 1);
}

#[test]
fn a_log_that_was_cut_begins_with_its_oldest_snapshot() {
    let mut bank = Bank::new();
    bank.grow(8);
    bank.snapshot();
    let before = bank.at();
    // As retention leaves it.
    fs::remove_dir_all(bank.root.path().join("spaces/bank/log")).unwrap();
    bank.log = Log::create(bank.disk(), Path::new("log"), ID, before, Limits::default()).unwrap();
    bank.grow(12);
    bank.snapshot();
    bank.grow(15);
    let file = bank.root.path().join("a.synod");
    bank.back_up(&file, false).unwrap();
    for (recent, after) in [(false, 8), (true, 12)] {
        let (_root, folder) = restore(&file, recent).unwrap();
        verify(&folder).unwrap();
        let new = commands(&folder, after);
        let old = commands(&bank.root.path().join("spaces/bank"), after);
        assert_eq!(new[..old.len()], old);
        assert!(Past::of_folder(&folder).unwrap().state_before(At::Index(after - 1)).is_err());
    }
}

#[test]
fn a_log_that_was_cut_and_has_lost_its_snapshots_replaces_no_backup() {
    let mut bank = Bank::new();
    bank.grow(8);
    let file = bank.root.path().join("a.synod");
    bank.back_up(&file, false).unwrap();
    let before = bank.at();
    fs::remove_dir_all(bank.root.path().join("spaces/bank/log")).unwrap();
    bank.log = Log::create(bank.disk(), Path::new("log"), ID, before, Limits::default()).unwrap();
    make(&bank.root.path().join("spaces/bank/snapshots")).unwrap();
    bank.grow(12);
    let backed_up = bank.back_up(&file, false);
    let Err(TargetError::Incomplete(aside)) = backed_up else { panic!("{backed_up:?}") };
    assert!(Archive::open(&aside).unwrap().check_logs(false).is_err());
    restore(&file, false).unwrap();
}

#[test]
fn a_backup_goes_on_only_from_files_that_have_grown() {
    let mut bank = Bank::new();
    bank.grow(200);
    let folder = bank.root.path().join("backups/");
    let first = bank.back_up(&folder, false).unwrap();
    bank.grow(201);
    let second = bank.back_up(&folder, false).unwrap();
    assert!(first.bytes > 200_000 && second.bytes < 3_000, "{} {}", first.bytes, second.bytes);
    // Another log under the same name is copied as a whole.
    let mut other = Bank::new();
    other.grow(3);
    other.grow(300);
    let third = other.back_up(&folder, false).unwrap();
    assert!(third.index.previous.is_none() && third.bytes > 300_000);
    for (name, index) in [("000001", 200), ("000002", 201), ("000003", 300)] {
        let (_root, restored) = restore(&folder.join(format!("{name}.synod")), false).unwrap();
        assert!(commands(&restored, 0).len() > index, "{name}");
    }
    fs::remove_file(folder.join("000001.synod")).unwrap();
    let missing = Archive::open(&folder.join("000002.synod"));
    assert!(matches!(missing, Err(ArchiveError::Missing(_))));
    fs::remove_file(folder.join("000003.synod")).unwrap();
    assert!(bank.back_up(&folder, false).unwrap_err().to_string().contains("--full"));
}

#[test]
fn a_backup_that_is_behind_takes_the_place_of_none_until_it_is_renamed() {
    let (mut bank, mut stale) = (Bank::new(), Bank::new());
    bank.grow(9);
    stale.grow(4);
    for (name, is_full) in [("a.synod", false), ("next/", false), ("full/", true)] {
        let to = bank.root.path().join(name);
        let index = || Archive::open(&to).unwrap().index().spaces[0].index;
        bank.back_up(&to, is_full).unwrap();
        let refused = stale.back_up(&to, is_full).unwrap_err();
        let message = refused.to_string();
        let TargetError::Behind { aside, path, .. } = refused else { panic!("{message}") };
        assert!(message.ends_with(&format!("mv {} {}", aside.display(), path.display())));
        assert_eq!(index(), Some(9), "{name}");
        fs::rename(aside, path).unwrap();
        assert_eq!(index(), Some(4), "{name}");
        stale.back_up(&to, is_full).unwrap();
    }
}

#[test]
fn what_arrives_damaged_or_ends_early_is_not_kept() {
    let mut bank = Bank::new();
    bank.grow(3);
    let file = bank.root.path().join("a.synod");
    let whole = bank.items(Base::default()).concat();
    let write = |bytes: &[u8]| {
        let (mut target, _) = Target::open(&file, false, |_| Ok(())).unwrap();
        bytes.chunks(97).try_for_each(|chunk| target.push(chunk))?;
        target.finish(&[])
    };
    for place in (0..whole.len()).step_by(31) {
        let mut damaged = whole.clone();
        damaged[place] ^= 4;
        assert!(write(&damaged).is_err(), "{place}");
        assert!(matches!(write(&whole[..place]), Err(TargetError::Ended)), "{place}");
    }
    assert!(write(&[&whole[..], b"x"].concat()).is_err());
    let names = || {
        let entries = fs::read_dir(bank.root.path()).unwrap().flatten();
        entries.filter(|entry| entry.path().is_file()).count()
    };
    assert_eq!(names(), 0);
    // Whoever was killed leaves an unfinished file, and the next backup removes it.
    fs::write(bank.root.path().join("a.synod.1.part"), "x").unwrap();
    assert_eq!(write(&whole).unwrap().bytes, whole.len() as u64);
    assert_eq!(names(), 1);
}

#[test]
fn a_backup_leaves_the_unfinished_files_of_others() {
    let folder = tempfile::tempdir().unwrap();
    let others = ["bank.part", "bank-photos.tar.part", "bank.zip.part", "bank2.17.part"];
    for name in others {
        fs::write(folder.path().join(name), "x").unwrap();
    }
    Target::open(&folder.path().join("bank"), false, |_| Ok(())).unwrap();
    for name in others {
        assert!(folder.path().join(name).exists(), "{name}");
    }
}

#[test]
fn a_backup_is_not_written_among_the_files_of_a_space() {
    let folder = tempfile::tempdir().unwrap();
    let space = folder.path().join("spaces/bank");
    fs::create_dir_all(&space).unwrap();
    fs::write(space.join("genesis.json"), "{}").unwrap();
    let refused = Target::open(&space.join("retention"), false, |_| Ok(())).unwrap_err();
    assert!(refused.to_string().contains("folder of a space"), "{refused}");
}
