//! The thread that packs facts into tables, and has engines continue from them.

use super::{ApplyInput, Replica};
use crate::mailbox::{Receiver, Sender};
use crate::shared::Shared;
use crate::sharing::{PackOrder, Sharing};
use std::io;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use synod_core::kb::{LOOSE_BYTES, Packing, catch_damage};
use synod_store::images::{Image, Images};

/// How often unused files are removed and changed ones are looked for, and how long a failure pauses the work.
const INTERVAL: Duration = Duration::from_secs(2);
/// After so many rounds engines get a base even if many facts are loose again.
const MAX_ROUNDS: u32 = 4;

pub(super) struct Packer {
    apply: Sender<ApplyInput>,
    images: Arc<Images>,
    shared: Arc<Shared>,
    sharing: Arc<Sharing>,
    /// The first index that retention kept at the last round.
    kept_from: u64,
    /// Whether the tables have changed since the last base.
    owes_base: bool,
    /// Whether they have since memory was last released.
    has_freed: bool,
}

impl Packer {
    pub(super) fn new(replica: &Replica) -> Self {
        let driver = &replica.driver;
        Self {
            apply: replica.to_self.clone(),
            images: Arc::clone(driver.snapshots.images()),
            shared: Arc::clone(&driver.shared),
            sharing: Arc::clone(&driver.sharing),
            kept_from: 0,
            owes_base: false,
            has_freed: false,
        }
    }

    pub(super) fn run(mut self, mut orders: Receiver<PackOrder>) {
        let (mut next, mut failed) = (Some(PackOrder::Look), None::<Instant>);
        loop {
            let mut waiting = Vec::new();
            for order in next.into_iter().chain(std::iter::from_fn(|| orders.try_recv().ok())) {
                match order {
                    PackOrder::Look => {}
                    PackOrder::Base(reply) => waiting.push(reply),
                    PackOrder::Stop => return,
                }
            }
            if !waiting.is_empty() || failed.is_none_or(|at| at.elapsed() >= INTERVAL) {
                let (kept_from, damage) = (self.shared.first_index(), self.images.damage().count);
                let packed = self.pack(kept_from);
                if !matches!(packed, Ok(false)) {
                    self.purge(kept_from);
                }
                // If there is no room for a table, there may be for a base.
                let base = self.publish(!waiting.is_empty(), packed.is_err());
                if self.shared.is_closing() {
                    return;
                }
                let failure = packed.as_ref().err().or(base.as_ref().err());
                // Damage is reported by itself, and the rebuilt state needs its tables at once.
                let failure = failure.filter(|_| self.images.damage().count == damage);
                failed = failure.map(|_| Instant::now());
                self.sharing.set_failure(failure.map(io::Error::to_string));
                let base = base.ok().flatten();
                waiting.into_iter().for_each(|reply| drop(reply.send(base.clone())));
            }
            self.images.verify_changed();
            next = match self.images.sweep() || failed.is_some() {
                true => orders.recv_timeout(INTERVAL).ok(),
                false => Some(orders.recv().unwrap_or(PackOrder::Stop)),
            };
            if next.is_none() && std::mem::take(&mut self.has_freed) {
                synod_store::process::release_memory();
            }
        }
    }

    /// Writes tables until none is due. Returns false if new facts do not let that happen.
    fn pack(&mut self, kept_from: u64) -> io::Result<bool> {
        for round in 0.. {
            let (due, is_shared) = self.with(move |replica| {
                let state = replica.applier.state();
                (state.kb().packings(state.index(), LOOSE_BYTES, kept_from), state.kb().is_shared())
            })?;
            if due.is_empty() {
                break;
            } else if is_shared && round >= MAX_ROUNDS {
                drop(self.sharing.orders.send(PackOrder::Look));
                return Ok(false);
            }
            due.into_iter().try_for_each(|packing| self.write(packing))?;
            self.images.sweep();
        }
        Ok(true)
    }

    /// Replaces the images and the base, which may have facts that retention has removed.
    fn purge(&mut self, kept_from: u64) {
        if std::mem::replace(&mut self.kept_from, kept_from).max(1) < kept_from
            && self.images.sweep()
        {
            self.owes_base = true;
            drop(self.with(|replica| {
                replica.driver.snapshots.images().forget();
                replica.write_image(&[]);
            }));
        }
    }

    fn write(&mut self, packing: Packing) -> io::Result<()> {
        let write = || self.images.write_table(&packing, self.shared.min_free());
        let table = catch_damage(write).map_err(io::Error::other)??;
        (self.owes_base, self.has_freed) = (true, true);
        // It comes back, so that this thread frees it.
        let adopt = move |replica: &mut Replica| {
            replica.applier.state_mut().adopt(&packing, table);
            packing
        };
        self.with(adopt).map(drop)
    }

    fn publish(&mut self, is_wanted: bool, has_failed: bool) -> io::Result<Option<Arc<Image>>> {
        let is_owed = self.owes_base;
        let base = self.with(move |replica| {
            let kb = replica.applier.state().kb();
            let is_due = is_owed || is_wanted && kb.tables().next().is_some();
            let base = if is_due { replica.publish_base() } else { Ok(None) };
            replica.driver.sharing.is_pending.send_replace(!has_failed && !kb.is_shared());
            base
        })??;
        self.owes_base &= base.is_none();
        Ok(base)
    }

    /// Has the apply thread call a function between two entries.
    fn with<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Replica) -> T + Send + 'static,
    ) -> io::Result<T> {
        let (reply, result) = mpsc::sync_channel(1);
        drop(self.apply.send(ApplyInput::Call(Box::new(move |it| drop(reply.send(call(it)))))));
        result.recv().map_err(|_| io::Error::other("the space is being closed"))
    }
}
