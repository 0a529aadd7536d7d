//! A small HTTP client that keeps its connection.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;

/// The time after which a test gives up on a response.
const READ_TIME_MAX: Duration = Duration::from_secs(40);

pub(super) struct HttpClient {
    pub(super) address: String,
    stream: Option<BufReader<TcpStream>>,
    /// Header lines that are sent with each request.
    pub(super) headers: String,
}

#[derive(Debug)]
pub(super) struct HttpAnswer {
    pub(super) status: u16,
    /// The header lines in lower case.
    pub(super) head: String,
    pub(super) body: String,
}

impl HttpAnswer {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    pub(super) fn closes(&self) -> bool {
        self.head.contains("connection: close")
    }

    /// Returns the body of a success, or null if it has none.
    #[track_caller]
    pub(super) fn ok(&self) -> Value {
        assert!(self.status < 300, "{self:?}");
        if self.status == 204 { Value::Null } else { self.json() }
    }

    /// Returns the status and the code of an error.
    #[track_caller]
    pub(super) fn error(&self) -> (u16, i64) {
        assert!(self.status >= 400 && self.json()["message"].is_string(), "{self:?}");
        (self.status, self.json()["error_code"].as_i64().unwrap())
    }
}

impl HttpClient {
    /// Creates a client for an address in a banner.
    pub(super) fn new(address: &Value) -> HttpClient {
        HttpClient { address: address.as_str().unwrap().to_owned(), stream: None, headers: String::new() }
    }

    pub(super) fn get(&mut self, path: &str) -> HttpAnswer {
        self.send("GET", path, "", "")
    }

    pub(super) fn delete(&mut self, path: &str) -> HttpAnswer {
        self.send("DELETE", path, "", "")
    }

    pub(super) fn post(&mut self, path: &str, body: &Value) -> HttpAnswer {
        self.send("POST", path, "content-type: application/json\r\n", &body.to_string())
    }

    pub(super) fn produce(&mut self, topic: &str, format: &str, body: &Value) -> HttpAnswer {
        let header = format!("content-type: application/vnd.kafka.{format}.v2+json\r\n");
        self.send("POST", &format!("/topics/{topic}"), &header, &body.to_string())
    }

    pub(super) fn send(&mut self, method: &str, path: &str, headers: &str, body: &str) -> HttpAnswer {
        self.begin(method, path, &format!("{headers}content-length: {}\r\n", body.len()));
        self.write(body);
        self.answer()
    }

    /// Sends the head of a request.
    pub(super) fn begin(&mut self, method: &str, path: &str, headers: &str) {
        let host = if headers.contains("host: ") { "" } else { "host: localhost\r\n" };
        self.write(&format!("{method} {path} HTTP/1.1\r\n{host}{}{headers}\r\n", self.headers));
    }

    pub(super) fn write(&mut self, text: &str) {
        self.stream().get_mut().write_all(text.as_bytes()).unwrap();
    }

    pub(super) fn write_chunk(&mut self, text: &str) {
        self.write(&format!("{:x}\r\n{text}\r\n", text.len()));
    }

    /// Reads a whole response.
    pub(super) fn answer(&mut self) -> HttpAnswer {
        let mut answer = self.head();
        match answer.head.lines().find_map(|line| line.strip_prefix("content-length: ")) {
            Some(length) => answer.body = self.read(length.parse().unwrap()),
            None if answer.status == 204 => {}
            None => answer.body = std::iter::repeat_with(|| self.chunk()).take_while(|it| !it.is_empty()).collect(),
        }
        self.stream.take_if(|_| answer.closes());
        answer
    }

    /// Reads the head of a response.
    pub(super) fn head(&mut self) -> HttpAnswer {
        let status = self.line().split(' ').nth(1).expect("the server answers").parse().unwrap();
        let head: String = std::iter::repeat_with(|| self.line()).take_while(|line| line.len() > 2).collect();
        HttpAnswer { status, head: head.to_lowercase(), body: String::new() }
    }

    /// Reads the next part of a streamed response. The last one is empty.
    pub(super) fn chunk(&mut self) -> String {
        let length = usize::from_str_radix(self.line().trim(), 16).unwrap();
        self.read(length + 2)[..length].to_owned()
    }

    fn line(&mut self) -> String {
        let mut line = String::new();
        self.stream().read_line(&mut line).unwrap();
        line
    }

    fn read(&mut self, length: usize) -> String {
        let mut bytes = vec![0; length];
        self.stream().read_exact(&mut bytes).unwrap();
        String::from_utf8(bytes).unwrap()
    }

    fn stream(&mut self) -> &mut BufReader<TcpStream> {
        self.stream.get_or_insert_with(|| {
            let socket = TcpStream::connect(&self.address).unwrap();
            socket.set_read_timeout(Some(READ_TIME_MAX)).and_then(|()| socket.set_nodelay(true)).unwrap();
            BufReader::new(socket)
        })
    }
}
