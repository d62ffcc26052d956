// Transfers in SQLite, for comparison in `synod bench web`.

import { createRequire } from 'node:module';
import { serve } from './http.mjs';

// An import does not look into NODE_PATH.
const Database = createRequire(import.meta.url)('better-sqlite3');
const [file, accounts, balance] = process.argv.slice(2);
const database = new Database(file);
database.pragma('journal_mode = WAL');
database.pragma('synchronous = FULL');

database.exec('CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL)');
const add = database.prepare('INSERT INTO accounts VALUES (?, ?)');
database.transaction(() => {
  for (let id = 0; id < Number(accounts); id++) add.run(id, Number(balance));
})();

const read = database.prepare('SELECT balance FROM accounts WHERE id = ?').pluck();
const write = database.prepare('UPDATE accounts SET balance = ? WHERE id = ?');
const total = database.prepare('SELECT sum(balance) FROM accounts').pluck();

const transfer = database.transaction(({ from, to, amount }) => {
  const [source, target] = [read.get(from), read.get(to)];
  if (source < amount) return { done: false };
  write.run(source - amount, from);
  write.run(target + amount, to);
  return { done: true };
});

serve({
  '/transfer': (request) => transfer.immediate(request),
  '/total': () => ({ total: total.get() }),
});
