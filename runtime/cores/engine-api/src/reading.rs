//! How a program reads stored terms, and where two programs read one differently.
//!
//! Scryer has one term for `"ab"` and `[a,b]`, and one for `""` and `[]`, so what it has stored does not say which was meant.
//! A program says that with [`Rule`]s: `:- agent(read_as(withheld(_, list))).` The columns of a typed declaration say it, too.

use std::collections::BTreeSet;
use std::fmt;
use synod_json::{Record, Type};
use synod_term::{Reserved, Term};

/// The most rules of a program.
pub const MAX_RULES: usize = 256;

/// What a machine makes of text that no rule is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Native {
    /// All text is a list.
    #[default]
    Scryer,
    /// Strings are not lists.
    Swi,
    /// SWI-Prolog with the flag `double_quotes` set to `chars`: all text is a list.
    SwiChars,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Text {
    List,
    String,
    AsStored,
}

const TEXT_NAMES: [(Text, &str); 3] =
    [(Text::List, "list"), (Text::String, "string"), (Text::AsStored, "term")];

/// How an argument is read: `list`, `string` or `term`, inside any number of `list(…)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Form {
    lists: u8,
    text: Text,
}

impl Form {
    /// All text in the argument is a list, as in Scryer.
    pub const LIST: Self = Self { lists: 0, text: Text::List };
    /// All text in the argument is a string.
    pub const STRING: Self = Self { lists: 0, text: Text::String };

    fn of(mut term: &Term) -> Option<Self> {
        let mut lists = 0_u8;
        while term.predicate() == Some(("list", 1)) {
            (lists, term) = (lists.checked_add(1)?, term.parts().next()?);
        }
        let (text, _) = TEXT_NAMES.iter().find(|(_, name)| term.predicate() == Some((name, 0)))?;
        Some(Self { lists, text: *text })
    }

    /// `None` for a type that does not say. Records and JSON are spelled by their type itself.
    fn of_type(kind: &Type) -> Option<Self> {
        match kind {
            Type::Term => None,
            Type::String => Some(Self::STRING),
            Type::Optional(of) => Self::of_type(of),
            Type::List(of) => Self::of_type(of).map(|it| Self { lists: it.lists + 1, ..it }),
            _ => Some(Self { lists: 0, text: Text::AsStored }),
        }
    }

    fn term(self) -> Term {
        let name = TEXT_NAMES.iter().find(|(text, _)| *text == self.text).map_or("", |it| it.1);
        (0..self.lists).fold(Term::atom(name), |inner, _| Term::structure("list", [inner]))
    }

    /// Whether it makes text a string or a list; `None` if it leaves text as it is stored.
    fn wants_string(self) -> Option<bool> {
        match self {
            Self { lists: 1.., .. } | Self { text: Text::List, .. } => Some(false),
            Self { text: Text::String, .. } => Some(true),
            Self { text: Text::AsStored, .. } => None,
        }
    }
}

/// How the arguments of the compounds with one name and arity are read, wherever these are in a fact or an event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rule {
    name: Box<str>,
    /// `None` stands for `_`.
    arguments: Vec<Option<Form>>,
}

impl Rule {
    /// Reads a pattern such as `user(_, string, list(string))`.
    pub fn of(pattern: &Term) -> Option<Self> {
        let Term::Compound(name, arguments) = pattern else { return None };
        let form = |it: &Term| match it {
            Term::Var(_) => Some(None),
            _ => Form::of(it).map(Some),
        };
        let arguments = arguments.iter().map(form).collect::<Option<_>>()?;
        (!name.starts_with('$')).then(|| Self { name: name.clone(), arguments })
    }

    /// Returns its pattern.
    pub fn pattern(&self) -> Term {
        let arguments = self.arguments.iter().zip(0..);
        let arguments = arguments.map(|(form, n)| form.map_or(Term::Var(n), Form::term));
        Term::Compound(self.name.clone(), arguments.collect())
    }
}

/// Writes its directive.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |form: &Option<Form>| form.map_or("_".to_owned(), |it| it.term().to_string());
        let arguments: Vec<String> = self.arguments.iter().map(text).collect();
        write!(f, ":- agent(read_as({}({}))).", Term::atom(&*self.name), arguments.join(", "))
    }
}

/// Why a program cannot have a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleError {
    /// It has another one for that name and arity.
    Conflict,
    /// It has [`MAX_RULES`].
    TooMany,
}

/// How a program reads stored terms.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// What applies without a rule.
    pub native: Native,
    /// Sorted, so that the order of the directives does not matter.
    rules: Vec<Rule>,
    /// The columns of its facts, sorted as well.
    records: Vec<Record>,
}

impl Reading {
    /// Returns a reading with the rules of these patterns.
    pub fn new(native: Native, patterns: impl IntoIterator<Item = Term>) -> Self {
        let mut reading = Self { native, ..Self::default() };
        for pattern in patterns {
            match Type::of(&pattern) {
                Ok(Type::Record(record)) => reading.add_record(record),
                _ => reading.rules.extend(Rule::of(&pattern)),
            }
        }
        reading.rules.sort();
        reading
    }

    /// Returns the patterns of its rules and columns.
    pub fn patterns(&self) -> impl Iterator<Item = Term> {
        let records = self.records.iter().map(|it| it.term().normalized());
        self.rules.iter().map(Rule::pattern).chain(records)
    }

    /// Returns it with only its rules.
    pub fn without_records(&self) -> Self {
        Self { native: self.native, rules: self.rules.clone(), records: Vec::new() }
    }

    /// Whether it has neither rules nor columns.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty() && self.records.is_empty()
    }

    /// Adds the columns of a predicate.
    pub fn add_record(&mut self, record: Record) {
        if let Err(at) = self.place_of(&record.name, record.columns.len()) {
            self.records.insert(at, record);
        }
    }

    fn place_of(&self, name: &str, arity: usize) -> Result<usize, usize> {
        self.records.binary_search_by(|it| (&*it.name, it.columns.len()).cmp(&(name, arity)))
    }

    fn record_for(&self, term: &Term) -> Option<&Record> {
        let Term::Compound(name, arguments) = term else { return None };
        self.records.get(self.place_of(name, arguments.len()).ok()?)
    }

    /// Its rules.
    pub fn rules(&self) -> &[Rule] {
        &self.rules
    }

    /// Adds a rule. A loader may meet the same directive twice.
    pub fn add(&mut self, rule: Rule) -> Result<(), RuleError> {
        match self.rule_for(&rule.name, rule.arguments.len()) {
            Some(known) if *known == rule => return Ok(()),
            Some(_) => return Err(RuleError::Conflict),
            None if self.rules.len() >= MAX_RULES => return Err(RuleError::TooMany),
            None => self.rules.push(rule),
        }
        self.rules.sort();
        Ok(())
    }

    /// Returns its rule for a name and arity, extended by a form for some arguments, which count from 1.
    pub fn extended(&self, name: &str, arity: usize, at: &BTreeSet<usize>, form: Form) -> Rule {
        let known = self.rule_for(name, arity);
        let form_of = |n: usize| if at.contains(&n) { Some(form) } else { known?.arguments[n - 1] };
        Rule { name: name.into(), arguments: (1..=arity).map(form_of).collect() }
    }

    fn rule_for(&self, name: &str, arity: usize) -> Option<&Rule> {
        self.rules.iter().find(|it| it.arguments.len() == arity && &*it.name == name)
    }

    /// Returns the form of each part of a term by its number from 0, given the form of the term.
    fn forms_in<'a>(
        &'a self,
        term: &Term,
        form: Option<Form>,
    ) -> impl Fn(usize) -> Option<Form> + use<'a> {
        let (rule, is_list) = match term {
            Term::Compound(name, arguments) => (self.rule_for(name, arguments.len()), false),
            _ => (None, true),
        };
        let record = self.record_for(term);
        let is_dict = form.is_some() && matches!(term.reserved(), Some(Reserved::Dict(..)));
        move |n| {
            let inherited = form.map(|form| {
                // The pairs of a dict are stored as a list, also if there are none.
                let lists = if is_list { form.lists.saturating_sub(1) } else { is_dict.into() };
                Form { lists, ..form }
            });
            let typed = record.and_then(|it| Form::of_type(&it.columns[n].kind));
            typed.or(rule.and_then(|it| it.arguments[n])).or(inherited)
        }
    }

    /// Spells a stored term as the rules say, for SWI-Prolog.
    pub fn apply(&self, term: &mut Term) {
        if self.is_empty() {
            return;
        }
        // Most programs with columns have no rules, and each fact that they read passes here.
        if let Some(record) = self.record_for(term).filter(|_| self.rules.is_empty())
            && record.columns.iter().all(|it| Form::of_type(&it.kind).is_some())
        {
            return record.spell(term);
        }
        let mut pending = vec![(term, None)];
        while let Some((part, form)) = pending.pop() {
            match (form.and_then(Form::wants_string), &*part) {
                (Some(false), Term::String(text)) => {
                    *part = Term::List(text.chars().map(|c| Term::atom(c.to_string())).collect());
                    continue;
                }
                (Some(true), Term::List(_)) => {
                    if let Some(text) = part.as_text().map(Box::<str>::from) {
                        *part = Term::String(text);
                    }
                }
                _ => {}
            }
            if let Some(record) = self.record_for(part) {
                record.spell(part);
            }
            let form_of = self.forms_in(part, form);
            pending.extend(part.parts_mut().enumerate().map(|(n, it)| (it, form_of(n))));
        }
    }

    /// Whether [`Self::undeclared_changes`] can find anything.
    pub fn may_differ_from(&self, before: &Self) -> bool {
        match (before.native, self.native) {
            // The flag is a rule for all arguments.
            (_, Native::SwiChars) | (Native::Scryer, Native::Scryer) => false,
            (Native::Swi, Native::Swi) => {
                before.rules.iter().any(|it| !self.rules.contains(it))
                    || before.records.iter().any(|it| !self.records.contains(it))
            }
            _ => true,
        }
    }

    /// Returns the arguments of a stored compound, from 1, that this reading takes differently than the one before,
    /// without a rule that says so.
    pub fn undeclared_changes(&self, before: &Self, term: &Term) -> Vec<usize> {
        if !matches!(term, Term::Compound(..)) || !self.may_differ_from(before) {
            return Vec::new();
        }
        let (old, new) = (before.forms_in(term, None), self.forms_in(term, None));
        let changed = term.parts().enumerate();
        let changed =
            changed.filter(|(n, it)| new(*n).is_none() && self.differs(before, it, old(*n)));
        changed.map(|(n, _)| n + 1).collect()
    }

    /// Whether a term that had this form before has changed in a part without a rule.
    fn differs(&self, before: &Self, term: &Term, form: Option<Form>) -> bool {
        let is_other_engine = (before.native == Native::Scryer) != (self.native == Native::Scryer);
        let mut pending = vec![(term, form)];
        while let Some((part, form)) = pending.pop() {
            // It was both "" and [], and would be only one of them.
            let was_both =
                before.native != Native::Swi && self.native == Native::Swi && *part == Term::EMPTY;
            if was_both
                || before.is_string(part, form) != self.is_string(part, None)
                || is_other_engine && is_only_of_swi(part)
            {
                return true;
            }
            let (old, new) = (before.forms_in(part, form), self.forms_in(part, None));
            let open = part.parts().enumerate().filter(|(n, _)| new(*n).is_none());
            pending.extend(open.map(|(n, it)| (it, old(n))));
        }
        false
    }

    /// Whether the program gets a stored term as a string that is no list.
    fn is_string(&self, term: &Term, form: Option<Form>) -> bool {
        let is_stored_so = matches!(term, Term::String(_));
        let is_text = || is_stored_so || matches!(term, Term::List(_)) && term.as_text().is_some();
        let wanted = form.and_then(Form::wants_string);
        self.native == Native::Swi && wanted.unwrap_or(is_stored_so) && is_text()
    }
}

/// Whether Scryer has another term in the place of this one, apart from text.
fn is_only_of_swi(term: &Term) -> bool {
    match term {
        Term::Atom(name) => &**name == "[]",
        Term::Float(number) => *number == 0.0 && number.is_sign_negative(),
        Term::Compound(name, _) if &**name == "rdiv" => {
            matches!(term.clone().normalized(), Term::Rational(_))
        }
        _ => term.reserved().is_some(),
    }
}

#[cfg(test)]
mod tests {
    use super::Native::{Scryer, Swi, SwiChars};
    use super::*;
    use synod_term::text::{Dialect, read_as_written};

    fn written(text: &str) -> Term {
        read_as_written(text, Dialect::Scryer).unwrap()
    }

    fn reading(native: Native, patterns: &str) -> Reading {
        let patterns: Vec<Term> = patterns.split_whitespace().map(written).collect();
        let reading = Reading::new(native, patterns.clone());
        assert_eq!(reading.rules().len(), patterns.len());
        reading
    }

    #[test]
    fn rules_decide_between_strings_and_lists() {
        for (rules, stored, read) in [
            ("p(list,_)", r#"p("wx","wx")"#, r#"p([w,x],"wx")"#),
            ("p(list)", r#"p(["wx",f("",[]),1])"#, "p([[w,x],f([],[]),1])"),
            ("p(string,string,string)", "p([],[a,b],f([]))", r#"p("","ab",f(""))"#),
            ("p(list(string))", "p([])", "p([])"),
            ("p(list(string))", r#"p(["ab",[]])"#, r#"p(["ab",""])"#),
            ("p(string)", "p(t{a:[],b:t{}})", r#"p(t{a:"",b:t{}})"#),
            ("p(list) q(string,term)", r#"p(["ab",q([],"ab")])"#, r#"p([[a,b],q("","ab")])"#),
            ("q(list)", r#"p("ab",q("ab"),q("ab",1))"#, r#"p("ab",q([a,b]),q("ab",1))"#),
        ] {
            let mut term = written(stored);
            reading(Swi, rules).apply(&mut term);
            assert_eq!(term.to_string(), read);
        }
    }

    #[test]
    fn what_another_reading_changes_is_found_unless_a_rule_covers_it() {
        let text = r#"p(1,"wx",[],"",[w,x],[ab,f("c")])"#;
        let special = "p(t{},-0.0,'[]',rdiv(1,3),1r3,f(),1.0Inf)";
        for (before, now, stored, arguments) in [
            ((Scryer, ""), (Swi, ""), text, &[2, 3, 4, 6][..]),
            ((Scryer, ""), (Swi, "p(_,list,term,_,_,_) f(string)"), text, &[4]),
            ((Scryer, ""), (SwiChars, ""), text, &[]),
            ((Swi, ""), (Scryer, ""), text, &[2, 4, 6]),
            ((Swi, "p(_,list,string,list,_,list)"), (Scryer, ""), text, &[3]),
            ((Swi, "p(_,list,list,_,string,_)"), (Swi, ""), text, &[2, 5]),
            ((SwiChars, ""), (Swi, ""), text, &[2, 3, 4, 6]),
            ((SwiChars, ""), (Scryer, ""), text, &[]),
            ((Swi, ""), (Scryer, ""), special, &[1, 2, 3, 4, 6, 7]),
        ] {
            let (before, now) = (reading(before.0, before.1), reading(now.0, now.1));
            let found = now.undeclared_changes(&before, &written(stored));
            assert_eq!(found, arguments, "{before:?} to {now:?}");
        }
    }

    #[test]
    fn a_rule_is_printed_as_a_directive_and_cannot_be_contradicted() {
        let mut known = reading(Swi, "'P'(list(string),_,_)");
        let extended = known.extended("P", 3, &[3].into(), Form::LIST);
        assert_eq!(extended.to_string(), ":- agent(read_as('P'(list(string), _, list))).");
        assert_eq!(Rule::of(&written(&extended.pattern().to_string())), Some(extended.clone()));
        assert_eq!(known.add(known.rules()[0].clone()), Ok(()));
        assert_eq!(known.add(extended), Err(RuleError::Conflict));
        for wrong in ["p", "p/1", "p(chars)", "p(list(_))", "'$dict'(_,list)"] {
            assert_eq!(Rule::of(&written(wrong)), None, "{wrong}");
        }
    }
}
