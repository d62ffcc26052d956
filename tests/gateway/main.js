// @ts-check
/** All tests, in one process: they share a browser. */

import './streams.test.js';
import './identity.test.js';
import './addresses.test.js';
import './stock.test.js';
import './options.test.js';
import './guards.test.js';
import './bad-input.test.js';
import './limits.test.js';
import './example.test.js';
