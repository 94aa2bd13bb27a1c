const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  { files: ['**/assets/**/*.js'], languageOptions: { globals: globals.browser } },
  { ignores: ['**/assets/**'], languageOptions: { globals: globals.node } },
  // These pass functions to a page.
  { files: ['tests/compat/browser/**/*.js'], languageOptions: { globals: globals.browser } },
];
