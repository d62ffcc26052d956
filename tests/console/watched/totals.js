// @ts-check
/** Shows the answers of a live goal, in the order of their texts. The token is behind the `#`. */

const client = '/client/synod.js';
const { Synod } = /** @type {typeof import('../../../clients/js/synod.js')} */ (await import(client));

const synod = new Synod(location.origin, location.hash.slice(1));
/** @type {Set<string>} */
const answers = new Set();
for await (const { added, removed } of synod.live('total(Name, Sum)', { agent: 'tally' })) {
  for (const { text } of removed) answers.delete(text);
  for (const { text } of added) answers.add(text);
  document.querySelector('output')?.replaceChildren([...answers].sort().join('; '));
}

export {};
