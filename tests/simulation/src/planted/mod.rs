//! Plants each deliberate bug alone, and checks that its seed or test finds it.
//!
//! A failure counts only if it has the expected text, and if the same seed or test passes without
//! the bug.

mod table;

use std::collections::BTreeMap;
use std::process::{Command, ExitCode};
use std::time::Instant;

use table::{FINDERS, Finder};

/// Tests the named bugs, or all if `only` is empty. Tries at most `most` seeds for each.
pub fn run(only: &[String], most: usize) -> ExitCode {
    if !mutation::planted() {
        eprintln!("this build has no planted bugs; run .ci/planted_bugs");
        return ExitCode::from(2);
    }
    let is_listed = |name: &&String| mutation::ALL.iter().any(|bug| bug.name == *name);
    if let Some(unknown) = only.iter().find(|name| !is_listed(name)) {
        eprintln!("no bug is named {unknown:?}; tests/planted/switch/src/lib.rs lists them");
        return ExitCode::from(2);
    }
    let is_chosen = |name: &str| only.is_empty() || only.iter().any(|only| only == name);
    let chosen = FINDERS.iter().filter(|(name, _)| is_chosen(name));
    let mut controls = Controls::default();
    let (mut found, mut missed) = (0, 0);
    for &(bug, finder) in chosen {
        let began = Instant::now();
        let result = find(bug, finder, most, &mut controls);
        let seconds = began.elapsed().as_secs_f64();
        match result {
            Ok(how) => {
                found += 1;
                println!("{bug:<22} {seconds:>6.1} s  {how}");
            }
            Err(why) => {
                missed += 1;
                println!("{bug:<22} {seconds:>6.1} s  MISSED: {why}");
            }
        }
    }
    println!("{found} found, {missed} missed");
    match missed {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// Returns what has found a bug, or why nothing has.
fn find(bug: &str, finder: Finder, most: usize, controls: &mut Controls) -> Result<String, String> {
    match finder {
        Finder::Seed {
            options,
            first,
            step,
            text,
        } => {
            for seed in (first..).step_by(step).take(most) {
                let ran = Ran::of(&mut seed_command(options, seed)?, bug)?;
                let Some(finding) = ran.finding(text) else {
                    continue;
                };
                controls.check(seed_command(options, seed)?, "\ntrace ")?;
                let note = match seed == first {
                    true => String::new(),
                    false => format!(" (the table says {first})"),
                };
                return Ok(format!("seed {seed}{note}: {finding:.120}"));
            }
            Err(format!("none of {most} seeds from {first} finds {text:?}"))
        }
        Finder::Test {
            program,
            name,
            text,
        } => {
            controls.check(test_command(program, name), &format!("test {name} ... ok"))?;
            let ran = Ran::of(&mut test_command(program, name), bug)?;
            match ran.has_failed(name, text) {
                true => Ok(format!("test {name}")),
                false => Err(format!("{name} doesn't fail with {text:?}:\n{}", ran.text)),
            }
        }
    }
}

fn seed_command(options: &[&str], seed: u64) -> Result<Command, String> {
    let me = std::env::current_exe().map_err(|error| format!("can't start seeds: {error}"))?;
    let mut command = Command::new(me);
    command.args(options).args(["--seed", &seed.to_string()]);
    Ok(command)
}

fn test_command(program: &str, name: &str) -> Command {
    let mut command = Command::new("cargo");
    command
        .args(["test", "--locked"])
        .args(program.split(' '))
        .args(["--", "--color=never", "--include-ignored", "--exact", name])
        .env("PREAU_MUTATIONS", "1")
        // The test's own output would break the line with its result.
        .env_remove("RUST_TEST_NOCAPTURE")
        // proptest would shrink the failure, and save it in the source tree.
        .env("PROPTEST_MAX_SHRINK_ITERS", "0")
        .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1");
    command
}

/// The result of a process.
struct Ran {
    has_passed: bool,
    /// Standard output, then standard error.
    text: String,
}

impl Ran {
    /// Runs a command with one active bug, or with none if `bug` is empty.
    fn of(command: &mut Command, bug: &str) -> Result<Self, String> {
        let output = command.env("PREAU_MUTATION", bug).output();
        let output = output.map_err(|error| format!("can't start {command:?}: {error}"))?;
        Ok(Self {
            has_passed: output.status.success(),
            text: String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        })
    }

    /// Returns the first finding of a seed that contains `text`.
    fn finding(&self, text: &str) -> Option<&str> {
        let mut findings = self.text.lines().filter(|line| line.starts_with("found "));
        findings.find(|finding| !self.has_passed && finding.contains(text))
    }

    /// Whether the named test has failed, and its output contains `text`.
    fn has_failed(&self, name: &str, text: &str) -> bool {
        let failure = self.text.split_once(&format!("---- {name} stdout ----"));
        !self.has_passed && failure.is_some_and(|(_, output)| output.contains(text))
    }
}

/// Results of the runs without a bug, by command. Many bugs share a seed or a test.
#[derive(Default)]
struct Controls(BTreeMap<String, Result<(), String>>);

impl Controls {
    /// Checks that a command passes without a bug, and prints `proof` that it has done its work.
    fn check(&mut self, mut command: Command, proof: &str) -> Result<(), String> {
        let args = format!("{:?}", command.get_args().collect::<Vec<_>>());
        let result = self.0.entry(args).or_insert_with_key(|args| {
            let ran = Ran::of(&mut command, "")?;
            match ran.has_passed && ran.text.contains(proof) {
                true => Ok(()),
                false => Err(format!(
                    "without the bug, {args} must pass and print {proof:?}:\n{}",
                    ran.text
                )),
            }
        });
        result.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(text: &str) -> Ran {
        Ran {
            has_passed: false,
            text: text.into(),
        }
    }

    #[test]
    fn the_table_names_every_bug() {
        let mut named: Vec<&str> = FINDERS.iter().map(|(name, _)| *name).collect();
        let mut all: Vec<&str> = mutation::ALL.iter().map(|bug| bug.name).collect();
        named.sort_unstable();
        named.dedup();
        all.sort_unstable();
        assert_eq!(named, all);
    }

    #[test]
    fn every_bug_is_a_patch_and_no_crate_of_the_product_has_one() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let patches = root.join("tests/planted");
        let files = patches.read_dir().unwrap().flatten();
        assert_eq!(
            files.filter(|it| it.path().is_file()).count(),
            mutation::ALL.len()
        );
        for bug in mutation::ALL {
            let patch = std::fs::read_to_string(patches.join(format!("{}.patch", bug.name)));
            let switch = format!("mutation::on({:?})", bug.name);
            assert!(patch.expect(bug.name).contains(&switch), "{switch}");
        }
        for folder in root.join("crates").read_dir().unwrap() {
            let path = folder.unwrap().path().join("Cargo.toml");
            let manifest = std::fs::read_to_string(&path).unwrap();
            assert!(!manifest.contains("\nmutation"), "{}", path.display());
        }
    }

    #[test]
    fn a_seed_finds_a_bug_only_with_the_expected_finding() {
        let ran = failed("count 3 crash\nfound panic: oops\nfound Budget at 2 s\ntrace 1f");
        assert_eq!(ran.finding("found Budget"), Some("found Budget at 2 s"));
        assert_eq!(ran.finding("found Order"), None);
        assert_eq!(ran.finding("crash"), None);
    }

    #[test]
    fn a_test_finds_a_bug_only_with_its_own_expected_failure() {
        let ran = failed("test a::b ... FAILED\n\n---- a::b stdout ----\nover budget: 10 of 9");
        assert!(ran.has_failed("a::b", "over budget"));
        assert!(!ran.has_failed("a::b", "still works"));
        assert!(!ran.has_failed("a::c", "over budget"));
        let ran = failed("error[E0425]: cannot find value\n 7 | assert!(ok, \"over budget\")");
        assert!(!ran.has_failed("a::b", "over budget"));
    }

    #[test]
    fn a_control_must_pass_and_show_that_it_ran() {
        let check = |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            Controls::default().check(command, "test a ... ok")
        };
        assert_eq!(check("echo test a ... ok"), Ok(()));
        assert!(check("echo running 0 tests").is_err());
        assert!(check("echo test a ... ok; exit 1").is_err());
    }
}
