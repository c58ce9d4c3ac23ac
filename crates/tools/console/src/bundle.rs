//! Bundle: the modules of the pages in one script and their styles in one sheet, because each further file delays
//! the first view.

/// The document, whose import map contains the files of the libraries.
pub(crate) const INDEX: &str = "index.html";

/// A file that the pages import, but that does not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MissingFile(pub String);

fn require(read: impl Fn(&str) -> Option<String>, name: &str) -> Result<String, MissingFile> {
    read(name).ok_or_else(|| MissingFile(name.to_owned()))
}

/// Joins a module with all modules that it imports, which must not form cycles. `read` returns the text of a module.
pub(crate) fn bundle(
    main: &str,
    read: impl Fn(&str) -> Option<String>,
) -> Result<String, MissingFile> {
    let document = require(&read, INDEX)?;
    let mut bundle = Bundle { read, document, modules: Vec::new(), text: String::new() };
    bundle.add(main)?;
    Ok(bundle.text)
}

/// Joins the style sheets that `main` lists with `@import "name";`.
pub(crate) fn bundle_styles(
    main: &str,
    read: impl Fn(&str) -> Option<String>,
) -> Result<String, MissingFile> {
    let text = require(&read, main)?;
    let names =
        text.lines().filter_map(|line| line.strip_prefix("@import \"")?.strip_suffix("\";"));
    names.map(|name| require(&read, name)).collect()
}

struct Bundle<R> {
    read: R,
    document: String,
    /// The names of the modules in `text`, after those that they import.
    modules: Vec<String>,
    text: String,
}

impl<R: Fn(&str) -> Option<String>> Bundle<R> {
    /// Adds a module as a function that returns its exports. Returns its number.
    fn add(&mut self, name: &str) -> Result<usize, MissingFile> {
        if let Some(number) = self.modules.iter().position(|known| known == name) {
            return Ok(number);
        }
        let text = require(&self.read, name)?;
        let is_library = name.starts_with("vendor/");
        let Module { imports, body, exports } =
            if is_library { Module::of_library(&text) } else { Module::of_page(&text) };
        let mut head = String::new();
        for (names, address) in imports {
            let file = library(&self.document, address).unwrap_or_else(|| resolve(name, address));
            let number = self.add(&file)?;
            head += &format!("const {{ {} }} = module{number};\n", names.replace(" as ", ": "));
        }
        let number = self.modules.len();
        self.modules.push(name.to_owned());
        let exports = exports.join(", ");
        self.text += &format!(
            "// {name}\nconst module{number} = (() => {{\n{head}{body}return {{ {exports} }};\n}})();\n"
        );
        Ok(number)
    }
}

/// A module without its `import` and `export` statements.
#[derive(Default)]
struct Module<'t> {
    /// Lists of names such as `a, b as c`, with their addresses.
    imports: Vec<(&'t str, &'t str)>,
    body: String,
    /// The properties of an object with the exports.
    exports: Vec<String>,
}

impl<'t> Module<'t> {
    /// Parses a module that starts with lines `import { a } from "./x.js";` and has `export` before declarations.
    fn of_page(text: &'t str) -> Self {
        let mut module = Self::default();
        let mut is_head = true;
        for line in text.lines() {
            let import = parse_import(line).filter(|_| is_head);
            is_head &= import.is_some() || line.is_empty() || line.starts_with("//");
            if let Some(import) = import {
                module.imports.push(import);
                continue;
            }
            let declaration = line.strip_prefix("export ");
            module.exports.extend(declaration.and_then(declared).map(str::to_owned));
            module.body += declaration.unwrap_or(line);
            module.body.push('\n');
        }
        module
    }

    /// Parses a minified module that starts with `import{a}from"x";` or `export{a}from"x";` and ends with
    /// `export{a as b};`.
    fn of_library(mut text: &'t str) -> Self {
        let mut module = Self::default();
        while let Some((keyword @ ("import" | "export"), rest)) = text.split_once('{')
            && let Some((names, rest)) = rest.split_once("}from\"")
            && let Some((address, rest)) = rest.split_once("\";")
        {
            if keyword == "export" {
                module.exports.push(names.to_owned());
            }
            module.imports.push((names, address));
            text = rest;
        }
        let (body, end) = text.rsplit_once("export{").unwrap_or((text, ""));
        let names = end.split_once('}').into_iter().flat_map(|(names, _)| names.split(','));
        module.exports.extend(names.map(|name| match name.split_once(" as ") {
            Some((local, exported)) => format!("{exported}: {local}"),
            None => name.to_owned(),
        }));
        module.body = format!("{body}\n");
        module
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

/// The file of a library, according to the import map.
fn library(document: &str, name: &str) -> Option<String> {
    let (_, entry) = document.split_once(&format!("\"{name}\": \""))?;
    let (address, _) = entry.split_once('"')?;
    Some(address.split_once('/')?.1.to_owned())
}

/// The name of a file that the module `from` imports with a relative address.
fn resolve(from: &str, address: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in address.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_are_resolved() {
        assert_eq!(resolve("pages/a.js", "../lib/b.js"), "lib/b.js");
        assert_eq!(resolve("main.js", "./app.js"), "app.js");
        let map = r#"{"@a/b": "{{assets}}/vendor/c.mjs", "b": "{{assets}}/vendor/b.mjs"}"#;
        assert_eq!(library(map, "b").as_deref(), Some("vendor/b.mjs"));
        assert_eq!(library(map, "./b"), None);
    }

    #[test]
    fn styles_keep_the_order_of_their_imports() {
        let read = |name: &str| match name {
            "main.css" => Some("/* All. */\n@import \"b\";\n@import \"a\";\n".to_owned()),
            _ => Some(format!("{name} {{}}\n")),
        };
        assert_eq!(bundle_styles("main.css", read).unwrap(), "b {}\na {}\n");
    }

    #[test]
    fn modules_are_functions_after_their_imports() {
        let read = |name: &str| {
            let text = match name {
                "main.js" => "// Start.\n\nimport { a as b } from \"./lib/a.js\";\nb();",
                _ => "export async function a() {}\nexport const C = `\nimport { x } from \"y\";`;",
            };
            Some(text.to_owned())
        };
        let expected = "// lib/a.js\nconst module0 = (() => {\nasync function a() {}\nconst C = `\n\
            import { x } from \"y\";`;\nreturn { a, C };\n})();\n\
            // main.js\nconst module1 = (() => {\nconst { a: b } = module0;\n// Start.\n\nb();\nreturn {  };\n})();\n";
        assert_eq!(bundle("main.js", read).unwrap(), expected);
    }

    #[test]
    fn a_missing_file_is_an_error() {
        let read = |name: &str| match name {
            INDEX => Some(String::new()),
            "main.js" => Some("import { a } from \"./lib/a.js\";".to_owned()),
            "main.css" => Some("@import \"a.css\";".to_owned()),
            _ => None,
        };
        assert_eq!(bundle("main.js", read), Err(MissingFile("lib/a.js".to_owned())));
        assert_eq!(bundle_styles("main.css", read), Err(MissingFile("a.css".to_owned())));
    }

    #[test]
    fn libraries_are_separated_from_their_statements() {
        let text =
            "import{a as t}from\"x\";export{b,c}from\"y\";function f(){}export{f as g,t};//# map";
        let module = Module::of_library(text);
        assert_eq!(module.imports, [("a as t", "x"), ("b,c", "y")]);
        assert_eq!(module.body, "function f(){}\n");
        assert_eq!(module.exports, ["b,c", "g: f", "t"]);
    }
}
