// @ts-check
/** All tests, in one process: they share a node and a browser. */

import './ask.test.js';
import './edit.test.js';
import './facts.test.js';
import './forms.test.js';
import './gossip.test.js';
import './layout.test.js';
import './letters.test.js';
import './log.test.js';
import './pending.test.js';
import './workflows.test.js';
import './proxy.test.js';
import './reports.test.js';
import './sign-in.test.js';
import './text.test.js';
import './typed.test.js';
import './whole.test.js';
import './why.test.js';
