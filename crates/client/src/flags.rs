//! Defines the types for the bit flags in requests and replies.

/// Defines a type for flags with corosync's numbers. Unknown bits are kept.
macro_rules! flags {
    ($(#[$doc:meta])* $Flags:ident { $($(#[$flag_doc:meta])* $NAME:ident = $value:expr;)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
        pub struct $Flags(pub u32);

        impl $Flags {
            $($(#[$flag_doc])* pub const $NAME: Self = Self($value);)*

            /// Whether all flags of `other` are set.
            pub const fn contains(self, other: Self) -> bool {
                self.0 & other.0 == other.0
            }
        }

        impl std::ops::BitOr for $Flags {
            type Output = Self;

            fn bitor(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }
        }

        /// Writes the names of the flags, and the number of unknown ones.
        impl std::fmt::Debug for $Flags {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let known = [$((Self::$NAME, stringify!($NAME))),*];
                let is_set = |flag: Self| *self == flag || (flag.0 != 0 && self.contains(flag));
                let set = known.iter().filter(|(flag, _)| is_set(*flag));
                let rest = set.clone().fold(self.0, |rest, (flag, _)| rest & !flag.0);
                let mut names: Vec<String> = set.map(|(_, name)| (*name).to_owned()).collect();
                if rest != 0 || names.is_empty() {
                    names.push(format!("{rest:#x}"));
                }
                f.write_str(&names.join(" | "))
            }
        }
    };
}
pub(crate) use flags;

flags! {
    /// `CS_TRACK_*`: selects the events that a quorum or votequorum session receives.
    TrackFlags {
        /// Reports the current state once, and no changes.
        CURRENT = quorate_proto::CS_TRACK_CURRENT;
        /// Reports the current state, and then every change.
        CHANGES = quorate_proto::CS_TRACK_CHANGES;
        /// Reports every change, but not the current state.
        CHANGES_ONLY = quorate_proto::CS_TRACK_CHANGES_ONLY;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_writes_names_and_unknown_bits() {
        let flags = TrackFlags::CURRENT | TrackFlags::CHANGES_ONLY | TrackFlags(0x80);
        assert_eq!(format!("{flags:?}"), "CURRENT | CHANGES_ONLY | 0x80");
        assert_eq!(format!("{:?}", TrackFlags::default()), "0x0");
    }
}
