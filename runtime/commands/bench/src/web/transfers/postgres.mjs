// Transfers in PostgreSQL, for comparison in `synod bench web`.

import { createRequire } from 'node:module';
import { serve } from './http.mjs';

// An import does not look into NODE_PATH.
const { Pool } = createRequire(import.meta.url)('pg');
const [host, clients, accounts, balance] = process.argv.slice(2);
const pool = new Pool({ host, user: 'postgres', database: 'postgres', max: Number(clients) });

await pool.query('CREATE TABLE accounts (id integer PRIMARY KEY, balance bigint NOT NULL)');
await pool.query(`INSERT INTO accounts SELECT id, ${balance} FROM generate_series(0, ${accounts} - 1) AS id`);
await pool.query('VACUUM ANALYZE accounts');
await pool.query(`
  CREATE FUNCTION transfer(source integer, target integer, amount bigint) RETURNS boolean LANGUAGE plpgsql AS $$
  BEGIN
    PERFORM FROM accounts WHERE id IN (source, target) ORDER BY id FOR UPDATE;
    IF (SELECT balance FROM accounts WHERE id = source) < amount THEN
      RETURN false;
    END IF;
    UPDATE accounts SET balance = balance + CASE id WHEN source THEN -amount ELSE amount END
      WHERE id IN (source, target);
    RETURN true;
  END $$`);

// Statements with a name are parsed once for each connection.
const read = { name: 'read', text: 'SELECT id, balance FROM accounts WHERE id IN ($1, $2) ORDER BY id FOR UPDATE' };
const write = {
  name: 'write',
  text: 'UPDATE accounts SET balance = balance + CASE id WHEN $1 THEN -$3::bigint ELSE $3 END WHERE id IN ($1, $2)',
};
const call = { name: 'call', text: 'SELECT transfer($1, $2, $3) AS done' };

/** @param {{from: number, to: number, amount: number}} request */
async function transfer({ from, to, amount }) {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    const { rows } = await client.query({ ...read, values: [from, to] });
    const source = rows.find((row) => row.id === from);
    if (rows.length < 2 || BigInt(source.balance) < BigInt(amount)) {
      await client.query('ROLLBACK');
      return { done: false };
    }
    await client.query({ ...write, values: [from, to, amount] });
    await client.query('COMMIT');
    return { done: true };
  } catch (error) {
    await client.query('ROLLBACK');
    throw error;
  } finally {
    client.release();
  }
}

serve({
  '/transfer': transfer,
  '/call': async ({ from, to, amount }) => {
    const { rows } = await pool.query({ ...call, values: [from, to, amount] });
    return { done: rows[0].done };
  },
  '/total': async () => {
    const { rows } = await pool.query('SELECT sum(balance) AS total FROM accounts');
    return { total: Number(rows[0].total) };
  },
});
