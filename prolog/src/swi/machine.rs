//! The running machine: calls into it, and its calls of `host/2`.

use super::export::export;
use super::ffi::{self, Api, Extension, Handle, Ref};
use super::import::Import;
use crate::engine::exit;
use crate::engine::facts::Page;
use crate::engine::request::Request;
use crate::frame::Swi;
use crate::reading::Reading;
use crate::terms::arguments::parts;
use crate::terms::errors::{self, Ball};
use std::cell::Cell;
use std::ffi::{CString, c_int};
use std::ptr::NonNull;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use synod_core::transaction::Found;
use synod_term::Term;

/// What the machine gets for a request.
pub(super) enum Answer {
    /// A term for the program.
    Term(Term),
    /// A list of such terms, each with variables of its own.
    Terms(Vec<Term>),
    Facts(Page),
}

/// What carries out the requests of a goal.
pub(super) type Server<'a> = dyn FnMut(&str, &mut [Term]) -> Result<Answer, Ball> + 'a;

/// A process has one, since the library's state is global.
pub(super) struct Machine {
    api: &'static Api,
    output: Handle,
    /// Whether the program wants all text as lists of characters.
    has_chars: AtomicBool,
    /// The program's rules for facts, which are applied as the facts are decoded.
    reading: Mutex<Reading>,
}

static MACHINE: OnceLock<Machine> = OnceLock::new();

thread_local! {
    /// The server of the innermost [`Machine::call`], unless it is busy. Threads that the program starts have none.
    static SERVER: Cell<Option<NonNull<Server<'static>>>> = const { Cell::new(None) };
}

impl Machine {
    /// Boots the machine on this thread, which has to make all calls.
    pub(super) fn boot(swi: &Swi, stack_bytes: u64) -> Result<&'static Self, String> {
        // The error itself says only which call has failed. Its source has the file and the reason.
        let api = Api::load(&swi.library)
            .map_err(|error| std::error::Error::source(&error).unwrap_or(&error).to_string())?;
        let (home, stack) = (
            format!("--home={}", swi.home),
            format!("--stack-limit={}m", (stack_bytes >> 20).max(1)),
        );
        let words = ["swipl", &home, &stack, "-q", "-f", "none", "--no-packs", "--no-tty"];
        let words = words.map(|word| CString::new(word).unwrap_or_default().into_raw());
        let arguments = [&words[..], &[std::ptr::null_mut()]].concat().leak();
        let extensions = [
            Extension { name: c"host".as_ptr(), arity: 2, function: Some(host), flags: 0 },
            Extension { name: std::ptr::null(), arity: 0, function: None, flags: 0 },
        ];
        // SAFETY: the arguments are never freed, and the table has its end. The second of the streams is `user_output`.
        let output = unsafe {
            if (api.initialise)(words.len() as c_int, arguments.as_mut_ptr()) == 0 {
                return Err(format!(
                    "{} failed to initialise with the home folder {}",
                    swi.library, swi.home
                ));
            }
            (api.register)(c"synod_foreign".as_ptr(), extensions.as_ptr());
            (api.exit_hook)(halted, 0);
            *(api.streams)().add(1)
        };
        let (has_chars, reading) = Default::default();
        Ok(MACHINE.get_or_init(|| Self { api, output, has_chars, reading }))
    }

    pub(super) fn use_chars(&self) {
        self.has_chars.store(true, Ordering::Relaxed);
    }

    pub(super) fn reading(&self) -> MutexGuard<'_, Reading> {
        self.reading.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has_chars(&self) -> bool {
        self.has_chars.load(Ordering::Relaxed)
    }

    /// Solves `call(Module:Closure, Result)` once. `None` if it fails or throws, or if the result is no [`Term`].
    pub(super) fn call(
        &self,
        module: &str,
        closure: Term,
        server: &mut Server<'_>,
    ) -> Option<Term> {
        let (api, closure) = (self.api, Term::structure(":", [Term::atom(module), closure]));
        // SAFETY: the server is reachable only until this returns, and all references are of the frame that is opened here.
        unsafe {
            let frame = Some((api.open_frame)()).filter(|frame| *frame != 0)?;
            let server =
                std::mem::transmute::<NonNull<Server<'_>>, NonNull<Server<'static>>>(server.into());
            let outer = SERVER.replace(Some(server));
            let mut import = Import::new(api, self.has_chars());
            let result =
                import.fresh(2).zip(import.copy(&closure)).and_then(|(arguments, closure)| {
                    (api.put_term)(arguments, closure);
                    let call = (api.predicate)(c"call".as_ptr(), 2, c"system".as_ptr());
                    let is_solved = (api.call)(0, ffi::NORMALLY, call, arguments) != 0;
                    is_solved.then(|| export(api, arguments + 1).ok())?
                });
            SERVER.set(outer);
            (api.clear_exception)();
            (api.discard_frame)(frame);
            (api.flush)(self.output);
            result
        }
    }
}

fn serve(name: &str, arguments: &mut [Term]) -> Result<Answer, Ball> {
    let mut server =
        SERVER.take().ok_or_else(|| errors::permission("access", "space", Term::atom("thread")))?;
    // SAFETY: its `Machine::call` has not returned, and nothing else can reach it while it is taken.
    let answer = unsafe { server.as_mut()(name, arguments) };
    SERVER.set(Some(server));
    answer
}

/// `host(+Request, -Answer)`.
extern "C" fn host(request: Ref, result: Ref) -> usize {
    let Some(machine @ &Machine { api, .. }) = MACHINE.get() else { return 0 };
    // SAFETY: the machine calls this with references of a frame that lasts until it returns.
    unsafe {
        // The host takes what has been printed from the descriptor.
        (api.flush)(machine.output);
        let mut has_chars = machine.has_chars();
        let answer = match export(api, request).and_then(parts) {
            Ok((name, mut arguments)) => {
                // The answers of a table have to come back exactly as they are.
                has_chars = has_chars
                    && !matches!(Request::parse(&name, &mut arguments), Ok(Request::Table(_)));
                if has_chars {
                    arguments.iter_mut().for_each(Term::normalize);
                }
                serve(&name, &mut arguments)
            }
            Err(ball) => serve("throw", &mut [ball]),
        };
        let mut import = Import::new(api, has_chars);
        let copy = match answer {
            Ok(Answer::Term(term)) => import.copy(&term),
            Ok(Answer::Terms(terms)) => import.apart(terms.into_iter(), &Term::EMPTY),
            Ok(Answer::Facts(page)) => {
                let facts = page.facts.iter().map(|found| fact(machine, found, page.are_handles));
                import.apart(facts, &page.more.map_or(Term::EMPTY, Term::integer))
            }
            Err(ball) => return import.copy(&ball).map_or(0, |ball| (api.raise)(ball).into()),
        };
        copy.map_or(0, |copy| (api.unify)(result, copy).into())
    }
}

fn fact(machine: &Machine, found: &Found, is_handle: bool) -> Term {
    let Ok(mut fact) = Term::decode_spelled(&found.fact) else {
        exit::fail(exit::SETUP, "a fact of the replica is no term")
    };
    machine.reading().apply(&mut fact);
    if is_handle { Term::structure("h", [found.order.into(), fact]) } else { fact }
}

/// The end of the machine's own `halt/1`, which has run the program's hooks and closed its files.
extern "C" fn halted(status: c_int, _: usize) -> c_int {
    drop(serve("initializes", &mut []));
    // The upper bits are flags.
    drop(serve("halt", &mut [Term::integer(status & 0xffff)]));
    exit::fail(exit::PANIC, "SWI-Prolog halted unexpectedly")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_that_cannot_be_loaded_is_named_with_the_reason() {
        let swi = Swi { library: "/no/libswipl.so".into(), home: String::new(), packs: Vec::new() };
        let why = Machine::boot(&swi, 0).err().unwrap();
        assert!(why.contains("/no/libswipl.so") && why.contains("No such file"), "{why}");
    }
}
