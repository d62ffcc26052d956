//! The list of the operations. To add one, write its function and add a line here; all walks then include it.

use super::round::{Outcome, Round};
use super::violation::Checked;
use super::{backups, imports, rebuilds, upkeep, versions};

macro_rules! operations {
    ($($variant:ident => $module:ident::$function:ident,)*) => {
        /// Something that operators do routinely. Its name is that of its function.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum Operation { $($variant,)* }

        impl Operation {
            pub(super) const ALL: &[Self] = &[$(Self::$variant,)*];

            fn name(self) -> &'static str {
                match self { $(Self::$variant => stringify!($function),)* }
            }

            /// Runs the operation's commands, and records in the round what they have promised.
            pub(super) fn perform(self, round: &mut Round<'_>) -> Checked<Outcome> {
                match self { $(Self::$variant => $module::$function(round),)* }
            }
        }
    };
}

operations! {
    Deploy => versions::deploy,
    Rollback => versions::rollback,
    Migrate => versions::migrate,
    Repartition => versions::repartition,
    Rebuild => rebuilds::rebuild,
    RebuildBack => rebuilds::rebuild_back,
    Restart => upkeep::restart,
    Wipe => upkeep::wipe,
    Scale => upkeep::scale,
    Forget => upkeep::forget,
    Retain => upkeep::retain,
    FillDisk => upkeep::fill_disk,
    Backup => backups::backup,
    RestoreReplica => backups::restore_replica,
    RestoreCluster => backups::restore_cluster,
    Import => imports::import,
}

impl Operation {
    pub(super) fn named(name: &str) -> Self {
        let found = Self::ALL.iter().find(|operation| operation.name() == name);
        *found.unwrap_or_else(|| panic!("{name} is none of {}", Self::list(Self::ALL)))
    }

    /// Returns operations as `OPERATOR_STEPS` takes them.
    pub(super) fn list(operations: &[Self]) -> String {
        operations.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(",")
    }
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}
