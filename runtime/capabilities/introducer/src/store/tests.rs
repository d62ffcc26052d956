use super::*;
use crate::rules::LIMITS;
use std::collections::BTreeSet;
use tempfile::TempDir;

fn store(limits: Limits) -> (Store, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    (Store::open(&folder.path().join(FILE), limits).unwrap(), folder)
}

/// Its record is its peer's id.
fn registration(peer: PeerId, namespace: &str, network: &str) -> Registration {
    let (namespace, network) = (namespace.to_owned(), network.to_owned());
    Registration {
        peer,
        namespace,
        network,
        format: Format::Rust,
        ttl: 100,
        record: peer.to_bytes(),
    }
}

fn register(store: &mut Store, registration: Registration, now: i64) -> Result<(), Refusal> {
    store.apply(&[Change::Register(registration)], now).unwrap()[0]
}

fn fill(store: &mut Store, count: usize, record_bytes: usize) {
    let one = |n: usize| {
        let new = registration(PeerId::random(), "a", &(n / 100).to_string());
        Change::Register(Registration { record: vec![0; record_bytes], ..new })
    };
    let results = store.apply(&(0..count).map(one).collect::<Vec<_>>(), 0).unwrap();
    assert!(results.iter().all(Result::is_ok));
}

fn search(start: Start, limit: usize) -> Search {
    Search { namespace: Some("a".to_owned()), start, limit }
}

fn found(store: &Store, asker: PeerId, after: u64, now: i64) -> (Vec<PeerId>, u64) {
    let (rows, next) = store.discover(asker, &search(Start::After(after), 2), now, || 0).unwrap();
    (rows.iter().map(|row| PeerId::from_bytes(&row.record).unwrap()).collect(), next)
}

#[test]
fn each_limit_refuses_by_name_and_spares_renewals_and_others() {
    let (mut store, _folder) = store(Limits { peer: 2, network: 3, all: 4 });
    let [one, two, three] = std::array::from_fn(|_| PeerId::random());
    for (peer, namespace, network, result) in [
        (one, "a", "x", Ok(())),
        (one, "b", "x", Ok(())),
        (one, "c", "y", Err(Refusal::PeerFull(2))),
        (two, "a", "x", Ok(())),
        (three, "a", "x", Err(Refusal::NetworkFull(3))),
        (three, "a", "y", Ok(())),
        (three, "b", "y", Err(Refusal::Full(4))),
        (one, "a", "x", Ok(())),
        (three, "a", "x", Err(Refusal::NetworkFull(3))),
        (one, "a", "y", Ok(())),
        (three, "a", "x", Ok(())),
    ] {
        assert_eq!(register(&mut store, registration(peer, namespace, network), 0), result);
    }
    store.apply(&[Change::Unregister(one, "b".to_owned())], 0).unwrap();
    assert_eq!(store.count(), 3);
    assert_eq!(register(&mut store, registration(three, "b", "y"), 0), Ok(()));
}

#[test]
fn a_cookie_leads_on_after_a_restart_and_nobody_outlasts_their_time() {
    let (mut store, folder) = store(LIMITS);
    let peers: [PeerId; 4] = std::array::from_fn(|_| PeerId::random());
    register(&mut store, registration(peers[3], "b", "x"), 0).unwrap();
    for (now, peer) in (0..).zip(&peers[..3]) {
        register(&mut store, registration(*peer, "a", "x"), now).unwrap();
    }
    let (first, cookie) = found(&store, peers[3], 0, 5);
    assert_eq!(first, peers[..2]);
    drop(store);
    let mut store = Store::open(&folder.path().join(FILE), LIMITS).unwrap();
    let (second, cookie) = found(&store, peers[3], cookie, 5);
    assert_eq!(second, [peers[2]]);
    assert_eq!(found(&store, peers[3], cookie, 5), (vec![], cookie));
    assert_eq!(found(&store, peers[3], cookie + 9, 5).0, first, "a cookie of another database");
    register(&mut store, registration(peers[0], "a", "x"), 50).unwrap();
    assert_eq!(found(&store, peers[3], cookie, 50).0, [peers[0]]);
    assert_eq!(found(&store, peers[3], 0, 101).0, [peers[2], peers[0]]);
    assert!(!store.expire(101).unwrap());
    assert_eq!((store.count(), store.list(None, 9, 0).unwrap().0.len()), (2, 2));
}

#[test]
fn a_peer_discovers_records_in_the_format_of_its_own() {
    let (mut store, _folder) = store(LIMITS);
    let [rust, go] = std::array::from_fn(|_| PeerId::random());
    register(&mut store, registration(rust, "a", "x"), 0).unwrap();
    let standard = Registration { format: Format::Standard, ..registration(go, "a", "x") };
    register(&mut store, standard, 0).unwrap();
    assert_eq!(found(&store, PeerId::random(), 0, 0).0, [rust]);
    assert_eq!(found(&store, go, 0, 0).0, [go]);
    assert_eq!(store.list(Some("a"), 9, 0).unwrap().0.len(), 2);
}

#[test]
fn answers_are_bounded_and_samples_come_from_everywhere() {
    let (mut store, _folder) = store(LIMITS);
    fill(&mut store, MAX_EXPIRED + 1, 1023);
    let positions = |search: Search, step: u64| {
        let mut random = 0;
        let next = || {
            random += step;
            random
        };
        let (rows, _) = store.discover(PeerId::random(), &search, 0, next).unwrap();
        rows.iter().map(|row| row.position).collect::<BTreeSet<_>>()
    };
    assert_eq!(positions(search(Start::After(0), 1000), 0).len(), MAX_FOUND_BYTES / 1024);
    assert_eq!(positions(search(Start::Sample, 3), 600), [601, 1201, 1801].into());
    assert_eq!(positions(search(Start::Sample, 3), 0), [1, 2000, 2001].into());
    assert!(store.expire(100).unwrap() && !store.expire(100).unwrap());
    assert_eq!(store.count(), 0);
}

#[test]
fn on_a_full_disk_nothing_of_a_batch_is_kept_and_discoveries_go_on() {
    let (mut store, _folder) = store(LIMITS);
    let early = PeerId::random();
    register(&mut store, registration(early, "a", "x"), 0).unwrap();
    store.db.execute_batch("PRAGMA max_page_count = 1").unwrap();
    let batch: Vec<_> =
        (0..200).map(|_| Change::Register(registration(PeerId::random(), "a", "x"))).collect();
    assert_eq!(store.apply(&batch, 0).unwrap_err().sqlite_error_code(), Some(ErrorCode::DiskFull));
    assert_eq!((store.count(), found(&store, early, 0, 0).0), (1, vec![early]));
    store.db.execute_batch("PRAGMA max_page_count = 9999").unwrap();
    store.apply(&batch, 0).unwrap();
    assert_eq!(store.count(), 201);
}

#[test]
fn no_request_walks_or_sorts_the_table() {
    let (store, _folder) = store(LIMITS);
    let fixed = [NETWORK_OF, OF_PEER, OF_NETWORK, OF_NAMESPACE, HAS_STANDARD, REMOVE, EXPIRE];
    let mut all: Vec<_> = fixed.iter().map(|sql| (sql.to_string(), "INDEX by_")).collect();
    for order in [Order::Oldest, Order::Newest] {
        all.push((select(true, order), "by_namespace (namespace=? AND standard=? AND rowid>?)"));
        all.push((select(false, order), "by_format (standard=? AND rowid>?)"));
    }
    for (sql, index) in all {
        let mut explain = store.db.prepare(&format!("EXPLAIN QUERY PLAN {sql}")).unwrap();
        let steps = explain.raw_query().mapped(|row| row.get::<_, String>(3));
        let plan = steps.collect::<Result<Vec<_>>>().unwrap().join("; ");
        let is_slow = plan.contains("SCAN") || plan.contains("TEMP B-TREE");
        assert!(plan.contains(index) && !is_slow, "{sql}: {plan}");
    }
}

#[test]
fn a_file_that_cannot_be_used_is_named_and_left_alone() {
    let (mut store, folder) = store(LIMITS);
    fill(&mut store, 200, 100);
    drop(store);
    let path = folder.path().join(FILE);
    let good = std::fs::read(&path).unwrap();
    let error = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        let error = Store::open(&path, LIMITS).unwrap_err();
        assert!(std::fs::read(&path).unwrap() == bytes && !error.contains('\n'), "{error}");
        error
    };
    let changed = |at: usize, to: &[u8]| [&good[..at], to, &good[at + to.len()..]].concat();
    let (last_page, other_program) = (changed(good.len() - 4096, &[7; 4096]), changed(68, b"else"));
    for bytes in [&[7; 5000], &good[..good.len() / 2], &last_page, &other_program] {
        assert!(error(bytes).contains("introducer.db is damaged"), "{}", error(bytes));
    }
    assert!(error(&changed(60, &[0, 0, 0, 2])).contains("upgrade Synod"));
}
