// The work of examples/chain/rates.pl on NATS JetStream, for `synod bench chain`. A datagram goes into a stream, a consumer
// puts its price into a bucket, and then answers. Both have three replicas. Prints the group's port and the server's version.

import { createSocket } from 'node:dgram';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

// Unlike `import`, `require` looks in NODE_PATH.
const require = createRequire(import.meta.url);
const { connect } = require('@nats-io/transport-node');
const { AckPolicy, jetstreamManager } = require('@nats-io/jetstream');
const { Kvm } = require('@nats-io/kv');
const [server, group] = process.argv.slice(2);

/** Repeats a request for up to a minute, since the servers have yet to start and to elect their leaders. */
async function soon(request) {
  for (const until = Date.now() + 60_000; ; await sleep(200)) {
    try {
      return await request();
    } catch (error) {
      if (Date.now() > until) throw error;
    }
  }
}

const nats = await soon(() => connect({ servers: server }));
const manager = await soon(() => jetstreamManager(nats));
const client = manager.jetstream();
await soon(() => manager.streams.add({ name: 'ticks', subjects: ['ticks'], num_replicas: 3 }));
await soon(() => manager.consumers.add('ticks', { durable_name: 'rates', ack_policy: AckPolicy.Explicit, max_ack_pending: 10_000 }));
const prices = await soon(() => new Kvm(nats).create('price', { replicas: 3 }));
const ticks = await (await soon(() => client.consumers.get('ticks', 'rates'))).consume({ max_messages: 2000 });

// The sender counts a datagram whose write fails as unanswered.
const ignore = () => {};
const udp = createSocket({ type: 'udp4', recvBufferSize: 8 << 20 });
udp.on('message', (text, from) => client.publish('ticks', `${text} ${from.port}`).catch(ignore));
udp.bind(0, group, () => {
  udp.addMembership(group, '127.0.0.1');
  console.log(udp.address().port, nats.info.version);
});

for await (const tick of ticks) {
  const [currency, cents, port] = tick.string().split(' ');
  prices.put(currency, cents).then(() => {
    tick.ack();
    udp.send(`ok ${currency} ${cents}`, Number(port), '127.0.0.1');
  }, ignore);
}
