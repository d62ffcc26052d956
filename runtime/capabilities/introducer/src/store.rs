//! The registrations in SQLite. Times are arguments, in seconds since 1970. Every call blocks.

#[cfg(test)]
mod tests;

use crate::rules::{Limits, MAX_FOUND_BYTES, Refusal, Registration, Search, Start};
use rusqlite::{Connection, ErrorCode, OptionalExtension, Params, Result, params};
use std::collections::BTreeMap;
use std::path::Path;
use synod_bridge::PeerId;
use synod_bridge::peer_record::Format;

/// The file in the data folder.
pub(crate) const FILE: &str = "introducer.db";
/// Marks the file as ours: "SynI".
const APPLICATION_ID: i64 = 0x5379_6e49;
const VERSION: i64 = 1;
/// The expired registrations that one call removes, so that requests do not wait for a hundred thousand.
const MAX_EXPIRED: usize = 2000;

/// With AUTOINCREMENT no position is used twice, so a cookie stays right after its registration is gone. Each index
/// ends in the position by itself.
const SCHEMA: &str = "
CREATE TABLE registrations (
    position  INTEGER PRIMARY KEY AUTOINCREMENT,
    peer      BLOB    NOT NULL,
    namespace TEXT    NOT NULL,
    network   TEXT    NOT NULL,
    standard  INTEGER NOT NULL,
    expires   INTEGER NOT NULL,
    record    BLOB    NOT NULL
) STRICT;
CREATE UNIQUE INDEX by_peer ON registrations (peer, namespace);
CREATE INDEX by_namespace ON registrations (namespace, standard);
CREATE INDEX by_format ON registrations (standard);
CREATE INDEX by_network ON registrations (network);
CREATE INDEX by_expiry ON registrations (expires);";

const NETWORK_OF: &str = "SELECT network FROM registrations WHERE peer = ?1 AND namespace = ?2";
const OF_PEER: &str = "SELECT count(*) FROM registrations WHERE peer = ?1";
const OF_NETWORK: &str = "SELECT count(*) FROM registrations WHERE network = ?1";
const OF_NAMESPACE: &str = "SELECT count(*) FROM registrations WHERE namespace = ?1";
const HAS_STANDARD: &str = "SELECT coalesce(sum(standard), 0) FROM registrations WHERE peer = ?1";
const LAST_POSITION: &str = "SELECT coalesce(max(seq), 0) FROM sqlite_sequence";
const REPLACE: &str = "REPLACE INTO registrations VALUES (NULL, ?1, ?2, ?3, ?4, ?5, ?6)";
const REMOVE: &str = "DELETE FROM registrations WHERE peer = ?1 AND namespace = ?2";
const EXPIRE: &str = "DELETE FROM registrations WHERE position IN \
                      (SELECT position FROM registrations WHERE expires <= ?1 LIMIT ?2)";

/// A change that a peer asks for.
#[derive(Debug)]
pub(crate) enum Change {
    Register(Registration),
    Unregister(PeerId, String),
}

/// A stored registration.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) position: i64,
    pub(crate) namespace: String,
    pub(crate) network: String,
    pub(crate) expires: i64,
    pub(crate) record: Vec<u8>,
}

/// The registrations that a discovery or a listing is about.
#[derive(Clone, Copy)]
struct Scope<'a> {
    namespace: Option<&'a str>,
    standard: bool,
    now: i64,
}

#[derive(Clone, Copy)]
enum Order {
    Oldest,
    Newest,
}

fn select(has_namespace: bool, order: Order) -> String {
    let namespace = if has_namespace { "namespace = ?1" } else { "?1 IS NULL" };
    let order = match order {
        Order::Oldest => "ASC",
        Order::Newest => "DESC",
    };
    format!(
        "SELECT position, namespace, network, expires, record FROM registrations WHERE {namespace} \
         AND standard = ?2 AND position > ?3 AND +expires > ?4 ORDER BY position {order}"
    )
}

#[derive(Debug)]
pub(crate) struct Store {
    db: Connection,
    limits: Limits,
    /// The number of rows, which SQLite would count one by one.
    count: i64,
}

/// Why a file is not opened.
enum Unusable {
    Sqlite(rusqlite::Error),
    Damaged(String),
    Newer(i64),
}

impl From<rusqlite::Error> for Unusable {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => {
                Self::Damaged(error.to_string())
            }
            _ => Self::Sqlite(error),
        }
    }
}

impl Store {
    /// Opens a file, or creates it. The error is for the user.
    pub(crate) fn open(path: &Path, limits: Limits) -> Result<Self, String> {
        let file = path.display();
        Self::open_checked(path, limits).map_err(|why| match why {
            Unusable::Sqlite(error) => format!("{file}: {error}"),
            Unusable::Damaged(why) => format!(
                "{file} is damaged ({why}): remove it, with {FILE}-wal if that is there; nodes \
                 register again when they reconnect"
            ),
            Unusable::Newer(version) => format!(
                "{file} has the format {version}, and this Synod reads {VERSION}: upgrade Synod, \
                 or remove the file"
            ),
        })
    }

    fn open_checked(path: &Path, limits: Limits) -> Result<Self, Unusable> {
        let mut store = Self { db: Connection::open(path)?, limits, count: 0 };
        let application = store.number("PRAGMA application_id", [])?;
        let version = store.number("PRAGMA user_version", [])?;
        let is_new = store.number("SELECT count(*) FROM sqlite_schema", [])? == 0;
        if !is_new && application != APPLICATION_ID {
            return Err(Unusable::Damaged("it is the database of another program".to_owned()));
        }
        if !is_new && version != VERSION {
            return Err(Unusable::Newer(version));
        }
        // With FULL, a commit returns when it is on the disk.
        store.db.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;")?;
        if is_new {
            store.db.execute_batch(&format!(
                "BEGIN; {SCHEMA} PRAGMA application_id = {APPLICATION_ID}; \
                 PRAGMA user_version = {VERSION}; COMMIT;"
            ))?;
        }
        let check: String = store.db.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
        if check != "ok" {
            return Err(Unusable::Damaged(check.replace('\n', " ")));
        }
        store.count = store.number("SELECT count(*) FROM registrations", [])?;
        Ok(store)
    }

    pub(crate) fn count(&self) -> i64 {
        self.count
    }

    fn number(&self, sql: &str, with: impl Params) -> Result<i64> {
        self.db.prepare_cached(sql)?.query_row(with, |row| row.get(0))
    }

    /// Removes some expired registrations. Returns whether there may be more.
    pub(crate) fn expire(&mut self, now: i64) -> Result<bool> {
        let removed = self.db.prepare_cached(EXPIRE)?.execute([now, MAX_EXPIRED as i64])?;
        self.count -= removed as i64;
        Ok(removed == MAX_EXPIRED)
    }

    /// Makes changes in one transaction, and returns the result of each once that is on the disk.
    pub(crate) fn apply(
        &mut self,
        changes: &[Change],
        now: i64,
    ) -> Result<Vec<Result<(), Refusal>>> {
        let (transaction, mut count) = (self.db.unchecked_transaction()?, self.count);
        let apply = |change: &Change| match change {
            Change::Register(registration) => self.register(registration, &mut count, now),
            Change::Unregister(peer, namespace) => {
                let mut remove = self.db.prepare_cached(REMOVE)?;
                count -= remove.execute(params![peer.to_bytes(), namespace])? as i64;
                Ok(Ok(()))
            }
        };
        let results = changes.iter().map(apply).collect::<Result<_>>()?;
        transaction.commit()?;
        self.count = count;
        Ok(results)
    }

    fn register(
        &self,
        new: &Registration,
        count: &mut i64,
        now: i64,
    ) -> Result<Result<(), Refusal>> {
        let Registration { namespace, network, record, .. } = new;
        let peer = new.peer.to_bytes();
        let mut earlier = self.db.prepare_cached(NETWORK_OF)?;
        let earlier: Option<String> =
            earlier.query_row(params![peer, namespace], |row| row.get(0)).optional()?;
        let replaced = i64::from(earlier.is_some());
        // A renewal takes no further room, so a flood cannot push out those who are there.
        if earlier.as_ref() != Some(network) {
            let of_peer = self.number(OF_PEER, [&peer])? - replaced;
            let of_network = self.number(OF_NETWORK, [network])?;
            if let Err(refusal) = self.limits.check(of_peer, of_network, *count - replaced) {
                return Ok(Err(refusal));
            }
        }
        let (standard, expires) =
            (new.format == Format::Standard, now.saturating_add_unsigned(new.ttl));
        let values = params![peer, namespace, network, standard, expires, record];
        self.db.prepare_cached(REPLACE)?.execute(values)?;
        *count += 1 - replaced;
        Ok(Ok(()))
    }

    /// Passes the rows behind a position to `take`, until that returns false.
    fn each(
        &self,
        scope: Scope<'_>,
        after: i64,
        order: Order,
        mut take: impl FnMut(Row) -> bool,
    ) -> Result<()> {
        let mut select = self.db.prepare_cached(&select(scope.namespace.is_some(), order))?;
        let mut rows = select.query(params![scope.namespace, scope.standard, after, scope.now])?;
        while let Some(row) = rows.next()? {
            let (position, namespace, network) = (row.get(0)?, row.get(1)?, row.get(2)?);
            if !take(Row {
                position,
                namespace,
                network,
                expires: row.get(3)?,
                record: row.get(4)?,
            }) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the first rows behind a position: at least one, if there is one.
    fn first(&self, scope: Scope<'_>, after: i64, order: Order, limit: usize) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        self.each(scope, after, order, |row| {
            rows.push(row);
            rows.len() < limit
        })?;
        Ok(rows)
    }

    /// Returns what a peer discovers, and the position for its next cookie.
    pub(crate) fn discover(
        &self,
        asker: PeerId,
        search: &Search,
        now: i64,
        random: impl FnMut() -> u64,
    ) -> Result<(Vec<Row>, u64)> {
        // A client drops a whole answer for one record that is not in the format of its own library.
        let standard = self.number(HAS_STANDARD, [asker.to_bytes()])? > 0;
        let scope = Scope { namespace: search.namespace.as_deref(), standard, now };
        let last = self.number(LAST_POSITION, [])?;
        let mut bytes = 0;
        let mut fits = |row: &Row| {
            bytes += row.namespace.len() + row.record.len();
            bytes <= MAX_FOUND_BYTES
        };
        let (rows, position) = match search.start {
            Start::Sample => {
                let sample = self.sample(scope, search.limit, random)?;
                (sample.into_iter().take_while(fits).collect(), last)
            }
            Start::After(position) => {
                // A cookie beyond the end is one of a database that was removed.
                let after = i64::try_from(position).ok().filter(|it| *it <= last).unwrap_or(0);
                let mut rows = Vec::new();
                self.each(scope, after, Order::Oldest, |row| {
                    let is_taken = fits(&row);
                    rows.extend(is_taken.then_some(row));
                    is_taken && rows.len() < search.limit
                })?;
                let position = rows.last().map_or(last, |row| row.position);
                (rows, position)
            }
        };
        Ok((rows, position.unsigned_abs()))
    }

    /// Returns the rows behind random positions. Where these meet the same row, the newest ones fill the sample.
    fn sample(
        &self,
        scope: Scope<'_>,
        size: usize,
        mut random: impl FnMut() -> u64,
    ) -> Result<Vec<Row>> {
        let newest = self.first(scope, 0, Order::Newest, size)?;
        let oldest = self.first(scope, 0, Order::Oldest, 1)?;
        let (Some(low), Some(high), true) = (oldest.first(), newest.first(), newest.len() == size)
        else {
            return Ok(newest);
        };
        let span = high.position.abs_diff(low.position) + 1;
        let mut sample = BTreeMap::new();
        for _ in 0..size {
            let after = (low.position - 1).saturating_add_unsigned(random() % span);
            let found = self.first(scope, after, Order::Oldest, 1)?;
            sample.extend(found.into_iter().map(|row| (row.position, row)));
        }
        for row in newest {
            if sample.len() < size {
                sample.insert(row.position, row);
            }
        }
        Ok(sample.into_values().collect())
    }

    /// Returns the newest registrations of a namespace or of all, and how many there are.
    pub(crate) fn list(
        &self,
        namespace: Option<&str>,
        limit: usize,
        now: i64,
    ) -> Result<(Vec<Row>, i64)> {
        let mut rows = Vec::new();
        for standard in [false, true] {
            rows.extend(self.first(Scope { namespace, standard, now }, 0, Order::Newest, limit)?);
        }
        rows.sort_by_key(|row| std::cmp::Reverse(row.position));
        rows.truncate(limit);
        let count = namespace.map_or(Ok(self.count), |it| self.number(OF_NAMESPACE, [it]))?;
        Ok((rows, count))
    }
}
