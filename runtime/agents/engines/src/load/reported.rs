//! Takes what an engine reports of its program, and completes it with what the space and the node know.

use synod_agent_core::agenda::in_flight::Head;
use synod_agent_core::filter::Filter;
use synod_api::{AgentOptions, Problem};
use synod_context::AgentHandle;
use synod_context::agent::webhooks::secrets_of;
use synod_core::command::{Declaration, Layout, Mode};
use synod_core::kb::Indicator;
use synod_core::migration::Migration;
use synod_engine_client::engine::Engine;
use synod_engine_client::goal::frames::problems;
use synod_programs::annotations::native;
use synod_programs::choice::{engine_in, overruled};
use synod_programs::columns::Columns;
use synod_programs::dialects::key_rule_of;
use synod_programs::needs::Needs;
use synod_programs::notes::rules_in;
use synod_programs::{LoadError, Loaded, texts_of, warning};
use synod_prolog::frame::{self};
use synod_prolog::reading::Reading;
use synod_term::Term;

/// How an engine was started.
pub(super) struct Started<'a> {
    /// The limits and permissions that its program has on this node.
    pub(super) options: &'a AgentOptions,
    pub(super) is_deployed: bool,
    pub(super) has_spellings: bool,
}

/// Returns the program that an engine has loaded, unless its declarations cannot hold here.
pub(super) async fn loaded(
    handle: &AgentHandle,
    engine: &Engine,
    Started { options, is_deployed, has_spellings }: Started<'_>,
    reported: frame::Loaded,
) -> Result<Loaded, LoadError> {
    let (definition, space) = (&handle.definition, &handle.space);
    let (program, kind) = (engine.program, engine_in(&engine.program));
    let frame::Loaded {
        declared,
        invariants,
        partitions,
        key_rule,
        migrations,
        read_as,
        has_chars,
        needs,
        mode,
        records,
        letters,
        datagrams,
        names_datagram,
        subjects,
        events,
        mut handlers,
        mut schedules,
        written,
        outward,
        exports,
        files,
        warnings,
        output,
    } = reported;
    handle.log.output(&output);
    let needs = match Needs::of(needs.as_deref(), options) {
        Ok(needs) => needs.with_secrets(secrets_of(&exports)),
        Err(why) => {
            let problem = warning(&definition.program.display().to_string(), why);
            let problem = Problem { severity: "error".to_owned(), ..problem };
            return Err(LoadError::Program(vec![problem]));
        }
    };
    let declared = declared.into_iter().map(declaration).collect();
    let idle_handlers = warnings.iter().filter(|it| it.kind == frame::ProblemKind::NeverCalled);
    let idle_handlers = problems(idle_handlers.cloned().collect());
    let (mode, mut warnings) = (mode_of(mode), problems(warnings));
    warnings.extend(overruled(kind, options, &definition.program));
    // A rebuild has to stop at one place, and a toplevel is for goals.
    let layout = match options.rebuild.is_some() || options.toplevel {
        true => Layout::default(),
        false => {
            let rule = key_rule_of(space, &definition.name, program, key_rule).await;
            Layout { count: partitions, rule, ..Layout::default() }
        }
    };
    let filter_heads = handlers.extract_if(.., |it| Filter::is_own_head(it)).collect();
    if !definition.has_shapes() {
        (handlers, schedules) = Default::default();
    }
    let columns = Columns::of(definition, &invariants, is_deployed);
    let mut migrations: Vec<_> = migrations.iter().filter_map(|it| Migration::of(it)).collect();
    if options.rebuild.is_some() {
        let (columns, own) = (columns.clone(), migrations.clone());
        let look = space.read_state(move |it| columns.history(it.kb(), &own));
        migrations = look.await.unwrap_or(migrations);
    }
    let patterns = read_as.iter().filter_map(|it| Term::decode(it).ok());
    Ok(Loaded {
        layout,
        declared,
        invariants: invariants.into(),
        rules: rules_in(|| texts_of(&files), &migrations),
        migrations,
        columns,
        needs,
        mode,
        records,
        letters,
        datagrams,
        names_datagram,
        subjects,
        events,
        handlers: handlers.iter().filter_map(|it| Head::read(it)).collect(),
        filter_heads: definition.has_shapes().then_some(filter_heads),
        schedules: schedules.into(),
        written,
        outward,
        exports,
        program,
        files: files.into(),
        has_spellings,
        reading: Reading::new(native(kind, has_chars), patterns),
        imports: engine.imports.clone(),
        modules: engine.modules().clone(),
        module_texts: engine.module_texts.values().cloned().collect(),
        warnings,
        idle_handlers,
    })
}

fn declaration(declared: frame::Declaration) -> Declaration {
    let predicate = Indicator::new(&declared.name, declared.arity);
    Declaration { predicate, keys: declared.keys }
}

fn mode_of(mode: frame::Mode) -> Mode {
    match mode {
        frame::Mode::One => Mode::One,
        frame::Mode::Each => Mode::Each,
    }
}
