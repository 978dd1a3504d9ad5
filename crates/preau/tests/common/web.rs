//! A portal and its users, over plain HTTP on loopback.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

/// The only page of [`portal`].
pub const PAGE: &str = "Bonjour du portail";

/// Returns an address on loopback that is free now.
pub fn free_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap().to_string()
}

/// Starts a portal, and returns its URL.
pub fn portal() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut head = BufReader::new(&stream).lines().map_while(Result::ok);
            head.find(String::is_empty);
            let length = PAGE.len();
            let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {length}");
            let _ = write!(stream, "{head}\r\n\r\n{PAGE}");
        }
    });
    url
}

/// A browser with one cookie.
#[derive(Debug, Default)]
pub struct Browser {
    cookie: String,
}

impl Browser {
    /// Opens a page, follows redirects, and returns the last answer with its headers. It is empty
    /// if no server answers.
    pub fn open(&mut self, address: &str, path: &str) -> String {
        let mut answer = String::new();
        let request = format!(
            "GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\naccept: text/html\r\n\
             sec-fetch-mode: navigate\r\ncookie: {}\r\n\r\n",
            self.cookie
        );
        let _ = TcpStream::connect(address).and_then(|mut stream| {
            stream.write_all(request.as_bytes())?;
            stream.read_to_string(&mut answer)
        });
        let header = |name| answer.lines().find_map(|line| line.strip_prefix(name));
        if let Some(cookie) = header("set-cookie: ") {
            cookie
                .split(';')
                .next()
                .unwrap()
                .clone_into(&mut self.cookie);
        }
        match header("location: ") {
            Some(path) => self.open(address, path),
            None => answer,
        }
    }

    /// Returns the token in the cookie.
    pub fn token(&self) -> &str {
        self.cookie.split_once('=').unwrap_or_default().1
    }
}
