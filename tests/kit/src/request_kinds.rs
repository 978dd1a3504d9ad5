//! The table in `requests.txt`, and a client that sends its requests byte for byte.

use std::time::Duration;

use api::net::Socket;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::http::connect;
use crate::portal::USER_HEADER;
use crate::site::COOKIE_NAME;

/// One kind of request.
#[derive(Debug, Clone)]
pub struct Kind {
    /// Its name in the table.
    pub name: String,
    /// Whether a browser may send it for a page that it shows, without any credentials.
    pub is_anonymous_part: bool,
    line: String,
    body: Vec<u8>,
    headers: Vec<String>,
}

/// Returns all rows of the table.
pub fn all() -> Vec<Kind> {
    let rows = include_str!("requests.txt").lines();
    rows.filter(|row| !row.starts_with('#'))
        .map(Kind::parse)
        .collect()
}

impl Kind {
    /// Reads a row.
    pub fn parse(row: &str) -> Self {
        let row = row.replace("LONG", &"a=%2F/:&".repeat(1_000));
        let row = row.replace("TOKEN", &"a".repeat(12_000));
        let cells: Vec<&str> = row.split(" | ").collect();
        let (client, line) = (cells[1], cells[2]);
        let mut headers: Vec<String> = cells[4..].iter().map(ToString::to_string).collect();
        let fetch = match client {
            "program" => None,
            "page" | "form" => Some(["document", "navigate", "same-origin"]),
            "frame" => Some(["iframe", "navigate", "cross-site"]),
            "foreign-form" => Some(["document", "navigate", "cross-site"]),
            dest => Some([dest, "cors", "same-origin"]),
        };
        let names = ["Dest", "Mode", "Site"]
            .iter()
            .zip(fetch.into_iter().flatten());
        headers.extend(names.map(|(name, value)| format!("Sec-Fetch-{name}: {value}")));
        headers.extend(match client {
            "form" => Some("Origin: http://ent.example:8443".into()),
            "foreign-form" => Some("Origin: https://other.example".into()),
            _ => None,
        });
        if !row.contains("| Host:") {
            headers.push("Host: ent.example:8443".into());
        }
        let version = if line.contains("HTTP/") {
            ""
        } else {
            " HTTP/1.1"
        };
        let reads = line.starts_with("GET") || line.starts_with("OPTIONS");
        Self {
            name: cells[0].into(),
            is_anonymous_part: reads && fetch.is_some_and(|fetch| fetch[1] == "cors"),
            line: format!("{line}{version}"),
            body: (0..=250).cycle().take(cells[3].parse().unwrap()).collect(),
            headers,
        }
    }

    /// Sends the request from a user's device. Returns the status and the head of the answer.
    pub async fn send(&self, port: u16, user: &str, token: Option<&str>) -> (u16, String) {
        let mut lines = vec![self.line.clone(), format!("{USER_HEADER}: {user}")];
        lines.push(format!("User-Agent: device of {user}"));
        lines.extend(self.headers.iter().cloned());
        if let Some(token) = token {
            match lines.iter_mut().find(|line| line.starts_with("Cookie")) {
                Some(line) => *line += &format!("; {COOKIE_NAME}={token}"),
                None => lines.push(format!("Cookie: {COOKIE_NAME}={token}")),
            }
        }
        let has = |name| self.headers.iter().any(|line| line.starts_with(name));
        let mut body = self.body.clone();
        if has("Transfer-Encoding") {
            body = [
                format!("{:x}\r\n", body.len()).as_bytes(),
                &body,
                b"\r\n0\r\n\r\n",
            ]
            .concat();
        } else if !body.is_empty() {
            lines.push(format!("Content-Length: {}", body.len()));
        }
        let exchange = async {
            let mut stream = connect(port).await?;
            stream
                .write_all((lines.join("\r\n") + "\r\n\r\n").as_bytes())
                .await?;
            if has("Expect") {
                let first = read_head(&mut stream).await?;
                if first.0 != 100 {
                    return Ok(first);
                }
            }
            // A proxy may answer and close before it has the whole body. Browsers read on too.
            let _ = stream.write_all(&body).await;
            loop {
                let answer = read_head(&mut stream).await?;
                if answer.0 != 100 {
                    return std::io::Result::Ok(answer);
                }
            }
        };
        match tokio::time::timeout(Duration::from_secs(20), exchange).await {
            Ok(Ok(answer)) => answer,
            failed => (0, format!("{failed:?}")),
        }
    }
}

async fn read_head(stream: &mut Socket) -> std::io::Result<(u16, String)> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await?);
    }
    let head = String::from_utf8_lossy(&head).into_owned();
    Ok((head[9..12].parse().unwrap(), head))
}
