//! Groups in programs: `group_join/2`, `group_part/1`, `group_member/2`, and the trigger `group(Name, Change)`.

use crate::groups::Groups;
use crate::table::Member;
use crate::watcher::{Change, Watcher};
use std::collections::BTreeMap;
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
                let task = tell(
                    watcher,
                    Arc::clone(&groups),
                    host,
                    call.space.name().to_owned(),
                    (call.agent.clone(), run),
                );
                groups.followers.add(group.to_owned(), call.agent.clone(), run, task);
            }
        }
        ("group_part", &[group]) => match groups.part(group).await {
            Err(why) if why.code != Code::NotFound => return Err(in_goal(why)),
            _ => {}
        },
        (_, group) => {
            let pair = |(member, _): (Member, _)| {
                let is_known = groups.me() == Some(member.peer)
                    || call.space.has_member(&member.peer.to_bytes());
                Term::structure(
                    "-",
                    [Term::atom(&*member.group), term_of("member", &member, is_known)],
                )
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
    space: String,
    (agent, run): (String, u64),
) {
    let is_of_space =
        |member: &Member| host.space(&space).is_ok_and(|it| it.has_member(&member.peer.to_bytes()));
    // A node leaves under the term that it has joined with, even if the space's members have changed.
    let mut were_of_space = BTreeMap::new();
    while let Some(changes) = watcher.next().await {
        for change in changes {
            let (name, is_known, member) = match change {
                Change::Joined(member, _) => {
                    let is_known = is_of_space(&member);
                    were_of_space.insert(member.peer, is_known);
                    ("joined", is_known, member)
                }
                Change::Left(member) => {
                    ("left", were_of_space.remove(&member.peer) == Some(true), member)
                }
            };
            let trigger = Term::structure(
                "group",
                [Term::atom(&*member.group), term_of(name, &member, is_known)],
            );
            if groups.me() != Some(member.peer) && !host.trigger(&agent, run, &trigger) {
                return;
            }
        }
    }
}

/// A stranger chooses its node's name freely, so that never stands alone.
fn term_of(name: &str, member: &Member, is_known: bool) -> Term {
    let node = match is_known {
        true => Term::atom(&*member.node),
        false => Term::structure(
            "stranger",
            [Term::atom(&*member.peer.to_string()), Term::atom(&*member.node)],
        ),
    };
    Term::structure(name, [node, Term::atom(&*member.address)])
}
