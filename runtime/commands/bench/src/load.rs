//! Sends events to the measured agent as fast as it handles them, and samples its progress.

use super::node::{BenchNode, Usage};
use super::report::Report;
use super::stream::{Stream, event};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_term::Term;
use tokio::time::{MissedTickBehavior, interval};

const IN_FLIGHT: usize = 256;
/// Maximum number of events in the log that the agent has not handled. Large enough for full batches.
const MAX_AHEAD: u64 = 8192;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The progress of the agent at a time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) at: Instant,
    /// Events handled.
    pub(crate) handled: u64,
    pub(crate) usage: Usage,
}

/// Has the agent handle `count` events, made by `term`.
pub(crate) async fn run(
    node: &BenchNode,
    count: u64,
    term: impl Fn(u64) -> Term,
    report: &mut Report,
) -> Result<Vec<Sample>, Failure> {
    let stream = Stream::open(&node.client).await?;
    // Includes the trigger `start`.
    let before = node.agent().await?.handled;
    let mut samples = vec![sample(node, before).await?];
    let look = async || {
        let mut sample = sample(node, before).await?;
        sample.usage = samples.last().map_or(sample.usage, |last| sample.usage.after(&last.usage));
        samples.push(sample);
        report.progress("handled", sample.handled, count);
        Ok(sample.handled)
    };
    feed(stream, count, MAX_AHEAD, term, look).await?;
    Ok(samples)
}

/// Writes events until `ask` says that `count` are handled, and never more than `max_ahead` that are not.
pub(crate) async fn feed(
    mut stream: Stream,
    count: u64,
    max_ahead: u64,
    term: impl Fn(u64) -> Term,
    mut ask: impl AsyncFnMut() -> Result<u64, Failure>,
) -> Result<(), Failure> {
    let (mut made, mut handled) = (0, 0);
    let mut look = interval(POLL_INTERVAL);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while handled < count {
        let upto = count.min(handled + max_ahead);
        while made < upto && stream.in_flight() < IN_FLIGHT {
            stream.propose(&event(&term(made))?);
            made += 1;
        }
        stream.send();
        tokio::select! {
            biased;
            _ = look.tick() => handled = ask().await?,
            answered = stream.answered(), if stream.in_flight() > 0 => answered?,
        }
    }
    Ok(())
}

async fn sample(node: &BenchNode, before: u64) -> Result<Sample, Failure> {
    let (handled, usage) = node.progress().await?;
    Ok(Sample { at: Instant::now(), handled: handled.saturating_sub(before), usage })
}

/// Returns the seconds until a number of events had been handled, and the processor time used until then, by linear
/// interpolation between samples.
pub(crate) fn when(samples: &[Sample], handled: f64) -> Option<(f64, f64)> {
    let first = samples.first()?;
    let place = |sample: &Sample| {
        let at = sample.at.duration_since(first.at).as_secs_f64();
        (at, sample.usage.time().as_secs_f64())
    };
    let next = samples.iter().position(|sample| sample.handled as f64 >= handled)?;
    let (before, after) = (&samples[next.saturating_sub(1)], &samples[next]);
    let span = (after.handled - before.handled) as f64;
    let part = if span > 0.0 { (handled - before.handled as f64) / span } else { 1.0 };
    let ((at0, time0), (at1, time1)) = (place(before), place(after));
    Some((at0 + (at1 - at0) * part, time0 + (time1 - time0) * part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_replaced_engines_counts() {
        let all = [(1, 5), (1, 7), (2, 1), (2, 3), (3, 1)].into_iter();
        let all =
            all.map(|(engine, seconds)| Usage::for_test(engine, Duration::from_secs(seconds)));
        let last = all.reduce(|earlier, it| it.after(&earlier)).unwrap();
        assert_eq!(last.engine_time, Duration::from_secs(7 + 3 + 1));
    }

    #[test]
    fn times_between_samples_are_interpolated() {
        let start = Instant::now();
        let sample = |millis: u64, handled| Sample {
            at: start + Duration::from_millis(millis),
            handled,
            usage: Usage::for_test(0, Duration::from_millis(millis)),
        };
        let samples = [sample(0, 0), sample(1000, 100), sample(3000, 200)];
        assert_eq!(when(&samples, 50.0), Some((0.5, 1.0)));
        assert_eq!(when(&samples, 100.0), Some((1.0, 2.0)));
        assert_eq!(when(&samples, 150.0), Some((2.0, 4.0)));
        assert_eq!(when(&samples, 201.0), None);
    }
}
