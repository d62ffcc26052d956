use super::*;
use proptest::prelude::*;

/// One of each frame, and inside them one of each type and most variants.
fn heard() -> Heard {
    Heard {
        group: "239.0.0.2:20005".parse().unwrap(),
        from: "10.0.0.1:9".parse().unwrap(),
        node: "n".into(),
        site: "s".into(),
        payload: vec![0, 255],
        is_term: false,
        fingerprint: u64::MAX,
    }
}

fn samples() -> (Vec<ToEngine>, Vec<FromEngine>) {
    let changes =
        Changes { to: 7, more: true, base: None, sequence: vec![0x80], time: 0, level: 4 };
    let position = Position::new(6, 1, 0);
    let text = || "anna".to_owned();
    let term = || vec![0x01];
    let to_engine = vec![
        ToEngine::Start {
            start: Box::new(Start {
                version: VERSION,
                role: Role::Agent { name: text(), epoch: 3, first: true },
                node: "n1".into(),
                space: "local".into(),
                program: "/p.pl".into(),
                files: vec![SourceFile { path: "/p.pl".into(), bytes: b"a.".to_vec() }],
                modules: "/m".into(),
                base: Some("/b".into()),
                at: 5,
                limits: Limits { time_ms: 1000, memory_bytes: 1 << 30, inferences: 0 },
                copy_after: 256,
                evaluates: true,
                letters: true,
                alias: None,
                subjects: None,
                swi: None,
                sandbox: Sandbox { on: true, read: vec!["/r".into()], write: vec![], net: false },
            }),
        },
        ToEngine::Changes { changes: changes.clone() },
        ToEngine::Triggers {
            is_fixed: false,
            locates: false,
            batch: 2,
            changes: changes.clone(),
            items: vec![
                Trigger::Start,
                Trigger::Engine,
                Trigger::Event { position: position.clone(), from: text(), term: term() },
                Trigger::Changed { position: position.clone(), what: What::Retract, fact: term() },
                Trigger::Message {
                    topic: "t".into(),
                    from: text(),
                    stranger: Some(text()),
                    term: term(),
                },
                Trigger::Live { goal: term(), is_added: true, answer: term() },
                Trigger::Sent { from: text(), term: term() },
                Trigger::Timer { term: term() },
                Trigger::Datagram { heard: heard() },
                Trigger::Gap { from: 1, to: 2 },
                Trigger::Recorded { term: vec![1], time: None },
                Trigger::Capability { term: vec![1] },
                Trigger::OrderedDatagram { position: position.clone(), heard: heard() },
            ],
            watched: vec![Predicate { name: "a".into(), arity: 2 }],
        },
        ToEngine::Outcome {
            proposal: 1,
            outcome: Outcome::Conflict { keys: vec!["a/1".into()] },
            changes,
        },
        ToEngine::Group {
            members: vec![Member {
                id: 1,
                goal: GoalText::Text { text: "p(X)".into() },
                kind: GoalKind::Transact,
                chunk: 10,
                context: GoalContext {
                    caller: Some(Caller {
                        is_acted: false,
                        agent: text(),
                        claims: text(),
                        node: "n".into(),
                        role: "voter".into(),
                    }),
                    at_least: 7,
                    is_read_only: true,
                    unpaged: 3,
                    tells_reads: true,
                    secrets: term(),
                    known: Some(Box::new(KnownPasses {
                        call: LeadingCall { place: 1, goal: term() },
                        orders: vec![-1, 4],
                    })),
                },
            }],
            is_fresh: true,
            slice_ms: 20,
        },
        ToEngine::Arrivals {
            arrivals: vec![Arrival { since: 1, trace: text(), parent: u64::MAX }],
        },
        ToEngine::More { id: 1, chunk: 32 },
        ToEngine::Stop { id: 1 },
        ToEngine::CallAnswers {
            call: 4,
            answers: vec![term()],
            more: false,
            error: None,
            output: b"x".to_vec(),
        },
        ToEngine::AllAnswers {
            results: vec![CallResult {
                answers: vec![term()],
                thrown: None,
                lost: Some(term()),
                output: vec![],
            }],
        },
        ToEngine::Reply { answer: Some(term()), error: None },
        ToEngine::Shutdown,
        ToEngine::Queued,
        ToEngine::alone(Member {
            id: 2,
            goal: GoalText::Typed { name: text(), body: text() },
            kind: GoalKind::Terms,
            chunk: 1,
            context: GoalContext::at(7),
        }),
    ];
    let problem = Problem {
        severity: Severity::Error,
        kind: ProblemKind::Forbidden,
        file: "/p.pl".into(),
        line: 3,
        column: 9,
        text: "incomplete reduction".into(),
    };
    let run = Run::Batch {
        batch: 2,
        first: 0,
        done: 9,
        failed: vec![Failed { item: 3, text: "failed".into(), is_letter: true, place: None }],
        skipped: vec![4],
    };
    let from_engine = vec![
        FromEngine::Loaded {
            program: Loaded {
                declared: vec![Declaration { name: "a".into(), arity: 2, keys: vec![2] }],
                subjects: Vec::new(),
                invariants: Vec::new(),
                partitions: 2,
                key_rule: vec![0x80],
                migrations: Vec::new(),
                read_as: vec![vec![0x80]],
                has_chars: true,
                needs: Some(vec!["secret:pay".into()]),
                mode: Mode::Each,
                records: true,
                letters: false,
                datagrams: true,
                names_datagram: true,
                events: Some(vec!["open/1".into()]),
                handlers: vec![vec![0x80]],
                schedules: vec![vec![0x80]],
                written: vec!["a/2".into()],
                outward: vec!["send/2".into()],
                exports: vec![Export {
                    writes: true,
                    signature: Some(vec![1]),
                    result: Some("seat".into()),
                    predicate: "book/2".into(),
                    about: "the books".into(),
                    to: vec!["members".into()],
                }],
                files: Vec::new(),
                warnings: vec![],
                output: vec![],
            },
        },
        FromEngine::NotLoaded { problems: vec![problem.clone()], output: b"x".to_vec() },
        FromEngine::Pull { since: 5 },
        FromEngine::Next,
        FromEngine::Propose {
            proposal: 1,
            run: run.clone(),
            draft: vec![0x80],
            answers: vec![None],
            effects: vec![
                Effect::Publish { topic: "t".into(), term: term() },
                Effect::Send { agent: text(), term: term() },
                Effect::After { micros: 50_000, term: term() },
                Effect::Every { micros: 1_000_000, term: term() },
                Effect::Cancel { term: term() },
                Effect::Watch { name: "a".into(), arity: 2, others: true },
                Effect::Unwatch { name: "a".into(), arity: 2 },
                Effect::Subscribe { topic: "t".into(), from_anyone: true },
                Effect::Unsubscribe { topic: "t".into() },
                Effect::Log { level: Level::Warning, text: "hm".into() },
                Effect::Output { bytes: b"hello\n".to_vec() },
                Effect::Datagram {
                    to: "[fe80::1]:9".parse().unwrap(),
                    bytes: vec![0, 255],
                    cause: Some(heard().as_cause(true)),
                },
                Effect::UdpSend { scope: "239.0.0.2:20005".into(), term: term(), cause: None },
                Effect::WatchGoal { goal: term() },
                Effect::UnwatchGoal { goal: term() },
                Effect::Capability { goal: term() },
            ],
        },
        FromEngine::Effects { run: Run::Transaction, effects: vec![] },
        FromEngine::Effects { run: Run::Group { done: vec![0, 2] }, effects: vec![] },
        FromEngine::Answers {
            id: 1,
            answers: vec![Answer {
                text: "X = 1".into(),
                bindings: vec![Binding { name: "X".into(), text: "1".into(), term: Some(term()) }],
                residuals: vec![],
                term: None,
            }],
            end: End::Syntax { problems: vec![problem] },
            output: vec![],
            at: 7,
        },
        FromEngine::Call {
            call: 4,
            agent: text(),
            goal: term(),
            chunk: 16,
            timeout_ms: 0,
            as_of: Some(3),
            secrets: term(),
        },
        FromEngine::Http { url: term(), options: term(), max_micros: Some(9) },
        FromEngine::UdpRequest { call: 5, scope: text(), term: term(), timeout_ms: 250 },
        FromEngine::CallMore { call: 4 },
        FromEngine::CallClose { call: 4 },
        FromEngine::Ask { ask: Ask::Module { name: "m".into() } },
        FromEngine::Ask { ask: Ask::Capability { goal: term(), file: Some(text()) } },
        FromEngine::Renew { why: Renewal::Slow { best: 10, last: 30 } },
        FromEngine::Halted { status: -1, warnings: Vec::new() },
        FromEngine::Wants { predicates: vec![] },
        FromEngine::Fallback { reason: text() },
        FromEngine::Reads {
            id: 1,
            reads: Reads {
                facts: vec![Reading {
                    name: "a".into(),
                    arity: 2,
                    ranges: vec![],
                    keys: vec![7, u64::MAX],
                }],
                passes: Some(Box::new(Passes {
                    call: LeadingCall { place: 0, goal: term() },
                    before: vec![7],
                    orders: vec![-1, 4],
                    solved: vec![Pass { order: 4, answers: 2, keys: vec![9] }],
                })),
            },
        },
        FromEngine::Spent {
            spent: Spent {
                are_handlers: true,
                costs: vec![Cost {
                    scans: vec![Scan {
                        predicate: text(),
                        scanned: 9,
                        matched: 1,
                        by: vec![text()],
                    }],
                    timed: vec![Timed {
                        arrival: Arrival::default(),
                        began: 2,
                        engine: 3,
                        has_failed: true,
                    }],
                    ..Cost::default()
                }],
                commit: 4,
                ended: 5,
                conflicts: 1,
                keys: vec![text()],
                is_repeated: false,
            },
        },
        FromEngine::Abandoned { member: 3 },
        FromEngine::Group {
            results: vec![
                MemberResult::Ended {
                    answers: vec![Answer {
                        text: "X = 1".into(),
                        bindings: vec![],
                        residuals: vec![],
                        term: None,
                    }],
                    end: End::Done,
                    output: b"x".to_vec(),
                    reads: Reads::default(),
                    has_asked_node: true,
                },
                MemberResult::Alone,
                MemberResult::Later,
            ],
            at: 7,
        },
    ];
    (to_engine, from_engine)
}

#[test]
fn every_frame_comes_back_and_no_piece_of_one_does() {
    fn check<F: Frame + PartialEq + std::fmt::Debug>(frames: &[F]) {
        for frame in frames {
            let bytes = frame.encode().unwrap();
            let mut stream = &bytes[..];
            assert_eq!(&F::read_from(&mut stream).unwrap().unwrap(), frame);
            assert!(F::read_from(&mut stream).unwrap().is_none());
            for cut in PREFIX..bytes.len() {
                assert!(F::decode(&bytes[PREFIX..cut]).is_err());
            }
            assert!(F::decode(&[&bytes[PREFIX..], &[0]].concat()).is_err());
        }
    }
    let (to_engine, from_engine) = samples();
    check(&to_engine);
    check(&from_engine);
}

#[test]
fn a_frame_too_large_is_refused_by_both_sides() {
    let term = vec![0; MAX_FRAME];
    let frame = ToEngine::Reply { answer: Some(term), error: None };
    assert!(matches!(frame.encode(), Err(FrameError::TooLarge(_))));
    let mut stream = &[0xff, 0xff, 0xff, 0xff, 0][..];
    assert!(matches!(ToEngine::read_from(&mut stream), Err(FrameError::TooLarge(_))));
}

#[test]
fn a_signal_does_not_end_a_read() {
    struct Interrupted<R>(Option<io::Error>, R);
    impl<R: Read> Read for Interrupted<R> {
        fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
            self.0.take().map_or_else(|| self.1.read(bytes), Err)
        }
    }
    let bytes = ToEngine::Shutdown.encode().unwrap();
    let signal = io::ErrorKind::Interrupted.into();
    let read = ToEngine::read_from(&mut Interrupted(Some(signal), &bytes[..]));
    assert_eq!(read.unwrap(), Some(ToEngine::Shutdown));
}

proptest! {
    #[test]
    fn any_bytes_are_a_frame_written_so_or_an_error(bytes: Vec<u8>) {
        if let Ok(frame) = ToEngine::decode(&bytes) {
            prop_assert_eq!(&frame.encode().unwrap()[PREFIX..], &bytes[..]);
        }
        if let Ok(frame) = FromEngine::decode(&bytes) {
            prop_assert_eq!(&frame.encode().unwrap()[PREFIX..], &bytes[..]);
        }
    }

    #[test]
    fn a_frame_with_wrong_bytes_in_it_is_another_frame_or_an_error(
        which: prop::sample::Index,
        wrong in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        let (to_engine, from_engine) = samples();
        let mut all: Vec<Vec<u8>> = to_engine.iter().map(|f| f.encode().unwrap()).collect();
        all.extend(from_engine.iter().map(|f| f.encode().unwrap()));
        let mut bytes = which.get(&all)[PREFIX..].to_vec();
        for (at, byte) in wrong {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        if let Ok(frame) = ToEngine::decode(&bytes) {
            prop_assert_eq!(&frame.encode().unwrap()[PREFIX..], &bytes[..]);
        }
        if let Ok(frame) = FromEngine::decode(&bytes) {
            prop_assert_eq!(&frame.encode().unwrap()[PREFIX..], &bytes[..]);
        }
    }
}
