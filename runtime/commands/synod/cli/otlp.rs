//! Sends the node's spans to an OpenTelemetry collector, by OTLP over HTTP.

use clap::Args;
use opentelemetry::trace::{SpanContext, SpanKind, Status, TraceFlags, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_otlp::{SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{BatchConfigBuilder, BatchSpanProcessor, SpanData, SpanProcessor};
use std::ffi::OsString;
use std::time::{Duration, SystemTime};
use synod_api::spans::{self, Exporter, Kind, Span};
use synod_cli::Failure;
use synod_http::Url;

/// The path of OTLP's route for spans.
const TRACES: &str = "/v1/traces";
/// Spans that wait for the collector. Further ones are dropped, so that a slow collector never slows the node.
const MAX_QUEUED: usize = 16_384;
const TIMEOUT: Duration = Duration::from_secs(5);

/// The flags for traces.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct OtlpArgs {
    /// Export traces to this OpenTelemetry collector by OTLP/HTTP, such as http://localhost:4318
    #[arg(long, env = "SYNOD_OTLP", value_name = "URL", value_parser = collector, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    otlp: Option<Url>,
    /// Share of new traces to export, from 0 to 1; a request's traceparent decides for its own [default: 1]
    #[arg(long, env = "SYNOD_OTLP_SAMPLE", value_name = "SHARE", value_parser = share, requires = "otlp", hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    otlp_sample: Option<f64>,
}

fn collector(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|it| ["http", "https"].contains(&it.scheme()));
    let mut url =
        url.ok_or("give the collector's address for OTLP/HTTP, such as http://localhost:4318")?;
    if !url.path().ends_with(TRACES) {
        url.set_path(&format!("{}{TRACES}", url.path().trim_end_matches('/')));
    }
    Ok(url)
}

fn share(text: &str) -> Result<f64, String> {
    let share = text.parse().ok().filter(|it| (0.0..=1.0).contains(it));
    share.ok_or_else(|| "give a number from 0 to 1, such as 0.01".to_owned())
}

impl OtlpArgs {
    pub(super) fn to_args(&self) -> impl Iterator<Item = OsString> {
        let url = self.otlp.as_ref().map(|it| format!("--otlp={it}"));
        url.into_iter()
            .chain(self.otlp_sample.map(|it| format!("--otlp-sample={it}")))
            .map(Into::into)
    }

    /// Turns tracing on, if that is asked for.
    pub(super) fn begin(&self, node: &str) -> Result<(), Failure> {
        let Some(url) = self.otlp.clone() else { return Ok(()) };
        let node = node.to_owned();
        // A blocking client cannot be built within a task.
        let built = std::thread::spawn(move || Collector::at(&url, node)).join();
        let collector = built.unwrap_or_else(|_| Err("a thread has panicked".to_owned()));
        let collector = collector.map_err(|why| Failure::error(format!("--otlp: {why}")))?;
        spans::begin(Box::new(collector), self.otlp_sample.unwrap_or(1.0));
        Ok(())
    }
}

struct Collector(BatchSpanProcessor);

impl Collector {
    fn at(url: &Url, node: String) -> Result<Self, String> {
        let tls = synod_http::tls(None).map_err(|e| e.to_string())?;
        let client =
            reqwest::blocking::Client::builder().tls_backend_preconfigured(tls).timeout(TIMEOUT);
        let proxies = synod_http::Proxies::from_env();
        proxies.choose(url)?;
        let client = client.proxy(proxies.for_client()).build().map_err(|e| e.to_string())?;
        let exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(client)
            .with_endpoint(url.as_str());
        let config = BatchConfigBuilder::default().with_max_queue_size(MAX_QUEUED);
        let config = config.with_scheduled_delay(Duration::from_secs(1)).build();
        let exporter = exporter.build().map_err(|e| e.to_string())?;
        let mut batches = BatchSpanProcessor::builder(exporter).with_batch_config(config).build();
        let name = std::env::var("OTEL_SERVICE_NAME").unwrap_or_else(|_| "synod".to_owned());
        let service = Resource::builder().with_service_name(name);
        batches.set_resource(
            &service.with_attribute(KeyValue::new("service.instance.id", node)).build(),
        );
        Ok(Self(batches))
    }
}

impl Exporter for Collector {
    fn export(&self, span: Span) {
        let Span { id, parent, kind, name, time, attributes, has_failed } = span;
        let [start_time, end_time] =
            [time.0, time.1].map(|it| SystemTime::UNIX_EPOCH + Duration::from_micros(it));
        let (flags, state) = (TraceFlags::SAMPLED, TraceState::NONE);
        self.0.on_end(SpanData {
            span_context: SpanContext::new(id.trace.into(), id.span.into(), flags, false, state),
            parent_span_id: parent.into(),
            parent_span_is_remote: kind == Kind::Server && parent != 0,
            span_kind: match kind {
                Kind::Server => SpanKind::Server,
                Kind::Client => SpanKind::Client,
                Kind::Consumer => SpanKind::Consumer,
                Kind::Internal => SpanKind::Internal,
            },
            name: name.into(),
            start_time,
            end_time,
            attributes: attributes
                .into_iter()
                .map(|(key, value)| KeyValue::new(key, value))
                .collect(),
            dropped_attributes_count: 0,
            events: Default::default(),
            links: Default::default(),
            status: if has_failed { Status::error("") } else { Status::Unset },
            instrumentation_scope: InstrumentationScope::builder("synod").build(),
        });
    }

    fn flush(&self) {
        if let Err(why) = self.0.force_flush() {
            tracing::warn!("the last spans have not reached the collector: {why}");
        }
    }
}
