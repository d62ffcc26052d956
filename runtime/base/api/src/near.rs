//! Warnings about limits that are almost reached.

/// The percentage from which on a limit counts as almost reached.
const NEAR_PERCENT: u64 = 80;
/// The lag of an agent that causes a warning: in commands, or in seconds. That is more than a handler has by default.
const LAG: u64 = 10_000;
const LAG_SECONDS: f64 = 15.0;

/// Returns the warning for an agent that is far behind, by the commands and the seconds since its oldest unhandled event.
pub fn behind(commands: u64, seconds: f64) -> Option<String> {
    (seconds >= LAG_SECONDS || commands >= LAG && seconds > 0.0).then(|| {
        format!("behind: {commands} commands, and its oldest event has waited {seconds:.0} s")
    })
}

/// Returns the warning for an agent from which retention has taken commands.
pub fn missed(agent: &str, commands: u64) -> Option<String> {
    (commands > 0).then(|| {
        format!("missed {commands} commands that retention deleted: see `synod agent logs {agent}`")
    })
}

/// Returns `memory: 85 % of the limit` if the limit is almost reached. A limit of 0 means no limit.
pub fn limit(what: &str, used: u64, limit: u64) -> Option<String> {
    let percent = u128::from(used) * 100 / u128::from(limit.max(1));
    let is_near = limit > 0 && percent >= u128::from(NEAR_PERCENT);
    is_near.then(|| format!("{what}: {percent} % of the limit"))
}

/// Like [`limit`], for the free space below which writes are refused.
pub fn disk(free: u64, kept_free: u64) -> Option<String> {
    let is_near = free < kept_free.saturating_mul(2);
    let text = || {
        let (free, kept) = (free >> 20, kept_free >> 20);
        format!("disk: {free} MiB free, and below {kept} MiB writes are refused")
    };
    is_near.then(text)
}

/// The warning for a disk that will be full in so many seconds.
pub fn full_disk_in(seconds: u64) -> String {
    let time = match seconds {
        0..120 => "less than 2 minutes".to_owned(),
        120..7_200 => format!("about {} minutes", seconds / 60),
        7_200..172_800 => format!("about {} hours", seconds / 3_600),
        _ => format!("about {} days", seconds / 86_400),
    };
    format!(
        "the disk will be full in {time} at the present rate: make room, or keep less history \
         with `synod space retain NAME SIZE --all-members`"
    )
}

/// The warning for a log whose time is ahead of the clock.
pub fn time(ahead_s: u64) -> String {
    format!(
        "the time of the log is {ahead_s} s ahead of this node's clock. If this clock is right, \
         an earlier leader's clock was wrong: set the log's time back with `synod space \
         correct-time NAME`"
    )
}

/// The warning for a clock that a space does not go by.
pub fn clock(differs_s: u64) -> String {
    format!(
        "this node's clock has jumped, or differs from the clocks of other voters, by {differs_s} \
         s, and is ignored. Correct the clocks; if they are right, confirm that with `synod space \
         correct-time NAME`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_near_before_it_is_reached() {
        assert_eq!(limit("memory", 79, 100), None);
        assert_eq!(limit("memory", 85, 100).unwrap(), "memory: 85 % of the limit");
        assert_eq!(limit("memory", u64::MAX, 0), None, "0 is no limit");
        assert!(limit("memory", u64::MAX, u64::MAX).is_some());
        assert_eq!(disk(1 << 30, 256 << 20), None);
        let told = "disk: 300 MiB free, and below 256 MiB writes are refused";
        assert_eq!(disk(300 << 20, 256 << 20).unwrap(), told);
    }
}
