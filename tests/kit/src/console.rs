//! A running `preau console`, and requests as its page sends them.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::Process;
use crate::http::{Answer, Client};

/// A console's server. Dropping it ends the process.
#[derive(Debug)]
pub struct Console {
    _process: Option<Process>,
    /// 127.0.0.1 with the port.
    pub host: String,
    /// The secret in its link.
    pub secret: String,
}

impl Console {
    /// Starts the console of this `preau`, before these nodes.
    pub fn start(mut preau: Command, nodes: &[String]) -> Self {
        preau
            .args(["console", "--port", "0", "--nodes", &nodes.join(",")])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut process = Process::spawn(&mut preau).unwrap();
        let mut line = String::new();
        let mut out = BufReader::new(process.child.stdout.take().unwrap());
        out.read_line(&mut line).unwrap();
        Self {
            _process: Some(process),
            ..Self::at(line.trim())
        }
    }

    /// Returns the console that runs at the address which it has printed.
    pub fn at(address: &str) -> Self {
        let (host, secret) = address
            .trim_start_matches("http://")
            .split_once("/#")
            .unwrap();
        Self {
            host: host.into(),
            secret: secret.into(),
            _process: None,
        }
    }

    /// Sends a request with exactly these headers.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Answer {
        let (client, url) = (Client::default(), format!("http://{}{path}", self.host));
        let answer = client.send(method, &url, headers, body.to_owned().into());
        answer.await.unwrap()
    }

    /// Sends JSON as the page does.
    pub async fn post(&self, path: &str, body: &Value) -> Answer {
        let secret = format!("Bearer {}", self.secret);
        let headers = [
            ("host", self.host.as_str()),
            ("authorization", &secret),
            ("origin", &format!("http://{}", self.host)),
            ("content-type", "application/json"),
        ];
        self.send("POST", path, &headers, &body.to_string()).await
    }
}
