//! Groups in programs: `group_join/2`, `group_part/1`, `group_member/2`, and the trigger `group(Name, Change)`.

use crate::groups::Groups;
use crate::table::Member;
use crate::watcher::{Change, Watcher};
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_capability::{Call, Host, text_of};
use synod_term::Term;

pub(crate) const PREDICATES: &[&str] = &["group_join", "group_part", "group_members"];

pub(crate) async fn solve(
    groups: Arc<Groups>,
    host: Arc<dyn Host>,
    call: Call,
) -> Result<Term, ErrorBody> {
    host.net().await?;
    let (name, args) = match &call.goal {
        Term::Compound(name, args) => (&**name, args.iter().map(text_of).collect()),
        _ => ("group_members", Vec::new()),
    };
    let in_goal = |why: ErrorBody| error(why.code, format!("{name}: {}", why.message));
    match (name, args.as_slice()) {
        ("group_join", &[group, address]) => {
            groups.join(group, address).await.map_err(in_goal)?;
            if let Some(run) = host.run_of(&call.agent) {
                let watcher = Watcher::new(Arc::clone(&groups), group.to_owned());
                let task = tell(watcher, Arc::clone(&groups), host, (call.agent.clone(), run));
                groups.followers.add(group.to_owned(), call.agent.clone(), run, task);
            }
        }
        ("group_part", &[group]) => match groups.part(group).await {
            Err(why) if why.code != Code::NotFound => return Err(in_goal(why)),
            _ => {}
        },
        (_, group) => {
            let pair = |(member, _): (Member, _)| {
                Term::structure("-", [Term::atom(&*member.group), term_of("member", &member)])
            };
            return Ok(Term::list(
                groups.members(group.first().copied()).into_iter().map(pair).collect(),
            ));
        }
    }
    Ok(Term::EMPTY)
}

/// Tells an agent of the other members of a group, for as long as it runs.
async fn tell(
    mut watcher: Watcher,
    groups: Arc<Groups>,
    host: Arc<dyn Host>,
    (agent, run): (String, u64),
) {
    while let Some(changes) = watcher.next().await {
        for change in changes {
            let (name, member) = match change {
                Change::Joined(member, _) => ("joined", member),
                Change::Left(member) => ("left", member),
            };
            let trigger =
                Term::structure("group", [Term::atom(&*member.group), term_of(name, &member)]);
            if groups.me() != Some(member.peer) && !host.trigger(&agent, run, &trigger) {
                return;
            }
        }
    }
}

fn term_of(name: &str, member: &Member) -> Term {
    Term::structure(name, [Term::atom(&*member.node), Term::atom(&*member.address)])
}
