// @ts-check
/** Turns the token behind # into the cookie for the gateway's socket, and goes on to the page that `to` names. */

const token = location.hash.slice(1);
const to = new URL(new URLSearchParams(location.search).get('to') ?? '/', location.origin);
history.replaceState(null, '', location.pathname + location.search);

async function enter() {
  if (!token) throw new Error('This link has no token behind #.');
  if (to.origin !== location.origin) throw new Error('This link leads to another site.');
  const answer = await fetch('/libp2p/enter', { method: 'POST', headers: { Authorization: `Bearer ${token}` } });
  if (!answer.ok) throw new Error((await answer.json()).message);
  location.replace(to);
}

enter().catch((error) => {
  /** @type {HTMLElement} */ (document.querySelector('p')).textContent = error.message;
});

export {};
