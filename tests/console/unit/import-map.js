// Node.js resolves the libraries of the pages like the browser: with the import map of index.html.

import { readFileSync } from "node:fs";
import { register } from "node:module";

const web = new URL("../../../crates/tools/console/web/", import.meta.url);
const page = readFileSync(new URL("index.html", web), "utf8").replaceAll("{{assets}}/", web.href);
const { imports } = JSON.parse(/<script type="importmap">([^]*?)<\/script>/.exec(page)[1]);
const hook = `const imports = ${JSON.stringify(imports)};
export const resolve = (name, context, next) => next(imports[name] ?? name, context);`;
register(`data:text/javascript,${encodeURIComponent(hook)}`);
