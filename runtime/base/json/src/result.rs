//! How the export that `result(Name)` names gets its inputs: by name, from the inputs and outputs of the call.

use crate::read::from_text;
use crate::signature::{Field, Signature};
use crate::types::{Type, members_named};
use crate::write::to_text;
use synod_term::Term;

impl Signature {
    /// Checks that every call of this export supplies the inputs of `result`. The error says what to write.
    pub fn check_result(&self, result: &Self) -> Result<(), String> {
        let (call, read) = (&self.name, &result.name);
        for (input, source) in self.sources(result) {
            let (name, wanted) = (&input.column.name, &input.column.kind);
            match source {
                None if input.column.when_missing().is_none() => {
                    return Err(format!(
                        "{read} needs the input {name}: give {call} an input or an output of that name"
                    ));
                }
                Some(Field { column, .. }) if !fits(&column.kind, wanted) => {
                    let given = &column.kind;
                    return Err(format!(
                        "{name} is {given} in {call}, but {wanted} in {read}: declare the same type"
                    ));
                }
                Some(source) if source.is_secret && !input.is_secret => {
                    return Err(format!(
                        "{name} is secret in {call}: declare it as secret({wanted}) in {read}, too"
                    ));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the body of a request for `result`, given the body and the answer of a call. An input that these lack is left
    /// out: a repeated call may have been answered by another version of the program.
    pub fn result_inputs(&self, result: &Self, body: &str, answer: &str) -> String {
        let [body, answer] = [body, answer].map(|it| from_text(it).unwrap_or(Term::EMPTY));
        let pairs = self.sources(result).filter_map(|(_, source)| {
            let Field { column, is_input, .. } = source?;
            let given = members_named(if *is_input { &body } else { &answer }, &column.name).next();
            let default = || column.kind.write(&column.when_missing()?, true);
            Some(Term::structure(
                "=",
                [Term::atom(&*column.name), given.cloned().or_else(default)?],
            ))
        });
        let inputs = Term::structure("object", [Term::List(pairs.collect())]);
        to_text(&inputs).unwrap_or_else(|_| "{}".to_owned())
    }

    /// Pairs each input of `result` with this export's argument of the same name.
    fn sources<'a>(
        &'a self,
        result: &'a Self,
    ) -> impl Iterator<Item = (&'a Field, Option<&'a Field>)> {
        let inputs = result.fields.iter().filter(|it| it.is_input);
        inputs
            .map(|input| (input, self.fields.iter().find(|it| it.column.name == input.column.name)))
    }
}

fn fits(given: &Type, wanted: &Type) -> bool {
    given == wanted || matches!(wanted, Type::Optional(of) if **of == *given)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    fn signature(text: &str) -> Signature {
        Signature::of(&read(text, Dialect::Scryer).unwrap()).unwrap()
    }

    #[test]
    fn inputs_come_from_the_body_its_defaults_and_the_answer() {
        let call = signature(
            "c(+(a):string = \"x\", +(b):optional(atom), +(n):integer = 1, -(id):integer)",
        );
        let result = signature(
            "r(+(id):optional(integer), +(a):string, +(b):optional(atom), +(own):integer = 2, -(n):atom)",
        );
        assert_eq!(call.check_result(&result), Ok(()));
        let inputs = |body| call.result_inputs(&result, body, r#"{"id":123456789012345678901}"#);
        assert_eq!(inputs(""), r#"{"id":123456789012345678901,"a":"x","b":null}"#);
        assert_eq!(
            inputs(r#"{"b":"\"","a":"","n":5,"own":7}"#),
            r#"{"id":123456789012345678901,"a":"","b":"\""}"#
        );
    }

    #[test]
    fn an_input_that_a_call_cannot_supply_is_named() {
        let call = signature("c(+(a):optional(atom), +(key):secret(string))");
        for (result, why) in [
            ("r(+(b):atom)", "r needs the input b"),
            ("r(+(a):atom)", "a is optional(atom) in c, but atom in r"),
            ("r(+(key):string)", "key is secret in c"),
        ] {
            assert!(
                call.check_result(&signature(result)).unwrap_err().starts_with(why),
                "{result}"
            );
        }
    }
}
