//! The commands of the tutorial and of the guide "Search and debug", and the output that they show.

use quorate_testkit::{Shell, source_root};

const GUIDE: &str = include_str!("../../../docs/search.md");
const TUTORIAL: &str = include_str!("../../../docs/tutorial.md");

const NEEDS: &str = "cc gdb gcov make patch corosync/cpg.h corosync/quorum.h";

#[quorate_testkit::test(NEEDS)]
fn commands_print_what_guide_shows() {
    follow(GUIDE, "examples/replicated");
}

#[quorate_testkit::test(NEEDS)]
fn commands_print_what_tutorial_shows() {
    follow(TUTORIAL, "examples/quorumd");
}

/// Runs the commands of a page in a copy of an example.
fn follow(page: &str, example: &str) {
    let (shell, root) = (Shell::new("guide"), source_root());
    shell.expect(
        &format!("mkdir examples; cp -r {root:?}/{example} examples"),
        0,
        &[],
    );
    let typed = page.lines().filter_map(|line| line.strip_prefix("(gdb) "));
    shell.write(
        "typed",
        String::from_iter(typed.flat_map(|line| [line, "\n"])),
    );
    let (mut printed, mut compared) = (String::new(), 0);
    for pair in Vec::from_iter(page.split("```")).as_chunks::<2>().0 {
        let block = pair[1];
        let (language, lines) = block.split_once('\n').expect("a block has lines");
        if language == "toml" {
            let name = pair[0]
                .rsplit('`')
                .nth(1)
                .expect("the text before a scenario names its file");
            shell.write(&format!("{example}/{name}"), lines);
            continue;
        }
        for line in lines
            .lines()
            .filter(|line| *line != "..." && !line.starts_with("(gdb) "))
        {
            if language == "sh" {
                let status = if line.ends_with("# exits with 123") {
                    123
                } else {
                    0
                };
                printed = shell.expect(
                    &format!("exec < typed; unset MAKEFLAGS; cd {example}; {line}"),
                    status,
                    &[],
                );
            } else {
                assert!(printed.contains(line), "no {line:?} in\n{printed}");
                compared += 1;
            }
        }
    }
    assert!(compared > 5, "{compared}");
}
