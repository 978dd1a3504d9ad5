//! Compares a download and a WebSocket's messages through a gate with the same through nginx.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use preau::test_support::Failure;
use quota::limits::DEFAULT_TTL_MS;
use testkit::free_address;

use super::crowd::seat;
use super::gates::Gates;
use super::speed::rates_table;
use super::{COOKIE, servers, start_cluster};
use crate::environment::{Args, Environment};
use crate::figures::Spread;
use crate::machine::busy_percent;
use crate::report::{Goal, Report};

const MEGABYTE: usize = 1_000_000;
const MEGABYTES: usize = 1_000;
const SOCKETS: usize = 16;
/// A masked text frame of 100 bytes. Neither proxy reads frames, so the portal sends it back as is.
const FRAME_BYTES: usize = 106;
/// The key and its proof are the example of RFC 6455.
const SWITCH: &str = "Connection: upgrade\r\nUpgrade: websocket\r\n";
const KEY: &str = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
const ACCEPT: &str = "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n";
const CASES: [&str; 4] = [
    "nginx: megabytes of a download",
    "gate: megabytes of a download",
    "nginx: messages of WebSockets",
    "gate: messages of WebSockets",
];

/// Runs the benchmark.
pub async fn run(args: &Args) -> Result<(), Failure> {
    let environment = Environment::new(&args.paths, vec![servers::version()?])?;
    let mut report = Report::new("gate-streams", "Streams beside nginx", &environment.machine);
    let (dir, failed) = (environment.dir()?, |e: io::Error| {
        Failure::operation(e.to_string())
    });
    let cluster = start_cluster(&environment, dir.path(), 1_000, DEFAULT_TTL_MS / 1_000).await?;
    let [portal, nginx] = [(); 2].map(|()| free_address());
    let listener = TcpListener::bind(&portal).map_err(failed)?;
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(|| serve(stream));
        }
    });
    let (nodes, upstream) = (cluster.addresses(), format!("upstream = 'http://{portal}'"));
    let mut gates = Gates::start((&environment.preau, dir.path()), &nodes, 1, &upstream).await?;
    // Without temporary files and with large buffers, nginx is at its fastest.
    let http = format!(
        "server {{ listen {nginx} reuseport; location / {{ proxy_pass http://{portal};\n\
         proxy_http_version 1.1; proxy_max_temp_file_size 0; proxy_buffers 8 64k;\n\
         proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade; }} }}"
    );
    gates
        .add_nginx(dir.path(), &nginx, ("worker_processes auto;", &http))
        .await?;
    let user = seat(&gates.addresses, 1).await?.remove(0);
    let cookie = format!("Cookie: {COOKIE}={}\r\n", user.token);

    let mut rates = vec![Vec::new(); CASES.len()];
    for _ in 0..args.runs {
        report.busy_before_percent.push(busy_percent().await);
        for (nth, proxy) in [&nginx, &gates.addresses[0]].into_iter().enumerate() {
            rates[nth].push(download(proxy, &cookie).map_err(failed)?);
            rates[2 + nth].push(chat(proxy, &cookie, args.time()).map_err(failed)?);
        }
    }
    report.keep(&Vec::from_iter(CASES.iter().zip(&rates)))?;
    report.tables = vec![rates_table("Per second", &CASES, &rates)];
    for over in [1, 3] {
        let runs = rates[over].iter().zip(&rates[over - 1]);
        let ratio = Spread::of(runs.map(|(over, under)| over / under));
        let what = format!("{}, to nginx", CASES[over]);
        report.goals.extend(Goal::at_least(0.8, what, ratio));
    }
    report.notes = vec![format!(
        "One download has {MEGABYTES} MB. Each of {SOCKETS} WebSockets sends 100 bytes and waits \
         for their echo."
    )];
    report.finish(&environment.out)
}

/// Reads the head of a request or an answer, and returns its first line.
fn read_head(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head)? > 0 {}
    Ok(head.lines().next().unwrap_or_default().to_owned())
}

/// Answers one request as the portal.
fn serve(mut stream: TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream.try_clone()?);
    let line = read_head(&mut reader)?;
    if line.contains("/socket") {
        stream.write_all(format!("HTTP/1.1 101 OK\r\n{SWITCH}{ACCEPT}\r\n").as_bytes())?;
        let mut frame = [0; FRAME_BYTES];
        loop {
            reader.read_exact(&mut frame)?;
            stream.write_all(&frame)?;
        }
    }
    let (parts, part) = (
        if line.contains("/file") { MEGABYTES } else { 0 },
        vec![7; MEGABYTE],
    );
    let length = parts * MEGABYTE;
    let head = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n");
    stream.write_all(head.as_bytes())?;
    (0..parts).try_for_each(|_| stream.write_all(&part))
}

fn open(proxy: &str, path: &str, headers: &str, status: &str) -> io::Result<BufReader<TcpStream>> {
    let mut stream = TcpStream::connect(proxy)?;
    stream.set_nodelay(true)?;
    stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: a\r\n{headers}\r\n").as_bytes())?;
    let mut stream = BufReader::new(stream);
    match read_head(&mut stream)? {
        line if line.contains(status) => Ok(stream),
        line => Err(io::Error::other(format!("{proxy}{path} answers {line:?}"))),
    }
}

/// Returns megabytes per second.
fn download(proxy: &str, cookie: &str) -> io::Result<f64> {
    let (mut part, began) = (vec![0; MEGABYTE], Instant::now());
    let mut stream = open(proxy, "/file", cookie, " 200")?;
    (0..MEGABYTES).try_for_each(|_| stream.read_exact(&mut part))?;
    Ok(MEGABYTES as f64 / began.elapsed().as_secs_f64())
}

/// Returns messages per second.
fn chat(proxy: &str, cookie: &str, time: Duration) -> io::Result<f64> {
    let one = || {
        let mut stream = open(proxy, "/socket", &format!("{cookie}{SWITCH}{KEY}"), " 101")?;
        let (mut frame, began, mut messages) = ([0; FRAME_BYTES], Instant::now(), 0);
        frame[..2].copy_from_slice(&[0x81, 0x80 | 100]);
        while began.elapsed() < time {
            stream.get_mut().write_all(&frame)?;
            stream.read_exact(&mut frame)?;
            messages += 1;
        }
        Ok(f64::from(messages) / began.elapsed().as_secs_f64())
    };
    thread::scope(|scope| {
        let sockets = [(); SOCKETS].map(|()| scope.spawn(one));
        let panicked = |_| Err(io::Error::other("a WebSocket's thread has failed"));
        sockets
            .into_iter()
            .map(|it| it.join().unwrap_or_else(panicked))
            .sum()
    })
}
