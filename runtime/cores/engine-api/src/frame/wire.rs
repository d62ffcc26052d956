//! The encoding of frames in CBOR: a struct is an array of its fields, and an enum an array of the number and the
//! fields of its variant. Two macros declare a type together with its encoding.

use core::net::{IpAddr, SocketAddr};
use std::any::Any;
use synod_term::cbor::{Error, Reader, Writer};

/// A type with an encoding.
pub(super) trait Wire: Sized {
    fn write(&self, w: &mut Writer);
    fn read(r: &mut Reader<'_>) -> Result<Self, Error>;
}

macro_rules! plain {
    ($($type:ty: $write:expr, $read:expr;)*) => { $(
        impl Wire for $type {
            fn write(&self, w: &mut Writer) {
                let write: fn(&mut Writer, &Self) = $write;
                write(w, self);
            }
            fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
                let read: fn(&mut Reader<'_>) -> Result<Self, Error> = $read;
                read(r)
            }
        }
    )* };
}

plain! {
    u64: |w, n| { w.uint(*n); }, |r| r.uint();
    u32: |w, n| { w.uint(u64::from(*n)); }, |r| r.uint32();
    u16: |w, n| { w.uint(u64::from(*n)); },
        |r| u16::try_from(r.uint()?).map_err(|_| r.invalid("does not fit 16 bits"));
    i64: |w, n| { w.int(*n); }, |r| r.int();
    bool: |w, b| { w.bool(*b); }, |r| r.bool();
    String: |w, s| { w.text(s); }, |r| r.text().map(str::to_owned);
    Vec<u8>: |w, b| { w.bytes(b); }, |r| r.bytes().map(<[u8]>::to_vec);
}

impl Wire for SocketAddr {
    fn write(&self, w: &mut Writer) {
        match self.ip() {
            IpAddr::V4(ip) => w.array(2).bytes(&ip.octets()),
            IpAddr::V6(ip) => w.array(2).bytes(&ip.octets()),
        };
        self.port().write(w);
    }

    fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        r.array_of(2)?;
        let octets = r.bytes()?;
        let v4 = <[u8; 4]>::try_from(octets).map(IpAddr::from);
        let ip = v4.or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from));
        Ok(Self::new(ip.map_err(|_| r.invalid("not an IP address"))?, u16::read(r)?))
    }
}

impl<T: Wire> Wire for Option<T> {
    fn write(&self, w: &mut Writer) {
        match self {
            Some(value) => value.write(w),
            None => {
                w.null();
            }
        }
    }

    fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        if r.null() { Ok(None) } else { T::read(r).map(Some) }
    }
}

impl<T: Wire> Wire for Box<T> {
    fn write(&self, w: &mut Writer) {
        (**self).write(w);
    }

    fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        T::read(r).map(Self::new)
    }
}

/// An item of a list. (`Vec<u8>` is a byte string and no list, so this is a trait of its own.)
pub(super) trait Element: Wire {}

impl<T: Element> Wire for Vec<T> {
    fn write(&self, w: &mut Writer) {
        w.array(self.len());
        for item in self {
            item.write(w);
        }
    }

    fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        // The reader has checked the length against the bytes that are left.
        (0..r.array()?).map(|_| T::read(r)).collect()
    }
}

impl Element for u64 {}
impl Element for i64 {}
impl Element for u32 {}
impl Element for String {}
impl Element for Vec<u8> {}
impl Element for Vec<u32> {}
impl<T: Element> Element for Option<T> {}

/// Returns the bytes of a field that is a text or a term.
pub(super) fn size(field: &impl Any) -> usize {
    let field: &dyn Any = field;
    field.downcast_ref().map(String::len).or(field.downcast_ref().map(Vec::<u8>::len)).unwrap_or(0)
}

macro_rules! wire_struct {
    ($(#[$meta:meta])* pub struct $name:ident {
        $($(#[$field_meta:meta])* pub $field:ident: $type:ty,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name { $($(#[$field_meta])* pub $field: $type,)* }

        impl $crate::frame::wire::Wire for $name {
            fn write(&self, w: &mut synod_term::cbor::Writer) {
                w.array([$(stringify!($field)),*].len());
                $($crate::frame::wire::Wire::write(&self.$field, w);)*
            }
            fn read(
                r: &mut synod_term::cbor::Reader<'_>,
            ) -> Result<Self, synod_term::cbor::Error> {
                r.array_of([$(stringify!($field)),*].len())?;
                Ok(Self { $($field: $crate::frame::wire::Wire::read(r)?,)* })
            }
        }

        impl $crate::frame::wire::Element for $name {}
    };
}

macro_rules! wire_enum {
    ($(#[$meta:meta])* pub enum $name:ident {
        $($(#[$variant_meta:meta])* $code:literal => $variant:ident
            $({ $($(#[$field_meta:meta])* $field:ident: $type:ty,)* })?,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq)]
        pub enum $name {
            $($(#[$variant_meta])* $variant $({ $($(#[$field_meta])* $field: $type,)* })?,)*
        }

        impl $name {
            /// Returns the variant's name, for messages. Its fields may hold users' data, which a log must not show.
            pub fn variant(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => stringify!($variant),)*
                }
            }

            /// Returns the bytes of its own texts and terms.
            pub fn size(&self) -> usize {
                match self {
                    $(Self::$variant $({ $($field,)* })? => 0 $($(+ $crate::frame::wire::size($field))*)?,)*
                }
            }
        }

        impl $crate::frame::wire::Wire for $name {
            fn write(&self, w: &mut synod_term::cbor::Writer) {
                match self {
                    $(Self::$variant $({ $($field,)* })? => {
                        w.array(1 $(+ [$(stringify!($field)),*].len())?).uint($code);
                        $($($crate::frame::wire::Wire::write($field, w);)*)?
                    })*
                }
            }
            fn read(
                r: &mut synod_term::cbor::Reader<'_>,
            ) -> Result<Self, synod_term::cbor::Error> {
                let start = r.clone();
                let len = r.array()?;
                match r.uint()? {
                    $($code if len == 1 $(+ [$(stringify!($field)),*].len())? => {
                        Ok(Self::$variant $({ $($field: $crate::frame::wire::Wire::read(r)?,)* })?)
                    })*
                    _ => Err(start.invalid(concat!("not a ", stringify!($name)))),
                }
            }
        }

        impl $crate::frame::wire::Element for $name {}
    };
}

pub(super) use {wire_enum, wire_struct};
