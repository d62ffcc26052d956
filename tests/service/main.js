// @ts-check
/** All tests, in one process: they share a browser. Their ports are fixed, so they need a network namespace. */

import './app.test.js';
import './certificate.test.js';
import './cluster.test.js';
