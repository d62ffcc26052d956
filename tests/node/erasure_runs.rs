//! The record of a run is erased with the subjects of that run, and with no others.

use crate::deploy_plans::on_engines;
use synod_core::command::Command;
use synod_core::runs::{Input, RunNote};
use synod_store::past::{At, Past, subjects_of};

const PROGRAM: &str = "
:- agent(record(all)).
:- agent(events([seen/1+subject(1)])).
:- replicated(person/2+subject(1)).
:- replicated(last/1).
on(event(_, _, plain)) :- assertz(person(ann, 0)).
on(event(_, _, born(Who))) :- stamp, assertz(person(Who, 1)).
on(event(_, _, seen(_))) :- stamp.
on(event(_, _, gone(N))) :- stamp, retract(person(_, N)).
stamp :- new_id(Id), retractall(last(_)), assertz(last(Id)).
drop(N) :- retract(person(_, N)).
";

#[test]
fn runs_in_one_command_are_forgotten_one_by_one() {
    on_engines(|world, node, shop| {
        world.run_ok(["run", "--detach", &shop(PROGRAM)]);
        let events = ["plain", "born(b)", "seen(cy)", "gone(1)", "born(dan)"];
        world.run_ok(["transact", &events.map(|it| format!("broadcast({it})")).join(",")]);
        node.wait_query("shop", "person(dan, _)");
        world.run_ok(["transact", "drop(1)"]);
        let lost_after = |subject| {
            world.run_ok(["forget", subject]);
            let folder = world.data.join("spaces/local");
            let (keys, past) = (subjects_of(&folder).unwrap(), Past::of_folder(&folder).unwrap());
            let (mut commands, mut lost) =
                (past.place_before(At::Index(0)).unwrap().1, String::new());
            while let Some((_, command)) = commands.next_command().unwrap() {
                let Ok(Command::Transact(it)) = Command::decode(&command) else { continue };
                for note in it.ops.iter().filter_map(RunNote::in_op) {
                    let run = RunNote::decode(&keys.open(note).of(note).unwrap()).unwrap();
                    lost.push(if run.input == Input::Forgotten { 'x' } else { '.' });
                }
            }
            lost
        };
        // The broadcasting goal, the four handlers with ids, and the call.
        let lost = ["ann", "b", "cy", "dan"].map(lost_after);
        assert_eq!(lost, ["......", ".x.x..", ".xxx..", ".xxxxx"]);
    });
}
