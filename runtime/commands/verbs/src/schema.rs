//! The typed declarations of a space, for the verbs that show or import facts by their columns.

use synod_api::RelationInfo;
use synod_cli::{Client, Failure, encode};
use synod_core::kb::Indicator;
use synod_json::Relation;
use synod_term::Term;
use synod_term::text::{self, Dialect};

pub(crate) struct Schema(Vec<Relation>);

pub(crate) fn predicate(relation: &Relation) -> Indicator {
    Indicator::new(relation.name(), relation.arity() as u32)
}

impl Schema {
    pub(crate) async fn of(client: &Client, space: &str) -> Result<Self, Failure> {
        let all: Vec<RelationInfo> =
            client.get(&format!("/v1/schema?space={}", encode(space))).await?;
        let read = |it: &RelationInfo| {
            let term = text::read_as_written(&it.declaration, Dialect::Scryer).ok();
            let unknown =
                || Failure::error(format!("the declaration of {} needs a newer synod", it.name));
            term.and_then(|term| Relation::of(&term).ok()).ok_or_else(unknown)
        };
        all.iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    pub(crate) fn get(&self, of: &Indicator) -> Option<&Relation> {
        self.0.iter().find(|it| predicate(it) == *of)
    }

    /// Returns the declaration that a text means: `item`, `item/2` or `item(_, tea)`.
    pub(crate) fn find(&self, text: &str) -> Result<Option<&Relation>, Failure> {
        let Ok(term) = text::read(text, Dialect::Scryer) else { return Ok(None) };
        let (name, arity) = match (term.predicate(), &term.parts().collect::<Vec<_>>()[..]) {
            (Some(("/", 2)), [Term::Atom(name), Term::Integer(n)]) => (&**name, Some(*n as usize)),
            (Some((name, arity)), _) => (name, (arity > 0).then_some(arity)),
            (None, _) => return Ok(None),
        };
        let mut all =
            self.0.iter().filter(|it| it.name() == name && arity.is_none_or(|n| n == it.arity()));
        match (all.next(), all.next()) {
            (Some(one), Some(other)) => Err(Failure::error(format!(
                "the name is ambiguous: say {} or {}",
                predicate(one),
                predicate(other)
            ))),
            (found, _) => Ok(found),
        }
    }

    pub(crate) fn names(&self) -> Vec<&str> {
        self.0.iter().map(Relation::name).collect()
    }
}
