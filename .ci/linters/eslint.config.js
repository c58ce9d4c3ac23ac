// ESLint's recommended rules. `.ci/lint` uses a copy of this file beside the installed packages.

import js from "@eslint/js";
import globals from "globals";

const CONSOLE = "crates/tools/console/web/**";

export default [
  // The function also selects scripts without an extension.
  { files: [() => true], ...js.configs.recommended },
  // Tests of the console contain functions that run in the page.
  { files: [CONSOLE, "tests/console/**"], languageOptions: { globals: globals.browser } },
  { ignores: [CONSOLE], languageOptions: { globals: globals.node } },
];
