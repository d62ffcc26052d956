import { createRequire } from 'node:module';

// tests/npm-install keeps packages out of the checkout's own files.
const require = createRequire(new URL('../target/npm/', import.meta.url));
const globals = require('globals');

export default [
  require('@eslint/js').configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
