//! Enforces the order of modules inside crates. See "The broker's floors" in docs/internals/architecture.md.
//!
//! A file imports another if its production code has a path into that file's module, in a `use` or anywhere else. A
//! name that a module has only imported counts for the module that defines it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;

use crate::layers::{root, rust_files};

/// The folders of the broker, from the top. Changing them is a design change.
const FLOORS: [&str; 6] = ["server", "cluster", "messaging", "catalog", "log", "base"];

/// The crates in which the modules of a folder form no cycle.
const ORDERED_CRATES: [&str; 5] = ["broker", "cli", "cli/local", "crates/planner", "gateway"];

#[test]
fn no_import_of_the_broker_points_to_a_higher_floor() {
    let imports = Imports::of_crate("broker");

    let is_found = imports.0[&vec!["server".to_owned(), "broker".to_owned()]].iter().any(|to| to[0] == "log");
    assert!(is_found, "the imports were not found");
    assert_eq!(
        imports.floor_violations(&FLOORS),
        Vec::<String>::new(),
        "move the shared part down or the caller up, or take a context with fewer parts"
    );
}

#[test]
fn modules_of_a_folder_form_no_cycle() {
    let cycles = ORDERED_CRATES.iter().flat_map(|name| {
        Imports::of_crate(name).cycles().into_iter().map(move |cycle| format!("{name}: {cycle}"))
    });

    assert_eq!(Vec::from_iter(cycles), Vec::<String>::new(), "move the shared part into a module below both");
}

#[test]
fn detects_upward_imports_and_modules_outside_the_floors() {
    let imports = Imports::of(&[
        ("lib", "pub use high::broker::Broker;"),
        ("high", ""),
        ("high::broker", "use crate::low::topics::Topics;"),
        ("low", "pub use topics::Topics;"),
        ("low::groups", "use crate::high::broker::Broker;"),
        ("low::limits", "use crate::Broker;"),
        ("low::topics", "use super::limits::Limit;"),
        ("stray", ""),
    ]);

    assert_eq!(
        imports.floor_violations(&["high", "low"]),
        [
            "low imports low::topics, but the file of a floor only lists its modules",
            "low::groups imports high::broker, on a higher floor",
            "low::limits imports high::broker, on a higher floor",
            "stray is on no floor",
        ]
    );
}

#[test]
fn detects_cycles_in_any_folder_also_through_a_parent() {
    let imports = Imports::of(&[
        ("lib", ""),
        ("a", "use self::x::X; pub struct A;"),
        ("a::x", "use super::{A, y::Y}; use crate::b;"),
        ("a::y", "use super::X;"),
        ("b", "use crate::c::C;"),
        ("c", "use crate::d;"),
        ("c::z", "use crate::b::B;"),
        ("d", ""),
    ]);

    assert_eq!(imports.cycles(), ["a::x -> a::y, a::y -> a::x", "b -> c, c::z -> b"]);
}

#[test]
fn finds_every_form_of_import_in_production_code() {
    let cases: &[(&str, &[&str])] = &[
        ("use crate::{\n    a::{self as x},\n    d::{e::*, D},\n};", &["a", "d", "d::e"]),
        ("use super::A; use self::c::C;", &["a", "a::b::c"]),
        ("fn f() { c::f::<u8>(super::super::d::f()) }", &["a::b::c", "d"]),
        ("use crate::d; fn f() { d::e::f() }", &["d", "d::e"]),
        ("#[cfg(test)]\nmod tests;\nuse crate::d::D;", &["d"]),
        ("#[cfg(test)]\npub(super) mod tests {\n    use crate::d::D;\n}", &[]),
        ("mod tests {\n    use crate::a::A;\n}\nuse crate::d::D;", &["d"]),
        ("fn f() { g(\"file:///x\", crate::d::D) }", &["d"]),
        ("mod c; use other::d::D; pub(in crate::a) struct B; // crate::d", &[]),
    ];
    for &(code, expected) in cases {
        let imports = Imports::of(&[("a", ""), ("a::b", code), ("a::b::c", ""), ("d", ""), ("d::e", "")]);

        let found = imports.0[&module("a::b")].iter().map(|to| to.join("::"));
        assert_eq!(Vec::from_iter(found), expected, "{code}");
    }
}

/// The path of a module in its crate. That of the crate's root is empty.
type Module = Vec<String>;

/// The modules that each module imports.
struct Imports(BTreeMap<Module, BTreeSet<Module>>);

/// Where a path leads.
#[derive(Clone)]
struct Target {
    module: Module,
    /// `None` if the path names the module itself.
    item: Option<String>,
}

impl Imports {
    /// Reads a crate's library, or its program if it has none.
    fn of_crate(name: &str) -> Imports {
        let dir = root().join(name).join("src");
        let read = |path| fs::read_to_string(path).unwrap();
        let mut texts = BTreeMap::new();
        for path in rust_files(&dir) {
            let file = path.strip_prefix(&dir).unwrap().with_extension("");
            texts.insert(file.to_str().unwrap().replace('/', "::"), read(path));
        }
        if !texts.contains_key("lib") {
            texts.insert("lib".to_owned(), texts["main"].clone());
        }

        let is_production = |name: &str| {
            let path = module(name);
            (0..path.len()).all(|depth| {
                let parent = if depth == 0 { "lib".to_owned() } else { path[..depth].join("::") };
                declares_for_production(&texts[&parent], &path[depth])
            })
        };
        let files = texts.iter().map(|(name, text)| (name.as_str(), text.as_str()));
        Imports::of(&Vec::from_iter(files.filter(|(name, _)| is_production(name))))
    }

    /// Reads files, given as the module's path and its text.
    fn of(files: &[(&str, &str)]) -> Imports {
        let tokens = BTreeMap::from_iter(files.iter().map(|(name, text)| (module(name), tokens(text))));
        let modules = BTreeSet::from_iter(tokens.keys().cloned());

        let mut origins = BTreeMap::new();
        for (from, tokens) in &tokens {
            for Target { module, item } in targets(from, used_paths(tokens), &modules) {
                origins.extend(item.filter(|_| module != *from).map(|item| ((from.clone(), item), module)));
            }
        }

        let defining = |Target { module, item }| {
            let origin = |module: &Module| origins.get(&(module.clone(), item.clone()?)).cloned();
            // Bounded, because two modules may import each other's item of one name under an alias.
            std::iter::successors(Some(module), origin).take(modules.len()).last().unwrap()
        };
        let imported = |from: &Module| {
            let all = targets(from, paths(&tokens[from]), &modules).into_iter().map(defining);
            BTreeSet::from_iter(all.filter(|to| to != from))
        };
        Imports(modules.iter().map(|from| (from.clone(), imported(from))).collect())
    }

    /// Describes each module or import that breaks the order of `floors`, the first of which is the top.
    fn floor_violations(&self, floors: &[&str]) -> Vec<String> {
        let floor = |module: &Module| {
            floors.iter().position(|floor| module.first().is_some_and(|name| name == floor))
        };

        let mut wrong = Vec::new();
        for (from, imported) in self.0.iter().filter(|(from, _)| !from.is_empty()) {
            let name = from.join("::");
            if floor(from).is_none() {
                wrong.push(format!("{name} is on no floor"));
            }

            for to in imported {
                let to_name = to.join("::");
                if floor(to) < floor(from) {
                    wrong.push(format!("{name} imports {to_name}, on a higher floor"));
                } else if from.len() == 1 {
                    wrong.push(format!(
                        "{name} imports {to_name}, but the file of a floor only lists its modules"
                    ));
                }
            }
        }
        wrong
    }

    /// Describes cycles among the modules of a folder, each of which includes its submodules. A module and its own
    /// submodules may import each other.
    fn cycles(&self) -> Vec<String> {
        // For each pair of siblings, one import from the first to the second.
        let mut edges: BTreeMap<&[String], BTreeMap<&[String], String>> = BTreeMap::new();
        for (from, imported) in &self.0 {
            for to in imported {
                let shared = from.iter().zip(to).take_while(|(a, b)| a == b).count();
                if let Some((first, second)) = from.get(..=shared).zip(to.get(..=shared)) {
                    let import = format!("{} -> {}", from.join("::"), to.join("::"));
                    edges.entry(first).or_default().entry(second).or_insert(import);
                }
            }
        }

        // Only the first module of a cycle reports it.
        let shortest_cycle = |start: &[String]| {
            let mut seen = BTreeSet::new();
            let mut queue = VecDeque::from([(start, Vec::new())]);
            while let Some((at, chain)) = queue.pop_front() {
                for (next, import) in edges.get(at).into_iter().flatten().filter(|(next, _)| **next >= start)
                {
                    let chain = [chain.clone(), vec![import.as_str()]].concat();
                    if *next == start {
                        return Some(chain.join(", "));
                    }
                    if seen.insert(*next) {
                        queue.push_back((next, chain));
                    }
                }
            }
            None
        };
        edges.keys().filter_map(|start| shortest_cycle(start)).collect()
    }
}

fn module(name: &str) -> Module {
    name.split("::").filter(|name| *name != "lib").map(str::to_owned).collect()
}

/// Returns whether a file declares a submodule for builds other than tests.
fn declares_for_production(text: &str, name: &str) -> bool {
    let declaration = format!("mod {name};");
    let lines = Vec::from_iter(text.lines());
    let at = lines.iter().position(|line| line.ends_with(&declaration));
    at.is_some_and(|at| !lines[..at].ends_with(&["#[cfg(test)]"]))
}

/// Follows the paths in the text of the module `from` as far as they name `modules`.
fn targets(from: &Module, paths: Vec<Vec<&str>>, modules: &BTreeSet<Module>) -> Vec<Target> {
    let mut in_scope: BTreeMap<&str, Module> = BTreeMap::new();
    let mut found = Vec::new();

    for path in paths {
        let mut module = in_scope.get(path[0]).unwrap_or(from).clone();
        let mut item = None;
        for &name in &path {
            match name {
                "crate" => module.clear(),
                "super" => _ = module.pop(),
                "self" => {}
                _ if modules.contains(&[&module[..], &[name.to_owned()]].concat()) => {
                    module.push(name.to_owned())
                }
                _ => {
                    item = Some(name.to_owned());
                    break;
                }
            }
        }

        // A later path may begin with a module that this one imports. It is then resolved from that module's parent.
        if let (None, Some((_, parent))) = (&item, module.split_last())
            && let Some(name) = path.iter().rfind(|name| **name != "self")
        {
            in_scope.insert(name, parent.to_vec());
        }
        found.push(Target { module, item });
    }
    found
}

/// Returns the paths of all `use` declarations.
fn used_paths<'a>(tokens: &[&'a str]) -> Vec<Vec<&'a str>> {
    let mut paths = Vec::new();
    for at in (0..tokens.len()).filter(|at| tokens[*at] == "use") {
        read_tree(&tokens[at + 1..], &[], &mut paths);
    }
    paths
}

/// Splits the code outside a file's test module into words, `::` and other single characters, without comments.
fn tokens(text: &str) -> Vec<&str> {
    let (before, tests) = text.split_once("mod tests {").unwrap_or((text, ""));
    let after = tests.lines().skip_while(|line| *line != "}");

    let mut tokens = Vec::new();
    for line in before.lines().chain(after) {
        // The slashes of a URL begin no comment.
        let comment =
            line.match_indices("//").map(|(at, _)| at).find(|at| !line[..*at].ends_with([':', '/']));
        let mut rest = line[..comment.unwrap_or(line.len())].trim_start();
        while let Some(first) = rest.chars().next() {
            let word = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
            let length = if rest.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
            tokens.push(&rest[..length]);
            rest = rest[length..].trim_start();
        }
    }
    tokens
}

/// Returns all paths of several segments, with the groups of a `use` expanded.
fn paths<'a>(mut tokens: &[&'a str]) -> Vec<Vec<&'a str>> {
    let mut paths = Vec::new();
    loop {
        match tokens {
            [] => return paths,
            // A visibility is not an import.
            ["pub", "(", "in", rest @ ..] => tokens = read_tree(rest, &[], &mut Vec::new()),
            [name, "::", ..] if *name != "{" => tokens = read_tree(tokens, &[], &mut paths),
            [_, rest @ ..] => tokens = rest,
        }
    }
}

/// Adds the paths of the tree at the start of `tokens`, and returns the tokens after it.
fn read_tree<'a, 't>(
    tokens: &'t [&'a str],
    prefix: &[&'a str],
    paths: &mut Vec<Vec<&'a str>>,
) -> &'t [&'a str] {
    match tokens {
        [] => tokens,
        ["{", rest @ ..] => {
            let mut rest = rest;
            while rest.first().is_some_and(|token| *token != "}") {
                rest = read_tree(rest, prefix, paths);
                rest = rest.strip_prefix(&[","]).unwrap_or(rest);
            }
            rest.get(1..).unwrap_or_default()
        }
        [name, "::", rest @ ..] => read_tree(rest, &[prefix, &[name]].concat(), paths),
        [name, "as", _, rest @ ..] | [name, rest @ ..] => {
            paths.push([prefix, &[name]].concat());
            rest
        }
    }
}
