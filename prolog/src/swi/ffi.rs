//! The functions of `libswipl` that the engine calls.
//!
//! Truth values are `int` before version 10 and `bool` since, and some counts have become `size_t`. Declared as `u8` and
//! `usize`, they are right for both.

use libloading::os::unix::{Library, RTLD_GLOBAL, RTLD_NOW};
use std::ffi::{c_char, c_int, c_uint};

/// A reference to a term, `term_t`. It lasts until its foreign frame ends.
pub(super) type Ref = usize;
/// An atom, a functor, a predicate, a module, a frame or a stream.
pub(super) type Handle = usize;

pub(super) const VARIABLE: c_int = 1;
pub(super) const ATOM: c_int = 2;
pub(super) const INTEGER: c_int = 3;
pub(super) const RATIONAL: c_int = 4;
pub(super) const FLOAT: c_int = 5;
pub(super) const STRING: c_int = 6;
pub(super) const COMPOUND: c_int = 7;
pub(super) const NIL: c_int = 8;
pub(super) const LIST_PAIR: c_int = 10;
pub(super) const CHAR_LIST: c_int = 16;
pub(super) const DICT: c_int = 44;

pub(super) const UTF8: c_int = 0x10_0000;
/// The text of atoms, strings, integers and rationals.
pub(super) const ATOMIC_TEXT: c_int = 0x1b;
/// A call without the debugger, which fails silently if it throws.
pub(super) const QUIETLY: c_int = 0x4 | 0x8;
/// A call that prints what it throws.
pub(super) const NORMALLY: c_int = 0x2;

macro_rules! functions {
    ($($field:ident = $symbol:ident($($argument:ty),*) $(-> $result:ty)?;)+) => {
        pub(super) struct Api {
            $(pub(super) $field: unsafe extern "C" fn($($argument),*) $(-> $result)?,)+
        }

        impl Api {
            /// Loads the library for the life of the process. SWI-Prolog's own extensions need its symbols to be global.
            pub(super) fn load(path: &str) -> Result<&'static Self, libloading::Error> {
                // SAFETY: the node has this path from `swipl`, and the types are those of `SWI-Prolog.h`.
                unsafe {
                    let library = Box::leak(Box::new(Library::open(Some(path), RTLD_NOW | RTLD_GLOBAL)?));
                    Ok(Box::leak(Box::new(Self { $($field: *library.get(stringify!($symbol).as_bytes())?,)+ })))
                }
            }
        }
    };
}

functions! {
    initialise = PL_initialise(c_int, *mut *mut c_char) -> u8;
    exit_hook = PL_exit_hook(extern "C" fn(c_int, usize) -> c_int, usize);
    register = PL_register_extensions_in_module(*const c_char, *const Extension);
    predicate = PL_predicate(*const c_char, c_int, *const c_char) -> Handle;
    call = PL_call_predicate(Handle, c_int, Handle, Ref) -> u8;
    raise = PL_raise_exception(Ref) -> u8;
    open_frame = PL_open_foreign_frame() -> Handle;
    discard_frame = PL_discard_foreign_frame(Handle);
    clear_exception = PL_clear_exception();
    streams = _PL_streams() -> *const Handle;
    flush = Sflush(Handle) -> c_int;

    new_refs = PL_new_term_refs(usize) -> Ref;
    copy_ref = PL_copy_term_ref(Ref) -> Ref;
    unify = PL_unify(Ref, Ref) -> u8;
    compare = PL_compare(Ref, Ref) -> c_int;
    is_acyclic = PL_is_acyclic(Ref) -> u8;

    term_type = PL_term_type(Ref) -> c_int;
    get_integer = PL_get_int64(Ref, *mut i64) -> u8;
    get_float = PL_get_float(Ref, *mut f64) -> u8;
    get_text = PL_get_nchars(Ref, *mut usize, *mut *const u8, c_uint) -> u8;
    get_functor = PL_get_compound_name_arity_sz(Ref, *mut Handle, *mut usize) -> u8;
    get_argument = PL_get_arg_sz(usize, Ref, Ref) -> u8;
    get_list = PL_get_list(Ref, Ref, Ref) -> u8;
    mark_texts = PL_mark_string_buffers(*mut usize);
    release_texts = PL_release_string_buffers_from_mark(usize);

    new_atom = PL_new_atom_mbchars(c_int, usize, *const u8) -> Handle;
    release_atom = PL_unregister_atom(Handle);
    new_functor = PL_new_functor_sz(Handle, usize) -> Handle;
    put_atom = PL_put_atom(Ref, Handle) -> u8;
    put_term = PL_put_term(Ref, Ref) -> u8;
    parse = PL_put_term_from_chars(Ref, c_int, usize, *const c_char) -> u8;
    unify_integer = PL_unify_int64(Ref, i64) -> u8;
    unify_float = PL_unify_float(Ref, f64) -> u8;
    unify_text = PL_unify_chars(Ref, c_int, usize, *const u8) -> u8;
    unify_compound = PL_unify_compound(Ref, Handle) -> u8;
    unify_list = PL_unify_list(Ref, Ref, Ref) -> u8;
    unify_nil = PL_unify_nil(Ref) -> u8;
}

/// A foreign predicate of two arguments, `PL_extension`. One without a name ends a table.
#[repr(C)]
pub(super) struct Extension {
    pub(super) name: *const c_char,
    pub(super) arity: i16,
    pub(super) function: Option<extern "C" fn(Ref, Ref) -> usize>,
    pub(super) flags: i16,
}

/// References for each level of a term. Reusing them keeps the machine's stack as small as the term is deep.
#[derive(Default)]
pub(super) struct Levels(Vec<Ref>);

impl Levels {
    /// Returns two references, or none if the machine's stack is full.
    pub(super) fn at(&mut self, api: &Api, depth: usize) -> Option<(Ref, Ref)> {
        while self.0.len() <= depth {
            // SAFETY: terms are only converted within a frame of the running machine.
            self.0.push(Some(unsafe { (api.new_refs)(2) }).filter(|first| *first != 0)?);
        }
        Some((self.0[depth], self.0[depth] + 1))
    }
}
