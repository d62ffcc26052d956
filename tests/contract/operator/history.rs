//! The end of each round: unchanged programs replay and rebuild to the same facts.

use super::round::Round;
use super::shop::SHOP;
use super::tills::{self, Till};
use super::violation::{Checked, Rule, eventually};
use crate::world::json_lines;
use serde_json::{Value, json};

/// Replays the shop since it got its last version. Replays and rebuilds the tills from their beginning.
pub(super) fn check(round: &mut Round<'_>) -> Checked {
    let versions = json_lines(&round.must(0, &["deploy", "history", SHOP, "--json"])?);
    let since = versions.iter().filter_map(|it| it["index"].as_u64()).max().unwrap();
    let path = round.write(&round.promised.version);
    replay(round, SHOP, &path, since + 1)?;
    if !check_tills(round)? {
        round.note("the log lacks the beginning of the tills, so new ones take their place");
        for n in round.replicas.started() {
            round.must(n, &["space", "retain", SHOP, "30d"])?;
        }
        tills::open(round, "later")?;
        Rule::Repeatable.demand(check_tills(round)?, || "the log has been cut again".to_owned())?;
    }
    Ok(())
}

/// Returns whether the log has reached back far enough to rebuild all tills.
fn check_tills(round: &mut Round<'_>) -> Checked<bool> {
    tills::restock(round)?;
    let mut is_whole = true;
    for till in round.tills.clone() {
        let (Till { name, path }, n) = (&till, round.holder_of(&till.name)?);
        (0..3).try_for_each(|_| eventually(|| till.sell(round.clients, n)))?;
        let all_handled = format!(
            "count_facts({name}_sale(_, _, _), N), count_facts({name}_receipt(_, _, _), N)"
        );
        eventually(|| round.must(n, &["query", "--agent", name, &all_handled]))?;
        replay(round, name, path, 1)?;
        let versions = json_lines(&round.must(n, &["deploy", "history", name, "--json"])?);
        let begun = versions[0]["begun"].as_u64().unwrap() + 1;
        match first_index(round, n)? <= begun {
            true => rebuild(round, n, &till, begun)?,
            false => is_whole = false,
        }
    }
    Ok(is_whole)
}

fn first_index(round: &Round<'_>, n: usize) -> Checked<u64> {
    Ok(round.replicas.shop_in(n, "spaces")?["first"].as_u64().unwrap())
}

/// Compares the runs from an index on. `replay --agent` refuses a log whose beginning is gone.
pub(super) fn replay(round: &mut Round<'_>, name: &str, path: &str, from: u64) -> Checked {
    let (n, from) = (round.holder_of(name)?, from.to_string());
    if first_index(round, n)? > 1 {
        round.note(&format!("{name} is not replayed, because the log of r{n} is cut"));
        return Ok(());
    }
    let ran =
        round.output(n, &["replay", "--agent", path, "--name", name, "--from", &from, "--json"])?;
    let summary = json_lines(&ran.stdout).pop().unwrap_or_default();
    let is_alike = ran.code == 0 && summary["differ"] == 0 && summary["runs"] != 0;
    Rule::Repeatable
        .demand(is_alike, || format!("the replay of {name} says {}{}", ran.stdout, ran.stderr))
}

fn rebuild(round: &mut Round<'_>, n: usize, Till { name, path }: &Till, from: u64) -> Checked {
    round.must(n, &["rebuild", name, path, "--from", &from.to_string()])?;
    let told = json_lines(&round.must(n, &["rebuild", "diff", name, "--json"])?).remove(0);
    let predicates = told["predicates"].as_array().unwrap();
    let is_same = |it: &Value| it["old"] != 0 && it["added"] == 0 && it["removed"] == 0;
    let is_alike = predicates.len() == 3
        && predicates.iter().all(is_same)
        && ["skipped", "doubts", "newly_failed", "read_now"]
            .iter()
            .all(|field| told[field].is_null() || told[field] == json!([]));
    Rule::Repeatable.demand(is_alike, || format!("the rebuild of {name} says {told:#}"))
}
