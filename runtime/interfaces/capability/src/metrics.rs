//! Metrics in Prometheus' text format 0.0.4.

use std::fmt::Write as _;

/// The type of a metric.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// Only increases, from 0 when the process starts.
    Counter,
    /// Increases and decreases.
    Gauge,
    /// Counts by classes.
    Histogram,
}

/// Name, type and help of a metric, and a function that returns its value for a `T`, if there is one.
pub type Metric<T> = (&'static str, Kind, &'static str, fn(&T) -> Option<f64>);

/// The text of a reply to `/metrics`.
#[derive(Debug, Default)]
pub struct Metrics(String);

impl Metrics {
    /// Adds the metrics of all values of a type, such as spaces. The format requires that the samples of a metric are
    /// one group.
    pub fn family<T>(
        &mut self,
        of: &str,
        metrics: &[Metric<T>],
        all: &[T],
        labels: impl Fn(&T) -> Vec<(&str, &str)>,
    ) {
        for (name, kind, help, value) in metrics {
            let name = format!("synod_{of}_{name}");
            let values: Vec<_> = all.iter().filter_map(|one| Some((one, value(one)?))).collect();
            if !values.is_empty() {
                self.head(&name, *kind, help);
            }
            for (one, value) in values {
                self.value(&name, &labels(one), value);
            }
        }
    }

    /// Adds the header of a metric, whose samples follow.
    pub fn head(&mut self, name: &str, kind: Kind, help: &str) {
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        };
        // Writing to a string cannot fail.
        let _ = write!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
    }

    /// Adds a sample of the last metric.
    pub fn value(&mut self, name: &str, labels: &[(&str, &str)], value: f64) {
        self.0.push_str(name);
        for (n, (label, text)) in labels.iter().enumerate() {
            self.0.push(if n == 0 { '{' } else { ',' });
            let text = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            let _ = write!(self.0, "{label}=\"{text}\"");
        }
        if !labels.is_empty() {
            self.0.push('}');
        }
        let _ = writeln!(self.0, " {value}");
    }

    /// Adds the samples of a histogram: how many values there are up to each bound and in all, and their sum.
    pub fn histogram(
        &mut self,
        name: &str,
        labels: &[(&str, &str)],
        up_to: &[(f64, u64)],
        count: u64,
        sum: f64,
    ) {
        let bucket = format!("{name}_bucket");
        let classes = up_to.iter().map(|(bound, count)| (bound.to_string(), *count));
        for (bound, count) in classes.chain([("+Inf".to_owned(), count)]) {
            self.value(&bucket, &[labels, &[("le", &bound)]].concat(), count as f64);
        }
        self.value(&format!("{name}_sum"), labels, sum);
        self.value(&format!("{name}_count"), labels, count as f64);
    }

    /// Returns the text.
    pub fn into_text(self) -> String {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_escaped_and_missing_values_left_out() {
        let mut out = Metrics::default();
        out.value("x", &[("a", "q\"b\\s\nn"), ("b", "é")], 1.5);
        out.value("y", &[], 9_007_199_254_740_991.0);
        assert_eq!(out.into_text(), "x{a=\"q\\\"b\\\\s\\nn\",b=\"é\"} 1.5\ny 9007199254740991\n");
        let metrics: &[Metric<u8>] = &[("n", Kind::Gauge, "N.", |n| (*n > 1).then_some(2.0))];
        let mut out = Metrics::default();
        out.family("t", metrics, &[1], |_| Vec::new());
        assert_eq!(out.into_text(), "");
        let mut out = Metrics::default();
        out.family("t", metrics, &[1, 2], |_| Vec::new());
        assert_eq!(out.into_text(), "# HELP synod_t_n N.\n# TYPE synod_t_n gauge\nsynod_t_n 2\n");
    }
}
