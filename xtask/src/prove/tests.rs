//! Runs steps in small repositories, and checks the project's own steps and results.

use std::path::PathBuf;

use super::*;

const STEPS: &str = r#"
[sets]
always = ["Cargo.lock"]
log = ["log"]

[[step]]
name = "long"
about = "three parts"
covers = ["@log"]
commands = ["NAME={from}-{to} sh part"]
slices = { count = 3, size = 10 }
minutes_max = 10

[[step]]
name = "short"
about = "one part"
covers = ["chart"]
commands = ["NAME=short sh part"]
minutes_max = 10
"#;

/// Notes that the part has run, and then does what the file with the part's name says.
const PART: &str = r#"printf '%s ' "$NAME" >> ran; echo "done $NAME"; if [ -f "$NAME" ]; then . "./$NAME"; fi"#;
const LONG: &str = "0-10 10-20 20-30";

struct Repository(PathBuf);

impl Repository {
    fn new(name: &str) -> Repository {
        let repository = Repository(std::env::temp_dir().join(format!("ailurus-prove-{}-{name}", std::process::id())));
        repository.write(page::FILE, &["before\n", page::TABLE_BEGIN, page::TABLE_END, "after\n"].concat());
        repository.write(record::FILE, record::HEAD);
        repository.write(steps::FILE, STEPS);
        repository.write("Cargo.lock", "version = \"1.0.0-dev\"\nchecksum = \"a\"\n");
        repository.write("chart/Chart.yaml", "version: 1.0.0-dev\nappVersion: 1.0.0-dev\n");
        repository.write("log/lib.rs", "fn a() {}\n");
        repository.git("init -q");
        repository.commit("part", PART);
        repository
    }

    fn git(&self, words: &str) {
        process::run(Command::new("git").args(words.split(' ')).current_dir(&self.0)).unwrap();
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.0.join(file)).unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::create_dir_all(self.0.join(file).parent().unwrap()).unwrap();
        std::fs::write(self.0.join(file), text).unwrap();
    }

    fn commit(&self, file: &str, text: &str) {
        self.write(file, text);
        self.git("add .");
        self.git("-c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -q -m a");
    }

    /// Checks which parts a command line runs, and that its error contains `error`, if it has one.
    #[track_caller]
    fn check(&self, arguments: &str, parts: &str, error: Option<&str>) {
        self.write("ran", "");
        let outcome = prove(&self.0, &arguments.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
        match (outcome, error) {
            (Err(found), Some(expected)) => assert!(found.contains(expected), "{found}"),
            (outcome, error) => assert_eq!(outcome.err().as_deref(), error),
        }
        assert_eq!(self.read("ran").trim(), parts);
    }
}

impl Drop for Repository {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[test]
fn a_run_continues_with_the_parts_that_have_not_passed() {
    let repository = Repository::new("continues");
    repository.check("--status", "", Some("code: long, short"));
    repository.check("--minutes 0", "", Some("code: long, short"));
    repository.write("10-20", "exit 3");
    repository.check("", "0-10 10-20 20-30 short", Some("code: long"));
    assert!(repository.read(page::FILE).contains("| long | three parts | FAILED | "));
    assert!(repository.read(record::FILE).contains("\texit code 3: done 10-20\n"));

    repository.write("10-20", "");
    repository.check("", "10-20", None);
    repository.check("--status", "", None);
    let page = repository.read(page::FILE);
    assert!(page.starts_with("before\n") && page.ends_with("after\n") && page.matches("| passed |").count() == 2);

    repository.write("short", "exit 1");
    repository.check("--again short", "short", Some("code: short"));
}

#[test]
fn two_runs_can_share_a_step() {
    let repository = Repository::new("shared");
    repository.check("--from-part 0 long", "", Some("usage"));
    repository.check("--from-part 4 long", "", Some("code: long"));
    repository.check("--from-part 2 long", "10-20 20-30", Some("code: long"));
    repository.check("long", "0-10", None);
}

#[test]
fn a_part_that_another_run_works_on_is_skipped() {
    let repository = Repository::new("claimed");
    let steps = steps::read(&repository.0).unwrap();
    let _claim = claim(&repository.0, &steps[0], 1).unwrap().unwrap();
    repository.check("long", "0-10 20-30", Some("code: long"));
}

#[test]
fn the_logs_of_a_failed_part_outlast_the_next_part() {
    let repository = Repository::new("logs");
    repository.write("target/compat/logs/old.log", "");
    let old = File::options().write(true).open(repository.0.join("target/compat/logs/old.log"));
    old.unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    repository.write("0-10", "echo first > target/compat/logs/suite.log; exit 1");
    repository.write("10-20", "echo second > target/compat/logs/suite.log");
    repository.check("long", LONG, Some("code: long"));
    assert_eq!(repository.read("target/prove/long-1/suite.log"), "first\n");
    assert!(["long-1/old.log", "long-2"].iter().all(|it| !repository.0.join("target/prove").join(it).exists()));
}

#[test]
fn a_result_holds_until_covered_code_or_its_command_changes() {
    let repository = Repository::new("covers");
    repository.check("", "0-10 10-20 20-30 short", None);
    for (file, text, parts) in [
        ("other/lib.rs", "fn b() {}\n", ""),
        ("log/README.md", "text", ""),
        ("log/lib.rs", "  /// Comment.\nfn a() {}\n", ""),
        ("Cargo.lock", "version = \"1.0.0\"\nchecksum = \"a\"\n", ""),
        ("chart/Chart.yaml", "version: 1.0.0\nappVersion: 1.0.0\n", ""),
        ("log/lib.rs", "fn b() {}\n", LONG),
        ("log/new.rs", "", LONG),
        ("chart/values.yaml", "version: 1\n", "short"),
        ("Cargo.lock", "version = \"1.0.0\"\nchecksum = \"b\"\n", "0-10 10-20 20-30 short"),
        (steps::FILE, &STEPS.replace("count = 3", "count = 4"), "30-40"),
    ] {
        repository.commit(file, text);
        repository.check("--status", "", (!parts.is_empty()).then_some("not passed"));
        repository.check("", parts, None);
    }
}

#[test]
fn parts_that_ran_on_different_code_do_not_add_up() {
    let repository = Repository::new("mixed");
    repository.check("long", LONG, None);
    repository.commit("log/lib.rs", "fn b() {}\n");
    repository.write("10-20", "echo 'fn c() {}' > log/lib.rs");
    repository.check("long", "0-10 10-20", Some("has changed during the run"));
    assert!(repository.read(page::FILE).contains("| 1 of 3 parts passed |"));
    repository.check("long", "", Some("commit these changes first:\n M log/lib.rs"));
    repository.check("short", "short", None);
}

#[test]
fn mistakes_are_named_and_run_nothing() {
    let repository = Repository::new("mistakes");
    repository.check("short lang", "", Some("no step lang; there are: long, short"));
    repository.check("--minutes many", "", Some("usage"));
    for (right, wrong, error) in [
        ("@log", "@lag", "the step long: `lag` is missing"),
        ("[\"log\"]", "[\"gone\"]", "the files that long covers"),
        ("slices", "slice", "the key `slice` is unknown"),
        ("count = 3", "count = 0", "`count` is missing or invalid"),
        ("[\"NAME=short sh part\"]", "[]", "`commands` is missing or invalid"),
        ("\"short\"", "\"long\"", "two steps have the name long"),
    ] {
        repository.write(steps::FILE, &STEPS.replace(right, wrong));
        repository.check("", "", Some(error));
    }
    repository.write(steps::FILE, STEPS);
    repository.write(record::FILE, &[record::HEAD, "<<<<<<< HEAD\n"].concat());
    repository.check("", "", Some("tsv:2: invalid result"));
}

#[test]
fn a_part_that_hangs_is_ended() {
    let Repository(root) = &Repository::new("hangs");
    let (code, output) = execute(root, "sleep 600", Duration::from_millis(100), &root.join("out")).unwrap();
    assert_eq!(output::judge(code, &output), Err("the time limit was reached".to_owned()));
}

#[test]
fn summaries_have_the_results_of_each_kind_of_test() {
    for (output, summary) in [
        ("test result: ok. 3 passed; 0 failed\nx\ntest result: ok. 4 passed;\n\n", Ok("7 tests passed")),
        ("test result: ok. 0 passed; 0 failed; 9 filtered out\n", Err("no test has run")),
        ("test result: ok. 3 passed;\n8 rare paths, all reached\n", Ok("8 rare paths, all reached")),
        ("raft result: 5 steps\ntest a ... raft result: 3 bugs\n", Ok("5 steps; 3 bugs")),
        ("stat::number_of_executed_units: 5\nstat::number_of_executed_units: 6\n", Ok("11 executions, no finding")),
        ("$ mvn -q -B\n\x1b[0m\x1b[0ma ok, 6 s\n1 passed, 0 failed\n", Ok("a ok, 6 s")),
        (
            "a ok, 6 s\n  9 kills\nb ok, 7 s: 70 tests\n2 passed, 0 failed\n",
            Ok("a ok, 6 s; 9 kills; b ok, 7 s: 70 tests"),
        ),
    ] {
        assert_eq!(output::judge(Some(0), output), summary.map(str::to_owned).map_err(str::to_owned));
    }
}

#[test]
fn the_reason_of_a_failure_has_its_cause() {
    let suites = "a failed, 9 s: python ended with 1\n  | 1\n  | 2\n  | 3\n  | Traceback:\n  |   File x\n  | \n\
                  \x20 | Failed: see /tmp/a.log\n  all of it: /tmp/a.log\nb ok, 7 s\nc failed, 0 s: no npm\n\n\
                  1 passed, 2 failed\n";
    let long = "é".repeat(2000);
    for (output, cause) in [
        (suites, "a failed, 9 s: python ended with 1; 2; 3; Traceback:; Failed: see a.log; c failed, 0 s: no npm"),
        ("test a ... FAILED\ntest b ... ok\ntest c ... FAILED\nerror\n", "test a ... FAILED; test c ... FAILED"),
        ("seed 6\nseed 7: 1/2 of `/tmp/a` is lost\n\n", "seed 7: 1/2 of `a` is lost"),
        (&long, &"é".repeat(1500)),
    ] {
        assert_eq!(output::judge(Some(1), output), Err(format!("exit code 1: {cause}")));
    }
}

fn project() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

#[test]
fn the_page_and_the_record_match_the_steps() {
    let root = project();
    let (steps, record) = (steps::read(&root).unwrap(), Record::read(&root).unwrap());
    for (file, text) in [(page::FILE, page::text(&root, &steps, &record).unwrap()), (record::FILE, record.text(&steps))]
    {
        if std::env::var_os("AILURUS_WRITE_PAGES").is_some() {
            replace(&root.join(file), &text).unwrap();
        }
        let found = std::fs::read_to_string(root.join(file)).unwrap();
        assert_eq!(found, text, "`AILURUS_WRITE_PAGES=1 cargo test -p xtask --lib prove` writes {file}");
    }
}

#[test]
fn the_covered_paths_exist() {
    for step in steps::read(&project()).unwrap() {
        for path in step.covers.iter().filter(|path| !path.contains(['*', ':'])) {
            assert!(project().join(path).exists(), "{} covers {path}", step.name);
        }
    }
}
