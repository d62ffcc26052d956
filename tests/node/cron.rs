//! What the author of a program is told about a cron pattern of six fields.

use crate::support::has_swi;
use crate::world::{World, wait_for};

const PROGRAM: &str = r#":- use_module(library(synod)).
on(start) :- schedule_event(cron("0 9 * * * *"), hourly), schedule_event(cron("0 9 * * *"), daily).
% cron("0 8 * * * *")
on(event(_, _, plan(Minute))) :- atom_concat(Minute, ' * * * *', Pattern), schedule_event(cron(Pattern, 'UTC'), planned).
test(computed) :- event(plan('0 6')).
"#;

#[test]
fn six_fields_work_and_are_explained() {
    let world = World::new();
    let node = world.up(&[]);
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("cron")) {
        let text = format!("{PROGRAM}:- agent(engine({engine})).\n");
        let program = world.program(&format!("{engine}.pl"), &text);
        let loaded = world.run(["run", "--detach", &program]).stderr;
        assert!(loaded.contains(&format!("{engine}.pl:2:34")), "{loaded}");
        assert_eq!(loaded.matches("six fields").count(), 1, "{loaded}");
        assert!(loaded.contains("at second 0 of minute 9 of every hour"), "{loaded}");
        for minute in [7, 7, 5] {
            node.broadcast(&format!("plan('0 {minute}')"));
        }
        let told = |minute| {
            let text = format!("minute {minute} of every hour");
            node.log(engine).iter().filter(|line| line.contains(&text)).count()
        };
        wait_for("the last warning", || told(5) > 0);
        assert_eq!(told(7), 1);
        let tested = world.run_ok(["test", &program]);
        assert!(tested.contains("minute 6 of every hour"), "{tested}");
    }
    assert!(world.run_ok(["pending", "hourly"]).contains(":09:00."));
}
