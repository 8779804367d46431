//! No stable Rust type gains, loses or renames a variant or a field: that breaks a full `match`, or a struct's literal.
//!
//! The stable crates re-export most of their types from internal crates, so this test reads the definitions in all sources.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use quorate_testkit::source_root;
use syn::{Fields, Item, Visibility};

/// A line for each type that a release has made stable.
const RELEASED: &str = include_str!("released/types.txt");

fn names(fields: &Fields) -> String {
    let names = fields.iter().map(|field| {
        field
            .ident
            .as_ref()
            .map_or("_".to_owned(), ToString::to_string)
    });
    Vec::from_iter(names).join(" ")
}

/// What a program can spell out of a type.
fn shape(item: &Item) -> Option<String> {
    let is_public = |visibility: &Visibility| matches!(visibility, Visibility::Public(_));
    let (visibility, attributes, shape) = match item {
        Item::Enum(it) => {
            let variants = it
                .variants
                .iter()
                .map(|variant| format!(" {}({})", variant.ident, names(&variant.fields)));
            let variants = String::from_iter(BTreeSet::from_iter(variants)).replace("()", "");
            (&it.vis, &it.attrs, format!("enum {}:{variants}", it.ident))
        }
        Item::Struct(it) if it.fields.iter().all(|field| is_public(&field.vis)) => (
            &it.vis,
            &it.attrs,
            format!("struct {}: {}", it.ident, names(&it.fields)),
        ),
        _ => return None,
    };
    let may_grow = attributes
        .iter()
        .any(|it| it.path().is_ident("non_exhaustive"));
    (is_public(visibility) && !may_grow).then_some(shape)
}

fn add_shapes(path: &Path, shapes: &mut BTreeSet<String>) {
    if let Ok(entries) = fs::read_dir(path) {
        entries
            .flatten()
            .for_each(|entry| add_shapes(&entry.path(), shapes));
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let file = syn::parse_file(&fs::read_to_string(path).unwrap()).unwrap();
        shapes.extend(file.items.iter().filter_map(shape));
    }
}

#[test]
fn released_types_keep_their_variants_and_fields() {
    let mut shapes = BTreeSet::new();
    for directory in ["crates", "simulator"] {
        add_shapes(&source_root().join(directory), &mut shapes);
    }
    let changed = Vec::from_iter(RELEASED.lines().filter(|line| !shapes.contains(*line)));
    assert!(
        changed.is_empty(),
        "these released types have changed; add a new type instead: {changed:#?}"
    );
}
