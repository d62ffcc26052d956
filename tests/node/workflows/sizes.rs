//! Large workflows end, and a step writes what has changed.

use super::{HEAD, deploy, transact};
use crate::world::{World, wait_for};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

const ORDERS: &str = include_str!("../../../runtime/commands/bench/src/web/workflows/orders.pl");

/// Returns by how many bytes an export of the log grows.
fn written(world: &World, work: impl FnOnce()) -> u64 {
    let file = world.path().join("log.cbor");
    let size = || {
        world.run_ok(["log".as_ref(), "export".as_ref(), file.as_os_str()]);
        file.metadata().unwrap().len()
    };
    let before = size();
    work();
    size() - before
}

/// Starts the service that `ORDERS` calls. Returns its host and port.
fn counter() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let place = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let lines = reader.by_ref().lines().map_while(Result::ok);
            lines.take_while(|it| !it.is_empty()).for_each(drop);
            let mut bodies = serde_json::Deserializer::from_reader(reader).into_iter::<Value>();
            let n = bodies.next().unwrap().unwrap()["n"].as_u64().unwrap();
            let body = json!({ "next": n + 1 }).to_string();
            let head = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close";
            write!(&stream, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
    });
    place
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn three_http_steps_write_at_most_2200_bytes() {
    let (world, place) = (World::new(), counter());
    let node = world.up(&["--allow-http", &place]);
    deploy(&world, "scryer", ORDERS);
    // One at a time, so that no two share a command.
    let order = |id: u64| {
        transact(&node, &format!("order_now({id}, \"http://{place}/next\")"));
        node.wait_query("a", &format!("total({id}, {})", id + 3));
    };
    order(1000);
    let each = written(&world, || (1001..=1010).for_each(order)) / 10;
    assert!(each <= 2200, "{each} bytes");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_log_of_a_loop_or_a_recursion_grows_linearly() {
    // The rows differ, so that compression cannot hide a list that is written again.
    let program = ":- workflow([mapped/1, each/1, nested/1]).
        row(N, row(I, Hash)) :- between(1, N, I), Hash is I*I*I*2654435761 mod 4294967291.
        mapped(N) :- findall(Row, row(N, Row), Rows), maplist(one, Rows).
        each(N) :- forall(row(N, Row), one(Row)).
        nested(N) :- findall(Row, row(N, Row), Rows), sum(Rows, _).
        sum([], 0).
        sum([row(_, Hash)|Rows], Sum) :- one(Hash), sum(Rows, Rest), Sum is Rest+Hash.
        one(_) :- await_time(after(0)).";
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &format!("{HEAD}{program}"));
    for (name, lengths) in [("mapped", [50, 200]), ("each", [50, 200]), ("nested", [20, 60])] {
        let [few, many] = lengths.map(|rows| {
            let run = || {
                transact(&node, &format!("start_workflow({name}({rows}), {name}({rows}))"));
                node.wait_query("a", &format!("workflow_status({name}({rows}), ok(_))"));
            };
            written(&world, run) / rows
        });
        assert!(many < 2 * few, "{name}: {few} bytes a step, and then {many}");
    }
}

#[test]
fn a_fan_out_of_5000_ends_and_can_be_dropped_midway() {
    let program = ":- workflow([sum/1, stuck/0]).
        sum(Sum) :- findall(double(N, _), between(1, 5000, N), Goals), await_all(Goals), foldl(add, Goals, 0, Sum).
        double(N, M) :- await_time(after(0)), M is 2*N.
        add(double(_, M), Before, Sum) :- Sum is Before+M.
        stuck :- findall(stay(N), between(1, 5000, N), Goals), await_all(Goals).
        stay(N) :- assertz(done(stays, N)), await_signal(never, [timeout(600)]).";
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &format!("{HEAD}{program}"));
    transact(&node, "start_workflow(stuck, stuck)");
    node.wait_query("a", "done(stays, 500)");
    world.run_ok(["workflow", "drop", "stuck"]);
    node.wait_query("a", "workflow_status(stuck, error(dropped))");
    transact(&node, "start_workflow(sum, sum(_))");
    node.wait_query("a", "workflow_status(sum, ok(sum(25005000)))");
    assert_eq!(node.letters("a").len(), 0);
    wait_for("nothing to be pending", || world.run(["pending"]).stdout.is_empty());
    let left = world.run_ok(["facts", "'workflow:a'(_, _, _)"]);
    assert!(left.lines().all(|it| it.contains("run") || it.contains("timeline")), "{left}");
}
