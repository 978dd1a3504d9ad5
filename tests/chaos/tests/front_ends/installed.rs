//! The libraries, built and installed outside the checkout as the book says.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use testkit::Ran;
use testkit::paths::repository;

pub const CHAOS: &str = env!("CARGO_BIN_EXE_preau-chaos");
pub const PYTHON: &str = "target/python/bin/python";
/// Starts quicker than the default, which matters beside other tests.
pub const JAVA: &str = "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp 'target/java/lib/*'";

/// Returns the block of a guide that has these words.
pub fn printed(guide: &str, words: &str) -> String {
    let path = repository().join(format!("docs/src/how-to/{guide}.md"));
    block(&std::fs::read_to_string(path).unwrap(), words)
}

/// Returns the block of a text that has these words.
pub fn block(guide: &str, words: &str) -> String {
    let mut blocks = guide.split("```").skip(1).step_by(2);
    let block = blocks.find(|it| it.contains(words)).unwrap();
    block.split_once('\n').unwrap().1.to_owned()
}

/// A copy of the source tree's parts, in which the guides' commands run.
pub struct Tree(pub TempDir);

impl Tree {
    pub fn new() -> Self {
        let tree = Self(tempfile::tempdir().unwrap());
        let copy = "cp -R --parents proto deploy/{libraries,front-ends} tests/libraries";
        let (from, to) = (repository(), tree.0.path().display());
        let from = from.display();
        tree.run(&format!("cd '{from}'; {copy} '{to}'")).ok();
        tree
    }

    pub fn with_python() -> Self {
        let tree = Self::new();
        tree.run(&printed("connect", "./deploy/libraries/python"))
            .ok();
        tree
    }

    /// Adds the Java library, and returns whether this machine can build it.
    pub fn add_java(&self) -> bool {
        let jar = "/usr/share/java/tomcat10-servlet-api.jar";
        let has_packages = needs::or_skip(needs::run(Command::new("ls").arg(jar))).is_some();
        if has_packages {
            self.run(&printed("connect", "jar --create")).ok();
        }
        has_packages
    }

    /// Each tree has its own gates, like a machine.
    pub fn bash(&self, commands: &str) -> Command {
        let (programs, dir) = (Path::new(CHAOS).parent().unwrap().display(), self.0.path());
        let mut bash = Command::new("bash");
        bash.args(["-ec", &format!("PATH='{programs}':$PATH\n{commands}")]);
        bash.env("XDG_STATE_HOME", dir).current_dir(dir);
        bash
    }

    pub fn run(&self, commands: &str) -> Ran {
        self.bash(commands).output().unwrap().into()
    }
}
