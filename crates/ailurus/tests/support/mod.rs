//! Shared helpers for the tests of the binary: a broker in its own process, the commands against
//! it, and a raw client.
#![allow(dead_code, reason = "each target uses its part")]
#![allow(clippy::unwrap_used, reason = "tests")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests look at the broker from outside")]

pub(crate) mod client;
pub(crate) mod interface;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};

use serde_json::Value;

pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_ailurus");

/// Returns the path of an empty directory for one test.
pub(crate) fn fresh(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&dir);
    dir
}

/// A running broker. It is killed when dropped.
pub(crate) struct Broker {
    child: Child,
    pub(crate) banner: Value,
}

impl Broker {
    /// Starts a broker and waits until it is ready.
    pub(crate) fn start(dir: &Path, more: &[&str]) -> Broker {
        Broker::with_memory("64MiB", dir, more)
    }

    /// Like [`Broker::start`], with this much memory for requests.
    pub(crate) fn with_memory(memory: &str, dir: &Path, more: &[&str]) -> Broker {
        Broker::of(start_command(memory, dir).args(more))
    }

    /// Like [`Broker::start`], with a limit of open files.
    pub(crate) fn with_files(files: u32, dir: &Path, more: &[&str]) -> Broker {
        Broker::of(&mut Broker::through(&["sh", "-c", &format!("ulimit -n {files} && exec \"$@\""), "sh"], dir, more))
    }

    /// Returns the command that starts a broker through `launcher`, a program that executes the
    /// rest of its arguments.
    pub(crate) fn through(launcher: &[&str], dir: &Path, more: &[&str]) -> Command {
        let mut command = Command::new(launcher[0]);
        command.args(&launcher[1..]).arg(BINARY);
        let start = start_command("64MiB", dir);
        command.args(start.get_args()).args(more);
        for (name, value) in start.get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command
    }

    /// Like [`Broker::start`], with the log written to `file` according to `filter`.
    pub(crate) fn with_log(filter: &str, file: &Path, dir: &Path, more: &[&str]) -> Broker {
        let file = std::fs::File::create(file).unwrap();
        Broker::of(start_command("64MiB", dir).args(more).env("AILURUS_LOG", filter).stderr(file))
    }

    /// Like [`Broker::start`], with additional environment variables.
    pub(crate) fn with_environment(variables: &[(&str, &str)], dir: &Path, more: &[&str]) -> Broker {
        Broker::of(start_command("64MiB", dir).args(more).envs(variables.iter().copied()))
    }

    /// Starts a broker without waiting for it. It has no banner.
    pub(crate) fn begin(dir: &Path, more: &[&str]) -> Broker {
        let child = start_command("64MiB", dir).args(more).stdout(Stdio::null()).spawn().unwrap();
        Broker { child, banner: Value::Null }
    }

    /// Like [`Broker::begin`], with the log written to `file`.
    pub(crate) fn begin_with_log(file: &Path, dir: &Path, more: &[&str]) -> Broker {
        let file = std::fs::File::create(file).unwrap();
        let child = start_command("64MiB", dir).args(more).stdout(Stdio::null()).stderr(file).spawn().unwrap();
        Broker { child, banner: Value::Null }
    }

    /// Starts a broker that may have to wait for others. [`Broker::ready`] must follow.
    pub(crate) fn launch(dir: &Path, more: &[&str]) -> Broker {
        Broker::spawn(start_command("64MiB", dir).args(more))
    }

    /// Waits for the banner.
    pub(crate) fn ready(mut self) -> Broker {
        let mut line = String::new();
        BufReader::new(self.child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        self.banner = serde_json::from_str(&line).unwrap_or_else(|error| panic!("no banner but {line:?}: {error}"));
        self
    }

    fn spawn(command: &mut Command) -> Broker {
        Broker { child: command.stdout(Stdio::piped()).spawn().unwrap(), banner: Value::Null }
    }

    /// Runs the command of a broker, and waits until it is ready.
    pub(crate) fn of(command: &mut Command) -> Broker {
        Broker::spawn(command).ready()
    }

    pub(crate) fn address(&self) -> &str {
        self.banner["kafka"].as_str().unwrap()
    }

    pub(crate) fn signal(&self, name: &str) {
        let sent = Command::new("kill").args([name, &self.child.id().to_string()]).status().unwrap();
        assert!(sent.success());
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Waits until the broker has ended by itself.
    pub(crate) fn wait(mut self) -> ExitStatus {
        self.child.wait().unwrap()
    }

    /// Returns the resident memory of the process in bytes.
    pub(crate) fn resident(&self) -> u64 {
        self.status_bytes("VmRSS:")
    }

    /// Returns the peak resident memory of the process in bytes.
    pub(crate) fn resident_peak(&self) -> u64 {
        self.status_bytes("VmHWM:")
    }

    fn status_bytes(&self, field: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
    }

    /// Returns the number of open client connections.
    pub(crate) fn connections(&self) -> u64 {
        let metrics = self.get("/metrics");
        let count =
            metrics.lines().find_map(|line| line.strip_prefix("kafka_server_socket_server_metrics_connections "));
        count.unwrap().parse::<f64>().unwrap() as u64
    }

    /// Returns the exit status if the broker has ended.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    pub(crate) fn end(mut self, signal: &str) -> ExitStatus {
        self.signal(signal);
        self.child.wait().unwrap()
    }

    pub(crate) fn run(&self, words: &[&str], input: &str) -> Output {
        let mut child = Command::new(BINARY)
            .args(words)
            .args(["-b", self.address()])
            .env("AILURUS_PROFILE", "none")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child.wait_with_output().unwrap()
    }

    /// Runs a command that must succeed, with `input` as standard input, and returns its standard
    /// output.
    pub(crate) fn feed(&self, words: &[&str], input: &str) -> String {
        let output = self.run(words, input);
        assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Like [`Broker::feed`], without input.
    pub(crate) fn out(&self, words: &[&str]) -> String {
        self.feed(words, "")
    }

    /// Like [`Broker::out`], with the output parsed as JSON.
    pub(crate) fn json(&self, words: &[&str]) -> Value {
        serde_json::from_str(&self.out(&[words, &["--format", "json"]].concat())).unwrap()
    }

    /// Runs a command that must fail, and returns its exit code and standard error.
    pub(crate) fn fault(&self, words: &[&str]) -> (i32, String) {
        let output = self.run(words, "");
        assert!(!output.status.success(), "{words:?} succeeded");
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    }

    /// Returns the complete response of the admin HTTP server.
    pub(crate) fn get(&self, path: &str) -> String {
        let mut socket = TcpStream::connect(self.banner["admin"].as_str().unwrap()).unwrap();
        write!(socket, "GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").unwrap();
        let mut reply = String::new();
        socket.read_to_string(&mut reply).unwrap();
        reply
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn start_command(memory: &str, dir: &Path) -> Command {
    let mut command = Command::new(BINARY);
    command.args(["start", "--mode", "dev", "--shards", "2", "--format", "json"]);
    command.args(["--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--data-dir"]).arg(dir);
    command.args(["--set", &format!("queued.max.request.bytes={memory}")]);
    command.args(["--set", "shard.pin=false", "--set", "journal.file.bytes=4MiB"]);
    // Variables of the test environment are not meant for the broker, which would read them as
    // settings.
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("AILURUS_")) {
        command.env_remove(name);
    }
    command.env("AILURUS_LOG", "warn");
    // A test that needs the registry or the proxy turns it on with a flag.
    command.env("AILURUS_REGISTRY_LISTENER", "").env("AILURUS_PROXY_LISTENER", "");
    command
}

/// Starts a broker that must fail, and returns its exit code and standard error.
pub(crate) fn failed_start(dir: &Path, more: &[&str]) -> (i32, String) {
    let output = start_command("64MiB", dir).args(more).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// Polls until `so` returns true. Fails after half a minute.
pub(crate) fn until(what: &str, so: impl FnMut() -> bool) {
    until_within(std::time::Duration::from_secs(30), what, so);
}

/// Polls until `so` returns true. Fails after `most`.
pub(crate) fn until_within(most: std::time::Duration, what: &str, mut so: impl FnMut() -> bool) {
    for _ in 0..most.as_millis() / 50 {
        if so() {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    panic!("waited too long until {what}");
}
