// The wallets of `synod bench rpc` as virtual objects of Restate. Prints the port of their endpoint.

import { createServer } from 'node:http2';
import { createRequire } from 'node:module';

// Unlike `import`, `require` looks in NODE_PATH.
const restate = createRequire(import.meta.url)('@restatedev/restate-sdk');

/**
 * @param {{ get(key: string): Promise<number | null>, set(key: string, value: unknown): void }} wallet
 * @param {{ cents: number }} payment
 * @returns {Promise<{ total: number }>}
 */
async function add(wallet, { cents }) {
  const total = ((await wallet.get('total')) ?? 0) + cents;
  wallet.set('total', total);
  return { total };
}

/** @type {(...call: Parameters<typeof add>) => Promise<{ note: string }>} */
async function pay(wallet, { cents }) {
  const { total } = await add(wallet, { cents: cents - Math.round(cents * 0.029) });
  const note = `balance ${total}`;
  wallet.set('receipt', note);
  return { note };
}

// A shared handler does not wait for the writers of its object.
const balance = restate.handlers.object.shared(
  /** @type {(wallet: Parameters<typeof add>[0], request: unknown) => Promise<{ total: number }>} */
  async (wallet) => ({ total: (await wallet.get('total')) ?? 0 }),
);

const wallets = restate.object({ name: 'wallet', handlers: { add, pay, convert: pay, settle: pay, balance } });
const server = createServer(restate.createEndpointHandler({ services: [wallets], logger: () => {} }));
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
