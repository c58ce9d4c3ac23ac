//! Bundle: the modules of the pages in one script and their styles in one sheet, because each further file delays
//! the first view.

/// Joins a module with all modules that it imports. `read` returns the text of a module.
///
/// The modules import each other with `import { a, b as c } from "./x.js";` at the start of the file, and without cycles.
/// Imports of packages remain imports.
pub(crate) fn bundle(main: &str, read: impl Fn(&str) -> Option<String>) -> String {
    let mut bundle =
        Bundle { read, modules: Vec::new(), packages: Vec::new(), text: String::new() };
    bundle.add(main);
    let import = |(number, package): (usize, &String)| {
        format!("import * as package{number} from \"{package}\";\n")
    };
    let imports: String = bundle.packages.iter().enumerate().map(import).collect();
    imports + &bundle.text
}

/// Joins the style sheets that `main` lists with `@import "name";`.
pub(crate) fn bundle_styles(main: &str, read: impl Fn(&str) -> Option<String>) -> String {
    let text = read(main).unwrap_or_default();
    let names =
        text.lines().filter_map(|line| line.strip_prefix("@import \"")?.strip_suffix("\";"));
    names.filter_map(read).collect()
}

struct Bundle<R> {
    read: R,
    /// The names of the modules in `text`, after those that they import.
    modules: Vec<String>,
    packages: Vec<String>,
    text: String,
}

impl<R: Fn(&str) -> Option<String>> Bundle<R> {
    /// Adds a module as a function that returns its exports. Returns its number.
    fn add(&mut self, name: &str) -> usize {
        if let Some(number) = self.modules.iter().position(|known| known == name) {
            return number;
        }
        let (mut imports, mut body, mut exports) = (String::new(), String::new(), Vec::new());
        let text = (self.read)(name).unwrap_or_default();
        let mut is_head = true;
        for line in text.lines() {
            let import = parse_import(line).filter(|_| is_head);
            is_head &= import.is_some() || line.is_empty() || line.starts_with("//");
            if let Some((names, from)) = import {
                let source = match resolve(name, from) {
                    Some(module) => format!("module{}", self.add(&module)),
                    None => format!("package{}", self.package(from)),
                };
                imports += &format!("const {{ {} }} = {source};\n", names.replace(" as ", ": "));
                continue;
            }
            let declaration = line.strip_prefix("export ");
            exports.extend(declaration.and_then(declared));
            body += declaration.unwrap_or(line);
            body.push('\n');
        }
        let number = self.modules.len();
        self.modules.push(name.to_owned());
        let exports = exports.join(", ");
        self.text += &format!(
            "// {name}\nconst module{number} = (() => {{\n{imports}{body}return {{ {exports} }};\n}})();\n"
        );
        number
    }

    fn package(&mut self, name: &str) -> usize {
        self.packages.iter().position(|known| known == name).unwrap_or_else(|| {
            self.packages.push(name.to_owned());
            self.packages.len() - 1
        })
    }
}

/// The names and the address in `import { names } from "address";`.
fn parse_import(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("import { ")?.strip_suffix("\";")?.split_once(" } from \"")
}

/// The name in `async function name(` or `const name =`.
fn declared(declaration: &str) -> Option<&str> {
    let name = declaration.trim_start_matches("async ").split_once(' ')?.1;
    name.split(|c: char| !c.is_alphanumeric() && c != '_').next()
}

/// The name of a file that the module `from` imports with a relative address.
fn resolve(from: &str, address: &str) -> Option<String> {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in address.starts_with('.').then(|| address.split('/'))? {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_are_resolved() {
        assert_eq!(resolve("pages/a.js", "../lib/b.js").as_deref(), Some("lib/b.js"));
        assert_eq!(resolve("main.js", "./app.js").as_deref(), Some("app.js"));
        assert_eq!(resolve("main.js", "preact"), None);
    }

    #[test]
    fn styles_keep_the_order_of_their_imports() {
        let read = |name: &str| match name {
            "main.css" => Some("/* All. */\n@import \"b\";\n@import \"a\";\n".to_owned()),
            _ => Some(format!("{name} {{}}\n")),
        };
        assert_eq!(bundle_styles("main.css", read), "b {}\na {}\n");
    }

    #[test]
    fn modules_are_functions_after_their_imports() {
        let read = |name: &str| {
            let text = match name {
                "main.js" => "// Start.\n\nimport { a as b } from \"./lib/a.js\";\nb();",
                _ => {
                    "import { h } from \"preact\";\nexport async function a() {}\nexport const C = `\nimport { x } from \"y\";`;"
                }
            };
            Some(text.to_owned())
        };
        let expected = "import * as package0 from \"preact\";\n\
            // lib/a.js\nconst module0 = (() => {\nconst { h } = package0;\nasync function a() {}\nconst C = `\n\
            import { x } from \"y\";`;\nreturn { a, C };\n})();\n\
            // main.js\nconst module1 = (() => {\nconst { a: b } = module0;\n// Start.\n\nb();\nreturn {  };\n})();\n";
        assert_eq!(bundle("main.js", read), expected);
    }
}
