// @ts-check
/** The Worker of an agent. It is a classic one, as SWI-Prolog is no module. */

// SWI-Prolog finds here what its programs call.
Object.assign(self, { window: self });

// A script of another origin cannot import by a relative address.
const runner = import(/** @type {any} */ (self).runnerUrl ?? './runner.js');

/** @param {MessageEvent} event what the page sends first; it waits for an answer before it sends more */
self.onmessage = async ({ data }) => (await runner).begin(data);
