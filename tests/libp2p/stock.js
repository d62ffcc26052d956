// @ts-check
/** Stock js-libp2p, for tests in Node. */

import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const require = createRequire(import.meta.url);

/** @type {Promise<typeof import('./packages.js')> | undefined} */
let loaded;

/** What packages.js exports. */
export function stock() {
  return (loaded ??= load());
}

/**
 * Makes one file of a module and all that it imports. An import would not look where NODE_PATH says.
 *
 * @param {URL} module
 * @param {string} outfile
 * @param {import('esbuild').BuildOptions} [options]
 */
export function bundle(module, outfile, options) {
  const { buildSync } = /** @type {typeof import('esbuild')} */ (require('esbuild'));
  const nodePaths = (process.env.NODE_PATH ?? '').split(delimiter).filter(Boolean);
  // With a tsconfig.json esbuild would follow its `paths`, which lead to types.
  buildSync({ entryPoints: [fileURLToPath(module)], outfile, bundle: true, format: 'esm', nodePaths, tsconfigRaw: {}, ...options });
}

/** @returns {Promise<typeof import('./packages.js')>} */
async function load() {
  const folder = mkdtempSync(join(tmpdir(), 'synod-stock-'));
  try {
    const file = join(folder, 'packages.mjs');
    const js = "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);";
    bundle(new URL('packages.js', import.meta.url), file, { platform: 'node', external: ['@libp2p/webrtc'], banner: { js } });
    return await import(pathToFileURL(file).href);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** A class for WebSockets. @param {import('ws').ClientOptions} options @returns {any} */
export function webSocketWith(options) {
  return class extends require('ws') {
    /** @param {string} url @param {string[]} [protocols] */
    constructor(url, protocols) {
      // As the standard has it. Otherwise a message that comes with the handshake is told before libp2p listens.
      super(url, protocols, { allowSynchronousEvents: false, ...options });
      // Nor does the standard throw an error that nobody listens for, like that of a dial which libp2p has given up.
      this.on('error', () => {});
    }
  };
}
