// @ts-check
/** All tests, in one process: they share a browser. They need a network of their own, with an interface besides `lo`. */

import './format.test.js';
import './gossip.test.js';
import './notices.test.js';
import './files.test.js';
import './tabs.test.js';
import './cluster.test.js';
