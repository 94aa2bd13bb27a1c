//! Enforces the layers inside the broker, and bounds its import cycles. See "Broker state" in
//! docs/internals/architecture.md. Changing a constant below is a design change.
//!
//! A file imports another if its production code has a path into that file's module, in a `use` or anywhere else.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;

use crate::layers::{root, rust_files};

/// Modules, each with its submodules, and what they must not import, directly or through other files.
const FORBIDDEN_IMPORTS: &[(&str, &[&str])] = &[
    ("replica", &["tables::catalog", "broker"]),
    ("writes", &["tables::catalog", "broker"]),
    ("tables", &["broker"]),
];

/// Maximum files that all import each other, directly or not. None of them can be understood without the others.
const MAX_CYCLE_FILES: usize = 20;

/// The name under which the root module appears.
const CRATE_ROOT: &str = "lib";

#[test]
fn lower_layers_do_not_import_higher_ones() {
    assert_eq!(
        Imports::of_broker().violations(FORBIDDEN_IMPORTS),
        Vec::<String>::new(),
        "take a lower layer as the parameter, or move the code that needs the higher one"
    );
}

#[test]
fn import_cycles_are_small() {
    let imports = Imports::of_broker();
    let cycle = imports.largest_cycle();

    assert!(imports.0["broker"].contains("replica"), "the imports were not found");
    assert!(
        cycle.len() <= MAX_CYCLE_FILES,
        "{} files import each other, but at most {MAX_CYCLE_FILES} may; define state apart from the code that needs \
         the whole broker: {cycle:?}",
        cycle.len()
    );
}

#[test]
fn detects_direct_and_indirect_upward_imports() {
    let imports = Imports::of(&[
        ("lib", "pub use broker::Broker;"),
        ("broker", "use crate::tables::topics::Topics;"),
        ("tenant", "use crate::Broker;"),
        ("tables", ""),
        ("tables::groups", "use crate::broker::Broker;"),
        ("tables::limits", "use crate::tenant::Tenant;"),
        ("tables::topics", ""),
    ]);

    assert_eq!(
        imports.violations(&[("tables", &["broker"])]),
        ["tables::groups -> broker", "tables::limits -> tenant -> lib -> broker"]
    );
}

#[test]
fn detects_the_largest_cycle() {
    let imports = Imports::of(&[
        ("a", "use crate::b;"),
        ("b", "use crate::{a, c};"),
        ("c", "use crate::d;"),
        ("d", "use crate::e;"),
        ("e", "use crate::{c, f};"),
        ("f", ""),
    ]);

    assert_eq!(imports.largest_cycle(), ["c", "d", "e"]);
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
        ("mod c; use other::d::D; pub(in crate::a) struct B; // crate::d", &[]),
    ];
    for &(code, expected) in cases {
        let imports = Imports::of(&[("a", ""), ("a::b", code), ("a::b::c", ""), ("d", ""), ("d::e", "")]);
        assert_eq!(Vec::from_iter(&imports.0["a::b"]), expected, "{code}");
    }
}

/// The modules that each module imports.
struct Imports(BTreeMap<String, BTreeSet<String>>);

impl Imports {
    fn of_broker() -> Imports {
        let dir = root().join("broker/src");
        let mut files = Vec::new();
        for path in rust_files(&dir) {
            let module =
                path.strip_prefix(&dir).unwrap().with_extension("").to_str().unwrap().replace('/', "::");
            if !module.ends_with("::tests") {
                files.push((module, fs::read_to_string(path).unwrap()));
            }
        }

        Imports::of(&Vec::from_iter(files.iter().map(|(module, text)| (module.as_str(), text.as_str()))))
    }

    /// Reads files, given as the module's path and its text.
    fn of(files: &[(&str, &str)]) -> Imports {
        let modules = files.iter().map(|(module, _)| *module).collect();
        Imports(
            files
                .iter()
                .map(|(module, text)| (module.to_string(), imported(module, text, &modules)))
                .collect(),
        )
    }

    /// Returns the shortest chain of imports for each file that breaks a rule.
    fn violations(&self, rules: &[(&str, &[&str])]) -> Vec<String> {
        let mut wrong = Vec::new();
        for (layer, forbidden) in rules {
            for module in forbidden.iter().chain([layer]) {
                assert!(self.0.contains_key(*module), "there is no module {module}; update the rule");
            }

            let prefix = format!("{layer}::");
            for module in self.0.keys().filter(|module| module == layer || module.starts_with(&prefix)) {
                let chains = self.chains_from(module);
                wrong.extend(forbidden.iter().filter_map(|higher| chains.get(higher).cloned()));
            }
        }
        wrong
    }

    /// Returns the largest strongly connected component.
    fn largest_cycle(&self) -> Vec<&str> {
        let reached: BTreeMap<_, _> =
            self.0.keys().map(|module| (module.as_str(), self.chains_from(module))).collect();
        let cycles = reached.iter().map(|(module, chains)| {
            Vec::from_iter(chains.keys().copied().filter(|other| reached[other].contains_key(module)))
        });
        cycles.max_by_key(Vec::len).unwrap_or_default()
    }

    /// Returns every module that `start` reaches, with the shortest chain of imports to it.
    fn chains_from<'a>(&'a self, start: &'a str) -> BTreeMap<&'a str, String> {
        let mut chains = BTreeMap::from([(start, start.to_owned())]);
        let mut queue = VecDeque::from([start]);
        while let Some(module) = queue.pop_front() {
            for next in &self.0[module] {
                if !chains.contains_key(next.as_str()) {
                    chains.insert(next, format!("{} -> {next}", chains[module]));
                    queue.push_back(next);
                }
            }
        }
        chains
    }
}

/// Returns those of `modules` that the text of `module` imports.
fn imported(module: &str, text: &str, modules: &BTreeSet<&str>) -> BTreeSet<String> {
    let own = Vec::from_iter(module.split("::").filter(|name| *name != CRATE_ROOT));
    let mut in_scope: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut found = BTreeSet::new();

    for path in paths(&tokens(text)) {
        let mut target = in_scope.get(path[0]).unwrap_or(&own).clone();
        for &name in &path {
            match name {
                "crate" => target.clear(),
                "super" => target.truncate(target.len().saturating_sub(1)),
                "self" => {}
                _ if modules.contains([&target[..], &[name]].concat().join("::").as_str()) => {
                    target.push(name)
                }
                _ => break,
            }
        }

        // A later path may begin with a module that this one imports. It is then resolved from that module's parent.
        if let Some((name, parent)) = target.split_last()
            && (path.ends_with(&[name]) || path.ends_with(&[name, "self"]))
        {
            in_scope.insert(name, parent.to_vec());
        }
        found.insert(if target.is_empty() { CRATE_ROOT.to_owned() } else { target.join("::") });
    }

    found.remove(module);
    found
}

/// Splits the code before a file's test module into words, `::` and other single characters, without comments.
fn tokens(text: &str) -> Vec<&str> {
    let code = text.split("mod tests {").next().unwrap();
    let mut tokens = Vec::new();
    for line in code.lines() {
        let mut rest = line.split("//").next().unwrap().trim_start();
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
