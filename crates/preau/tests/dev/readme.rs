//! The README's Python program. `tests/book` runs its other commands, but has no network for pip.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use testkit::paths::{program, repository};
use testkit::{Process, Ran, command, without_settings};

/// Address of the demo's first node. The test's demo takes free ports instead.
const NODE: &str = "127.0.0.1:4501";

/// Returns the README's block of code that has these words.
fn block(words: &str) -> String {
    let readme = std::fs::read_to_string(repository().join("README.md")).unwrap();
    let mut blocks = readme.split("```").skip(1).step_by(2);
    let block = blocks.find(|it| it.contains(words)).unwrap();
    block.split_once('\n').unwrap().1.to_owned()
}

#[test]
#[ignore = "long: installs the Python library"]
fn python_program_works_as_printed() {
    let mut dev = command();
    dev.args(["dev", "--no-load", "--port", "0"]);
    let mut dev = Process::spawn(dev.stdout(Stdio::piped())).unwrap();
    let mut lines = BufReader::new(dev.child.stdout.take().unwrap()).lines();
    let export = lines.next().unwrap().unwrap();
    let first_node = export.split(['=', ',']).nth(1).unwrap();

    let dir = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(repository().join("deploy"), dir.path().join("deploy")).unwrap();
    let source = block("import Holder");
    assert!(source.contains(NODE), "{source}");
    let source = source.replace(NODE, first_node);
    std::fs::write(dir.path().join("portal.py"), source).unwrap();
    let run = |commands: &str| {
        let mut bash = without_settings(Command::new("bash"));
        bash.args(["-ec", commands]).current_dir(dir.path());
        Ran::from(bash.output().unwrap()).ok()
    };

    let path = program().parent().unwrap().display().to_string();
    let (budget, by_hand) = (block("preau pool set"), block("preau lease take"));
    run(&format!("PATH='{path}':$PATH\n{export}\n{budget}{by_hand}"));

    let session = block("pip install");
    let (commands, output): (Vec<_>, Vec<_>) = session.lines().partition(|it| it.starts_with("$ "));
    let commands = Vec::from_iter(commands.iter().map(|it| &it[2..]));
    let state = dir.path().display();
    let variables = format!("export PATH='{path}':$PATH XDG_STATE_HOME='{state}'");
    let printed = run(&format!("{variables}\n{}", commands.join("\n")));
    testkit::local_gates::signal(dir.path(), rustix::process::Signal::KILL);
    assert_eq!(Vec::from_iter(printed.lines()), output);
}
