// @ts-check
/** A tab is an agent of the space `bank`, and a libp2p peer that meets the other tabs. Each works without the other. */

import { pageToken, runAgent } from '/client/agent.js';
import { fetchPeerFiles, startPeer } from 'synod-client/peer';

const MAX_MESSAGES = 20;

const name = await freeName();
for (const [start, status] of /** @type {const} */ ([[beTeller, '#bank-status'], [meetOthers, '#tabs-status']])) {
  const tell = (/** @type {string} */ text) => void (find(status).textContent = text);
  start(tell).then(() => tell(''), ({ message }) => tell(message));
}

/** @param {(text: string) => void} tell */
async function beTeller(tell) {
  const agent = await runAgent({
    program: 'teller.pl', name, space: 'bank', swipl: 'swipl/swipl-web.js',
    onproblem: ({ text }) => tell(text), onend: ({ message }) => tell(message),
  });
  agent.live('account(Who, Balance)', (answers) => {
    const rows = answers.map(({ Who, Balance }) => [String(Who), String(Balance)]);
    find('#accounts').replaceChildren(...rows.sort(([a], [b]) => a.localeCompare(b)).map(row));
  });
  agent.live('asked(_, By, Text)', (answers) => find('#asked').replaceChildren(...answers.map(({ By, Text }) => row([Text, By]))));
  onSubmit('#deposit', tell, ({ who, amount }) => agent.run('deposit(Who, Amount)', { Who: who, Amount: String(Number(amount)) }));
}

/** @param {(text: string) => void} tell */
async function meetOthers(tell) {
  const { peers, identity } = await fetchPeerFiles({ token: new URLSearchParams(location.search).has('new') ? '' : pageToken() });
  const peer = await startPeer({ peers, identity, name, onnotice: ({ text }) => tell(text) });
  find('#me').textContent = `${label(name, peer.id)}, ${identity ? 'from .identity.json' : 'a new identity'}`;
  const said = find('#said');
  const show = (/** @type {string} */ text, /** @type {string} */ who) => {
    said.prepend(row([text, who]));
    said.children[MAX_MESSAGES]?.remove();
  };
  const room = await peer.meet('tellers', {
    onchange: (others) => {
      const rows = others.map(({ name, peer, way }) => row([label(name, peer), way === 'webrtc' ? 'by WebRTC' : 'by the signaller']));
      find('#others').replaceChildren(...rows);
    },
    onmessage: ({ from, peer, term }) => typeof term === 'string' && show(term, label(from, peer)),
  });
  onSubmit('#say', tell, async ({ text }) => {
    if (room.others.length === 0) throw new Error('No other tab is connected.');
    await Promise.all(room.others.map(({ peer }) => room.send(peer, text)));
    show(text, 'you');
  });
}

/** Tabs of one name would share one agent, so each holds the first name that is free. @returns {Promise<string>} */
async function freeName(number = 1) {
  const name = `teller ${number}`;
  const isFree = await new Promise((resolve) => {
    navigator.locks.request(name, { ifAvailable: true }, (lock) => (resolve(lock !== null), lock && new Promise(() => {})));
  });
  return isFree ? name : freeName(number + 1);
}

/** Anybody can take a name, but not an id. @param {string} name @param {string} id */
function label(name, id) {
  return `${name} (…${id.slice(-6)})`;
}

/** @param {string} selector @param {(text: string) => void} tell @param {(fields: Record<string, string>) => Promise<unknown>} act */
function onSubmit(selector, tell, act) {
  const form = /** @type {HTMLFormElement} */ (find(selector));
  find(`${selector} fieldset`).removeAttribute('disabled');
  form.onsubmit = (event) => {
    event.preventDefault();
    const fields = Object.fromEntries([...new FormData(form)].map(([key, value]) => [key, String(value)]));
    form.reset();
    act(fields).then(() => tell(''), ({ message }) => tell(message));
  };
}

/** @param {string[]} texts */
function row(texts) {
  const item = document.createElement('li');
  item.append(...texts.map((textContent) => Object.assign(document.createElement('span'), { textContent })));
  return item;
}

/** @param {string} selector */
function find(selector) {
  return /** @type {HTMLElement} */ (document.querySelector(selector));
}
