//! Parses `abi/libraries.txt`, the table that says how each shared library is linked.
//!
//! The table's header describes its format. A row `library` names a file, its static library and
//! groups of options, and the rows `group` list the linker options of each group:
//!
//! ```text
//! library libquorate.so.0.1.0  quorate  guarded
//! group   guarded              -Wl,-init,quorate_library_loaded
//! group   all                  -shared
//! ```

/// The inputs from which one shared library is linked.
pub(crate) struct Recipe<'a> {
    /// The library's full file name, such as `libcpg.so.4.1.0`.
    pub(crate) file: &'a str,
    /// The name of the crate whose static library (`.a`) is linked.
    pub(crate) archive: &'a str,
    /// The linker options of the groups that the library's row lists, followed by those of the
    /// group `all`.
    pub(crate) options: Vec<&'a str>,
}

/// Parses the text of the table, and returns its libraries in the order in which they must be
/// linked.
pub(crate) fn recipes(table: &str) -> Vec<Recipe<'_>> {
    let words = table.lines().map(str::split_whitespace);
    let rows: Vec<Vec<&str>> = words.map(Iterator::collect).collect();
    let mut recipes = Vec::new();
    for row in &rows {
        if let ["library", file, archive, groups @ ..] = &row[..] {
            let mut options = Vec::new();
            for group in groups.iter().chain(&["all"]) {
                // A group's options may be spread over several rows.
                for row in &rows {
                    options.extend(row.strip_prefix(&["group", group]).unwrap_or_default());
                }
            }
            recipes.push(Recipe {
                file,
                archive,
                options,
            });
        }
    }
    recipes
}
