// @ts-check
/** A chat with all peers that this page is connected with. Each frame is JSON: `{"name": …, "text": …}`. */

import { Peer } from './client.js';

const PROTOCOL = '/x/synod-chat';

/** @template {Element} T @param {string} selector @param {new () => T} kind */
function find(selector, kind) {
  const found = document.querySelector(selector);
  if (!(found instanceof kind)) throw new Error(`the page has no ${selector}`);
  return found;
}

const [status, lines] = ['[role=status]', '[role=log]'].map((selector) => find(selector, HTMLElement));
const [address, other, name, text] = ['#address', '#other', '#name', '#text'].map((selector) => find(selector, HTMLInputElement));

/** @type {Set<import('./client.js').Stream>} */
const streams = new Set();

/** @param {'mine' | 'theirs' | 'note'} kind @param {string} what @param {string} [who] */
function show(kind, what, who) {
  const isAtEnd = lines.scrollTop + lines.clientHeight >= lines.scrollHeight - 20;
  const line = Object.assign(document.createElement('p'), { className: kind });
  if (who) line.append(Object.assign(document.createElement('b'), { textContent: who }), ' ');
  line.append(what);
  lines.append(line);
  if (isAtEnd) lines.scrollTop = lines.scrollHeight;
}

function showCount() {
  status.textContent = ['Nobody is connected', '1 peer is connected'][streams.size] ?? `${streams.size} peers are connected`;
}

/** Any program may be at the other end, and send anything. @param {Uint8Array} frame */
function parse(frame) {
  try {
    const { name, text } = JSON.parse(new TextDecoder().decode(frame));
    return typeof name === 'string' && typeof text === 'string' ? { name: name.slice(0, 40), text: text.slice(0, 2000) } : null;
  } catch {
    return null;
  }
}

/** @param {import('./client.js').Stream} stream */
async function follow(stream) {
  // Ids begin alike.
  const who = `…${stream.peer.slice(-6)}`;
  streams.add(stream);
  showCount();
  show('note', `${who} has come`);
  for await (const frame of stream) {
    const said = parse(frame);
    if (said) show('theirs', said.text, said.name);
  }
  streams.delete(stream);
  showCount();
  show('note', `${who} has left`);
}

/** @param {boolean} isOn */
function enable(isOn) {
  for (const fields of document.querySelectorAll('fieldset')) fields.disabled = !isOn;
}

async function run() {
  // Each tab is a peer of its own, and the same one after a reload.
  const peer = await Peer.start(`${location.origin.replace('http', 'ws')}/libp2p`, { key: sessionStorage.getItem('key') ?? '' });
  peer.onerror = ({ message }) => show('note', `The gateway says: ${message}`);
  sessionStorage.setItem('key', peer.key);
  await peer.listen(PROTOCOL, follow);
  address.value = peer.address;
  showCount();
  enable(true);

  find('#copy', HTMLButtonElement).onclick = () => {
    address.select();
    // Pages of other hosts have no clipboard without TLS; there the text is selected, at least.
    navigator.clipboard?.writeText(address.value).catch(() => {});
  };
  find('#connect', HTMLFormElement).onsubmit = async (event) => {
    event.preventDefault();
    try {
      follow(await peer.connect(other.value.trim(), PROTOCOL));
      other.value = '';
    } catch (error) {
      show('note', `Not connected: ${/** @type {Error} */ (error).message}`);
    }
  };
  find('#say', HTMLFormElement).onsubmit = (event) => {
    event.preventDefault();
    for (const stream of streams) stream.send(JSON.stringify({ name: name.value, text: text.value }));
    show('mine', text.value, name.value);
    text.value = '';
  };

  await peer.closed;
  enable(false);
  // After the streams have told of their ends.
  setTimeout(() => status.textContent = 'The gateway has gone. Reload to try again.');
}

// A browser does not tell a page why its socket was refused.
const hint = location.pathname.startsWith('/files/') ? `. A node lets it in by /libp2p/enter?to=${location.pathname}#TOKEN` : '';
run().catch((error) => status.textContent = `Not started: ${error.message}${hint}`);
