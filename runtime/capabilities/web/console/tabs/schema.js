// @ts-check
/** The relations of a space, with their columns, keys and references. */

import { addressOf, remember } from '../address.js';
import { fill, h } from '../dom.js';
import { notice, repeated, spaceChoice } from '../parts.js';
import { functorOf, tableAddress, targetOf } from '../relations.js';
import { patternOf } from '../syntax.js';
import { table } from '../table.js';
import { predicates } from '../whole.js';

/** @typedef {import('../relations.js').Relation} Relation */

/** @param {string} space @param {Relation[]} schema @param {Relation} relation */
function card(space, schema, relation) {
  const { agent, declaration, unique, ordered = [], references = [] } = relation;
  const columns = table(`Columns of ${relation.name}`, (/** @type {import('../relations.js').Column} */ it) => it.name, {
    Column: (it) => it.name,
    Type: (it) => it.type,
    Default: (it) => JSON.stringify(it.schema.default) ?? '',
  });
  columns.show(relation.columns);
  columns.element.classList.add('plain');
  /** @param {Relation | undefined} to @param {string} name @param {string[]} names */
  const link = (to, name, names) => h(to ? 'a' : 'span', { href: to && addressOf('schema', { space, relation: functorOf(to) }) }, `${name}(${names.join(', ')})`);
  const constraints = {
    Unique: unique.map((it) => [it.join(', ')]),
    Ordered: ordered.map((it) => [it.join(', ')]),
    References: references.map((it) => [`${it.columns.join(', ')} → `, link(targetOf(schema, it), it.target, it.target_columns)]),
    'Referenced by': schema.flatMap((from) => (from.references ?? []).filter((it) => targetOf(schema, it) === relation)
      .map((it) => [link(from, from.name, it.columns)])),
  };
  const terms = Object.entries(constraints).filter(([, items]) => items.length > 0)
    .flatMap(([title, items]) => [h('dt', {}, title), ...items.map((parts) => h('dd', {}, h('code', {}, ...parts)))]);
  return h('section', { class: 'card flush relation', 'aria-label': functorOf(relation) },
    h('div', { class: 'head' }, h('h2', {}, functorOf(relation)), h('span', { class: 'muted' }, `declared by ${agent}`),
      h('a', { class: 'buttons', href: tableAddress(space, relation) }, 'Show facts')),
    columns.element, terms.length > 0 && h('dl', {}, ...terms),
    h('details', {}, h('summary', { class: 'muted' }, 'Declaration'), h('code', {}, declaration)));
}

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const spaces = spaceChoice(api, (space) => {
    remember('schema', { space });
    void poll.now();
  });
  const [cards, chips] = [h('div', { class: 'grid relations' }), h('div', { class: 'chips' })];
  const empty = h('p', { class: 'empty', hidden: true }, 'No predicate of this space has columns. Declare some: ',
    h('code', {}, ':- replicated(user(name:atom, email:string) + unique(name)).'));
  const others = h('section', { class: 'card detail', hidden: true }, h('h3', {}, 'Predicates without columns'), chips);
  fill(panel, spaces.element, error.element, empty, cards, others);

  let drawn = '';
  /** The relation that the address names. @type {string | undefined} */
  let wanted;

  function mark() {
    for (const it of cards.children) it.classList.toggle('chosen', it.getAttribute('aria-label') === wanted);
    cards.querySelector('.chosen')?.scrollIntoView({ block: 'center' });
  }

  async function load() {
    const space = await spaces.load();
    /** @type {Relation[]} */
    const schema = await api.ask(`/v1/schema?${new URLSearchParams({ space })}`);
    const now = JSON.stringify([space, schema]);
    if (now === drawn) return;
    drawn = now;
    empty.hidden = schema.length > 0;
    fill(cards, ...schema.map((it) => card(space, schema, it)));
    mark();
    others.hidden = true;
    /** @type {Set<string>} */
    const known = new Set();
    // An agent may answer late.
    predicates(api, space, (functors) => {
      if (now !== drawn) return;
      for (const it of functors) if (!schema.some((relation) => functorOf(relation) === it)) known.add(it);
      others.hidden = known.size === 0;
      fill(chips, ...[...known].sort().map((it) => h('a', { href: addressOf('facts', { space, pattern: patternOf(it) }) }, it)));
    }).catch(error.fail);
  }

  const poll = repeated(3000, () => load().then(error.clear, error.fail));
  return {
    show({ space, relation }) {
      spaces.want(space);
      wanted = relation;
      mark();
      poll.show();
    },
    hide() {
      poll.hide();
      drawn = '';
    },
  };
}
