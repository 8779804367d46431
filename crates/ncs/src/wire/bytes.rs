//! Little-endian bytes, written and read with every length checked.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::WireError;
use crate::types::{Address, Key, Owner};

/// A type that can be encoded in, and decoded from, the format of the group's messages and state.
pub(crate) trait Wire: Sized {
    fn write(&self, out: &mut Vec<u8>);
    fn read(from: &mut Reader<'_>) -> Result<Self, WireError>;
}

/// A cursor over received bytes, which holds the part that has not been decoded yet.
pub(crate) struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// Decodes the next value.
    pub(crate) fn get<T: Wire>(&mut self) -> Result<T, WireError> {
        T::read(self)
    }

    fn raw(&mut self, len: usize) -> Result<&'a [u8], WireError> {
        let (taken, rest) = self.0.split_at_checked(len).ok_or(WireError::Truncated)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        self.raw(N)?.try_into().map_err(|_| WireError::Truncated)
    }

    /// Reads the length of a list. Each element takes at least one byte, so a length beyond the
    /// remaining bytes is refused before any memory is allocated.
    fn len(&mut self) -> Result<usize, WireError> {
        let len = usize::try_from(self.get::<u32>()?).map_err(|_| WireError::Invalid)?;
        (len <= self.0.len())
            .then_some(len)
            .ok_or(WireError::Truncated)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Checks that decoding has consumed the whole input. Fails if any bytes are left over.
    pub(crate) fn finish(self) -> Result<(), WireError> {
        self.is_empty().then_some(()).ok_or(WireError::Invalid)
    }
}

/// Writes the length of a list. The length always fits into 32 bits, because the lock table, the
/// group and a message are limited in size.
fn write_len(len: usize, out: &mut Vec<u8>) {
    u32::try_from(len).unwrap_or(u32::MAX).write(out);
}

macro_rules! integers {
    ($($integer:ty)*) => {$(
        impl Wire for $integer {
            fn write(&self, out: &mut Vec<u8>) {
                out.extend(self.to_le_bytes());
            }

            fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
                from.array().map(Self::from_le_bytes)
            }
        }
    )*};
}

integers!(u16 u32 u64);

/// Implements [`Wire`] for structs. The fields are encoded in the order listed.
macro_rules! structs {
    ($($Struct:ident { $($field:ident),* })*) => {$(
        impl $crate::wire::Wire for $Struct {
            fn write(&self, out: &mut Vec<u8>) {
                $(self.$field.write(out);)*
            }

            fn read(from: &mut $crate::wire::Reader<'_>) -> Result<Self, $crate::wire::WireError> {
                Ok(Self { $($field: from.get()?),* })
            }
        }
    )*};
}
pub(crate) use structs;

structs! {
    Address { node, pid }
    Owner { process, handle }
}

impl Wire for bool {
    fn write(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        match from.array()? {
            [0] => Ok(false),
            [1] => Ok(true),
            [_] => Err(WireError::Invalid),
        }
    }
}

/// An option is encoded as a `bool`, followed by the value if there is one.
impl<T: Wire> Wire for Option<T> {
    fn write(&self, out: &mut Vec<u8>) {
        self.is_some().write(out);
        if let Some(value) = self {
            value.write(out);
        }
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let is_some: bool = from.get()?;
        is_some.then(|| from.get()).transpose()
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
        self.1.write(out);
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok((from.get()?, from.get()?))
    }
}

/// Implements `Wire` for each listed collection, as its length followed by its elements. `: Ord`
/// after a name adds that bound for the elements.
macro_rules! lists {
    ($($List:ident $(: $Bound:ident)?)*) => {$(
        impl<T: Wire $(+ $Bound)?> Wire for $List<T> {
            fn write(&self, out: &mut Vec<u8>) {
                write_len(self.len(), out);
                self.iter().for_each(|value| value.write(out));
            }

            fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
                (0..from.len()?).map(|_| from.get()).collect()
            }
        }
    )*};
}

lists!(Vec VecDeque BTreeSet: Ord);

impl<K: Wire + Ord, V: Wire> Wire for BTreeMap<K, V> {
    fn write(&self, out: &mut Vec<u8>) {
        write_len(self.len(), out);
        for (key, value) in self {
            key.write(out);
            value.write(out);
        }
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        (0..from.len()?).map(|_| from.get()).collect()
    }
}

/// Bytes are copied as a whole. This does not overlap with `lists!`, because `u8` is not `Wire`.
impl Wire for Vec<u8> {
    fn write(&self, out: &mut Vec<u8>) {
        write_len(self.len(), out);
        out.extend(self);
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let len = from.len()?;
        from.raw(len).map(<[u8]>::to_vec)
    }
}

impl Wire for Key {
    fn write(&self, out: &mut Vec<u8>) {
        write_len(self.as_bytes().len(), out);
        out.extend(self.as_bytes());
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let len = from.len()?;
        Self::new(from.raw(len)?).ok_or(WireError::Invalid)
    }
}

/// An address is encoded as the byte 4 or 6, followed by the octets.
impl Wire for IpAddr {
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::V4(ip) => out.extend([4].iter().chain(&ip.octets())),
            Self::V6(ip) => out.extend([6].iter().chain(&ip.octets())),
        }
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, WireError> {
        match from.array()? {
            [4] => Ok(Ipv4Addr::from(from.array::<4>()?).into()),
            [6] => Ok(Ipv6Addr::from(from.array::<16>()?).into()),
            [_] => Err(WireError::Invalid),
        }
    }
}
