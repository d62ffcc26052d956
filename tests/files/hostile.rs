//! Peers that lie, stall, or ask for too much.

use super::mock::{Manner, Mock, offer};
use super::{MIB, Peer, noise};
use synod_files::manifest::{self, Member};
use synod_files::wire::{Answer, Request};
use synod_files::{Audience, Hash, Kind, Offer};

#[test]
fn liars_are_dropped_and_counted_and_another_peer_is_asked() {
    let (taker, bytes) = (Peer::new("taker"), noise(6 * MIB));
    let (truth, size) = (offer("big", &bytes), 1 << 40);
    let mock = |offer: &Offer, manner| Mock::new(vec![offer.clone()], &bytes, manner).meet(&taker);
    let _liars = [
        mock(&truth, Manner::WrongBytes),
        mock(&truth, Manner::TooMany),
        mock(&truth, Manner::Denies),
        mock(&Offer { size, total: size, ..truth.clone() }, Manner::Honest),
    ];
    taker.fails("get big", 2, "sent wrong bytes");
    assert_eq!(["wrong", "excess", "missing"].map(|reason| taker.dropped(reason)), [2, 1, 1]);
    assert_eq!((taker.ok("list"), taker.stored()), (String::new(), 0));

    let (giver, _stalls) = (Peer::new("giver"), mock(&truth, Manner::Stalls));
    giver.share("big", &bytes, "--open");
    taker.connect(&giver.address());
    assert_eq!(taker.json("get big")["peers"], 1);
    assert!(taker.read("big") == bytes);
    assert_eq!(taker.dropped("slow"), 0, "the one that stalls is overtaken, not waited for");
}

#[test]
fn a_peer_that_stalls_is_dropped() {
    let taker = Peer::new("taker");
    let _mock = Mock::new(vec![offer("a", b"a")], b"a", Manner::Stalls).meet(&taker);
    taker.fails("get a", 2, "was too slow");
    assert_eq!(taker.dropped("slow"), 1);
}

#[test]
fn names_of_others_leave_no_folder_and_control_no_terminal() {
    let taker = Peer::new("taker");
    for (n, name) in ["../x", "/x", "x\x1b[2J", "CON", &"x".repeat(256)].into_iter().enumerate() {
        let _mock = Mock::new(vec![offer(name, b"a")], b"a", Manner::Honest).meet(&taker);
        let ran = taker.file("search x");
        assert!(
            ran.code == 1 && ran.stdout.is_empty() && taker.dropped("invalid") > n as u64,
            "{ran:?}"
        );
    }
    let absolute = taker.path("escaped").display().to_string();
    for paths in [&["../escaped"][..], &[&*absolute], &["a", "a"], &["a", "a/b"], &["\x1b[2J"]] {
        let member = |path: &&str| Member {
            path: (*path).to_owned(),
            hash: Some(Hash::of(b"")),
            size: 0,
            executable: false,
            private: false,
        };
        let bytes = manifest::encode(paths.iter().map(member).collect());
        let folder = Offer { kind: Kind::Folder, ..offer("tree", &bytes) };
        let _mock = Mock::new(vec![folder], &bytes, Manner::Honest).meet(&taker);
        let ran = taker.file("get tree");
        assert!(ran.code == 2 && ran.stderr.contains("the folder \"tree\""), "{ran:?}");
        assert!(!ran.stderr.contains('\x1b') && !taker.path("escaped").exists());
        assert_eq!((taker.path("tree").exists(), taker.stored()), (false, 0));
    }
}

#[test]
fn knowing_the_hash_of_a_secret_does_not_get_it_served() {
    let node = Peer::new("node");
    node.share("secret", b"secret", "--space local");
    let hash = Hash::of(b"secret");
    let bytes = manifest::encode(vec![Member {
        path: "a".into(),
        hash: Some(hash),
        size: 6,
        executable: false,
        private: false,
    }]);
    let bait = Offer { kind: Kind::Folder, ..offer("bait", &bytes) };
    let mock = Mock::new(vec![bait], &bytes, Manner::Honest).meet(&node);
    node.fails("get bait", 2, "sent wrong bytes");
    let request = Request::Read { audience: Audience::Open, hash, tokens: Vec::new() };
    assert_eq!(mock.read(&node, &request, 1), [Answer::No]);
}

#[test]
fn the_requests_of_a_peer_are_bounded_and_others_are_served() {
    let (giver, taker, mock) = (Peer::new("giver"), Peer::new("taker"), Mock::silent());
    giver.share("a", b"a", "--open");
    let request =
        Request::Read { audience: Audience::Open, hash: Hash::of(b"a"), tokens: Vec::new() };
    let json = serde_json::to_vec(&request).unwrap();
    let beyond = [&(json.len() as u32).to_be_bytes()[..], &json, &[255; 8]].concat();
    assert_eq!(mock.send(&giver, &beyond), b"\0\0\0\x05\"yes\"");
    assert!(
        mock.send(&giver, &[255; 4]).is_empty() && mock.send(&giver, b"\0\0\0\x01{").is_empty()
    );
    let answers = mock.read(&giver, &request, 20);
    assert_eq!(answers, [&[Answer::Yes; 16][..], &[Answer::Busy; 4]].concat());
    taker.connect(&giver.address());
    taker.ok("get a");
}
