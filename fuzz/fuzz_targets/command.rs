//! A batch, command, draft, note, answer, change or outcome is refused, or is the same after encoding and decoding it
//! again. Any commands can be applied, and a snapshot of the state that follows restores it.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use synod_core::agenda::Entry;
use synod_core::apply::{Change, Outcome, Restore, State};
use synod_core::command::{Batch, Command, KeptAnswer};
use synod_core::datagrams::Datagram;
use synod_core::replies::Report;
use synod_core::transaction::Draft;
use synod_term::cbor::{Reader, Writer};

fuzz_target!(|bytes: &[u8]| {
    let bytes = Bytes::copy_from_slice(bytes);
    if let Ok(batch) = Batch::decode(&bytes) {
        assert_eq!(batch.encode(), bytes);
    }
    if let Ok(draft) = Draft::read(&bytes) {
        assert_eq!(Draft::read(&written(|w| draft.write(w))), Ok(draft));
    }
    if let Ok(change) = Change::read(&mut Reader::new(&bytes)) {
        check_change(&change);
    }
    if let Ok(outcome) = Outcome::read(&mut Reader::new(&bytes)) {
        check_outcome(&outcome);
    }
    if let Some(datagram) = Datagram::read("tunnel:t", &bytes) {
        let event = datagram.event().expect("a datagram is an event");
        assert_eq!(Datagram::read("tunnel:t", &event), Some(datagram));
    }
    if let Ok(answer) = KeptAnswer::decode(&bytes) {
        assert_eq!(KeptAnswer::decode(&answer.encode()), Ok(answer));
    }
    check_note(&bytes);

    let mut state = State::new([7; 32]);
    let mut r = Reader::new(&bytes);
    while let Ok(item) = r.item() {
        let item = bytes.slice_ref(item);
        if let Ok(command) = Command::decode(&item) {
            let _ = command.check_terms();
            assert_eq!(Command::decode(&command.encode()), Ok(command));
        }
        let applied = state.apply(state.index(), &item);
        check_outcome(&applied.outcome);
        applied.change.iter().for_each(check_change);
    }
    let mut restore = Restore::whole();
    state.begin_snapshot();
    while let Some(item) = state.next_snapshot_item() {
        restore.item(&item).expect("what was written is read");
    }
    assert_eq!(restore.finish().expect("a whole snapshot").digest(), state.digest());
});

fn check_note(note: &[u8]) {
    if let Some(entry) = Entry::decode(note)
        && let Ok(again) = entry.clone().note().encode()
    {
        assert_eq!(Entry::decode(&again), Some(entry));
    }
    if let Some(report) = Report::decode(note)
        && let Ok(again) = report.clone().note().encode()
    {
        assert_eq!(Report::decode(&again), Some(report));
    }
}

fn check_change(change: &Change) {
    let bytes = written(|w| change.write(w));
    assert_eq!(
        Change::read(&mut Reader::new(&bytes)),
        Ok(Change { time: 0, is_by_agent: false, ..change.clone() })
    );
}

fn check_outcome(outcome: &Outcome) {
    let bytes = written(|w| outcome.write(w));
    assert_eq!(Outcome::read(&mut Reader::new(&bytes)).as_ref(), Ok(outcome));
}

fn written(write: impl FnOnce(&mut Writer)) -> Bytes {
    let mut w = Writer::new();
    write(&mut w);
    w.into_vec().into()
}
