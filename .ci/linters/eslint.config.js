// ESLint's recommended rules. `.ci/lint` uses a copy of this file beside the installed packages.

import js from "@eslint/js";
import globals from "globals";

const CONSOLE = "crates/tools/console/web/**";
// crates/tools/console/src/bundle.rs reads each import from one line. Prettier wraps a long one, and indents its names.
const WRAPPED_IMPORT = {
  selector: "ImportSpecifier[loc.start.column=2]:first-child",
  message: "The bundler of the console needs each import on one line. Split this import into two.",
};

export default [
  // The function also selects scripts without an extension.
  { files: [() => true], ...js.configs.recommended },
  // Tests of the console contain functions that run in the page.
  { files: [CONSOLE, "tests/console/**"], languageOptions: { globals: globals.browser } },
  { ignores: [CONSOLE], languageOptions: { globals: globals.node } },
  { files: [CONSOLE], rules: { "no-restricted-syntax": ["error", WRAPPED_IMPORT] } },
];
