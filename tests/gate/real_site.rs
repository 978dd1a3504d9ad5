//! A school's DokuWiki, which one nginx serves twice from the same server block: as before Préau,
//! and behind the gate, by the steps of the guide. curl must find no difference.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::site::{POOL, REGION};
use testkit::user::{BROWSER, User};
use testkit::{Process, free_port, until};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::task::block_in_place;

use crate::proxy_process::{deploy, on_path, with_ports};
use crate::shipped_files::check_active_sockets;
use crate::site::{Site, run};
use crate::wiki::{DOKUWIKI, prepare_wiki};

const SLOTS: usize = 10;
const PUPILS: usize = 24;
/// Addresses of a pupil at home, and of the staff room.
const HOME: &str = "127.0.0.9";
const STAFF_ROOM: &str = "127.0.0.7";

/// The school's server block, without its `listen` lines.
const SERVER: &str = r#"
    server_name ent.example;
    root DOKUWIKI;
    index doku.php;
    server_tokens off;
    client_max_body_size 20m;
    access_log DIR/LOG.log pupils;
    add_header X-Frame-Options DENY always;
    error_page 404 /about.php;

    location /admin/ {
        alias DIR/admin/;
        index index.html;
        auth_basic admin;
        auth_basic_user_file DIR/passwords;
    }
    location /staff/ {
        alias DIR/admin/;
        index index.html;
        satisfy any;
        allow 127.0.0.1;
        allow 127.0.0.7;
        deny all;
        auth_basic staff;
        auth_basic_user_file DIR/passwords;
    }
    location ~ \.php$ {
        add_header X-Content-Type-Options nosniff;
        include /etc/nginx/fastcgi.conf;
        fastcgi_pass 127.0.0.1:PHP_PORT;
    }
    location = /about.php {
        root DIR;
        include /etc/nginx/fastcgi.conf;
        fastcgi_pass 127.0.0.1:PHP_PORT;
    }
    location = /old {
        return 301 $scheme://$host:$server_port/doku.php;
    }
    location = /socket {
        proxy_pass http://127.0.0.1:SOCKET_PORT;
        proxy_http_version 1.1;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection upgrade;
    }
    location = /events {
        proxy_pass http://127.0.0.1:EVENTS_PORT;
        proxy_buffering off;
    }
"#;

const ABOUT: &str = r#"<?php
header('Content-Type: text/plain');
foreach (['REMOTE_ADDR', 'REQUEST_SCHEME', 'HTTPS', 'HTTP_HOST', 'SERVER_NAME', 'SERVER_PORT',
    'REQUEST_URI', 'HTTP_X_APP_KEY'] as $name) echo "$name=", $_SERVER[$name] ?? '', "\n";
echo 'body=', strlen(file_get_contents('php://input'));
"#;

/// Requests: the sender, curl's flags, the path, and what the answer has without Préau.
const REQUESTS: &[(&str, &str, &str, &str)] = &[
    (
        HOME,
        "",
        "/doku.php?id=start",
        "x-content-type-options: nosniff",
    ),
    (
        HOME,
        "",
        "/lib/tpl/dokuwiki/template.info.txt",
        "x-frame-options: DENY",
    ),
    (
        HOME,
        "-d do=login&u=eleve&p=secret",
        "/doku.php",
        "location: ORIGIN/doku.php",
    ),
    (
        HOME,
        "",
        "/admin/",
        "www-authenticate: Basic realm=\"admin\"",
    ),
    (HOME, "-u prof:wrong", "/admin/", " 401"),
    (HOME, "-u prof:secret", "/admin/", "the marks"),
    (
        HOME,
        "",
        "/staff/",
        "www-authenticate: Basic realm=\"staff\"",
    ),
    (
        HOME,
        "-HX-Real-IP:127.0.0.7 -HX-Forwarded-For:127.0.0.7",
        "/staff/",
        " 401",
    ),
    (HOME, "-u prof:secret", "/staff/", "the marks"),
    (STAFF_ROOM, "", "/staff/", "the marks"),
    (HOME, "", "/lib", "location: ORIGIN/lib/"),
    (HOME, "", "/old", "location: ORIGIN/doku.php"),
    (
        HOME,
        "-HX-App-Key:7",
        "/about.php?a=%2F",
        "REMOTE_ADDR=127.0.0.9",
    ),
    (
        HOME,
        "-HX-Forwarded-Ssl:on",
        "/about.php",
        "SERVER_PORT=PORT",
    ),
    (
        HOME,
        "--path-as-is",
        "//no/./such%2Fpage",
        "REQUEST_URI=//no/./such%2Fpage",
    ),
    (HOME, "--data-binary @large", "/about.php", "body=15000000"),
    (HOME, "--data-binary @too-large", "/about.php", " 413"),
];

/// Headers that describe the moment or the connection, or that hold a random token.
const VARYING: [&str; 5] = [
    "date",
    "connection",
    "set-cookie",
    "content-length",
    "transfer-encoding",
];
/// The gate's one addition to HTML, by which caches keep it apart from the same page with the script.
const VARY_OF_PAGES: &str = "\nvary: Sec-Fetch-Dest, Upgrade-Insecure-Requests";

struct School {
    _servers: [Process; 2],
    site: Site,
    dir: PathBuf,
    /// The ports for HTTP and HTTPS.
    before: [u16; 2],
    gated: [u16; 2],
    /// The port of the server that the gate calls, and one that the site has forgotten to give up.
    inner: u16,
    leftover: u16,
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts DokuWiki, and waits for idle limits"]
async fn wiki_behind_nginx_behaves_as_before_and_has_no_more_users_than_slots() {
    let Some(school) = School::start().await else {
        return;
    };
    school.check_same_answers().await;
    school.check_no_way_around();
    school.check_stream().await;
    school.check_count().await;
}

impl School {
    async fn start() -> Option<Self> {
        let wiki = Path::new(DOKUWIKI).exists().then_some(());
        needs::or_skip(wiki.ok_or("DokuWiki is not installed".to_owned()))?;
        let php = needs::or_skip(on_path("curl").and(on_path("php-cgi")))?;
        let nginx = needs::or_skip(on_path("nginx"))?;
        let mut site = Site::with_defaults(SLOTS, "", "").await;
        // On a busy machine, one process of PHP would count as an overloaded portal.
        let patient = ["region", "set", POOL, REGION, "--portal-slow-ms", "60000"];
        site.cluster.run(&patient);
        let dir = site.cluster.file("school");
        let [inner, leftover, php_port] = [(); 3].map(|()| free_port());
        let [before, gated] = [(); 2].map(|()| [free_port(), free_port()]);
        let socket_port = site.portal.port;
        site.restart_with(0, |file| {
            file.replace(&format!(":{socket_port}\""), &format!(":{inner}\""))
        })
        .await;
        site.portal.port = inner;

        let mut php = Command::new(php);
        php.args(prepare_wiki(&dir))
            .args(["-dpost_max_size=0", "-b", &format!("127.0.0.1:{php_port}")])
            .env("PHP_FCGI_MAX_REQUESTS", "0");
        let php = Process::start(&mut php, &dir.join("php.log")).unwrap();

        let write = |name: &str, text: &str| std::fs::write(dir.join(name), text).unwrap();
        let made = rcgen::generate_simple_self_signed(vec!["ent.example".into()]).unwrap();
        write(
            "tls.pem",
            &(made.cert.pem() + &made.signing_key.serialize_pem()),
        );
        std::fs::create_dir(dir.join("admin")).unwrap();
        write("admin/index.html", "the marks");
        write("passwords", "prof:{PLAIN}secret\n");
        write("about.php", ABOUT);
        write("large", &"x".repeat(15_000_000));
        write("too-large", &"x".repeat(25_000_000));
        let tls = format!(
            "listen 127.0.0.1:8090; listen 127.0.0.1:{} ssl http2;",
            gated[1]
        );
        for name in ["preau.conf", "preau-site.conf", "preau-listen.conf"] {
            let text = std::fs::read_to_string(deploy().join("nginx").join(name)).unwrap();
            let text = text
                .replace("listen 8090;", &tls)
                .replace("# listen 127", "listen 127");
            let text = with_ports(&text, &site, [gated[0], 0]);
            write(
                name,
                &text
                    .replace(":443;", &format!(":{};", gated[1]))
                    .replace(":443 ", &format!(":{} ", gated[1])),
            );
        }
        let server = SERVER
            .replace("DOKUWIKI", DOKUWIKI)
            .replace("PHP_PORT", &php_port.to_string())
            .replace("SOCKET_PORT", &socket_port.to_string())
            .replace("EVENTS_PORT", &serve_events().await.to_string())
            .replace("DIR", dir.to_str().unwrap());
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let temporary = temporary.map(|it| format!("{it}_temp_path {it};")).concat();
        let main = format!(
            "user root; daemon off; pid pid; error_log stderr; events {{}}
             http {{
                 {temporary} access_log off; ssl_certificate tls.pem; ssl_certificate_key tls.pem;
                 log_format pupils '$remote_addr $status $http_x_pupil';
                 add_header X-School Preau;
                 include preau.conf; include preau-site.conf;
                 server {{ listen 127.0.0.1:{}; listen 127.0.0.1:{} ssl http2; {} }}
                 server {{ include preau-listen.conf; listen 127.0.0.1:{leftover}; {} }}
             }}",
            before[0],
            before[1],
            server.replace("LOG", "before"),
            server.replace("LOG", "gated"),
        );
        write("nginx.conf", &main);
        let mut nginx = Command::new(nginx);
        nginx
            .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
            .arg(&dir);
        let nginx = Process::start(&mut nginx, &dir.join("nginx.log")).unwrap();
        let mut servers = [nginx.with_workers(), php];
        until("nginx and PHP listen", async || {
            servers.iter_mut().for_each(|it| it.check().unwrap());
            let listens = |port| std::net::TcpStream::connect(("127.0.0.1", port)).is_ok();
            listens(gated[0]) && listens(php_port)
        })
        .await;
        Some(Self {
            _servers: servers,
            site,
            dir,
            before,
            gated,
            inner,
            leftover,
        })
    }

    /// Returns the head and the body of an answer, without what varies by itself.
    fn curl(&self, (scheme, port): (&str, u16), from: &str, flags: &str, path: &str) -> String {
        let (origin, jar) = (
            format!("{scheme}://ent.example:{port}"),
            format!("jar-{port}"),
        );
        let mut curl = Command::new("curl");
        curl.args(["-q", "-sSik", "--noproxy", "*", "-m", "20", "-HExpect:"])
            .args(["--resolve", &format!("ent.example:{port}:127.0.0.1")])
            .args(["--interface", from, "-b", &jar, "-c", &jar])
            .args(flags.split_whitespace())
            .arg(format!("{origin}{path}"))
            .current_dir(&self.dir);
        let answer =
            block_in_place(|| run(&mut curl)).unwrap_or_else(|why| panic!("{origin}{path}: {why}"));
        let answer = answer
            .replace(&origin, "ORIGIN")
            .replace(&port.to_string(), "PORT");
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
        let mut lines =
            Vec::from_iter(head.lines().filter_map(|line| match line.split_once(": ") {
                Some((name, value)) => {
                    let name = name.to_lowercase();
                    (!VARYING.contains(&&*name)).then(|| format!("{name}: {value}"))
                }
                None => Some(line.into()),
            }));
        lines.sort();
        // The wiki's pages have the time in this address.
        let body = body.lines().filter(|it| !it.contains("taskrunner.php"));
        lines.extend(body.map(String::from));
        lines.join("\n")
    }

    async fn check_same_answers(&self) {
        for (nth, scheme) in ["http", "https"].into_iter().enumerate() {
            let ways = [self.before, self.gated].map(|ports| (scheme, ports[nth]));
            // The first answers bring the seat, and are therefore private.
            for way in ways.repeat(2) {
                self.curl(
                    way,
                    HOME,
                    "-HAccept:text/html -HSec-Fetch-Mode:navigate",
                    "/doku.php",
                );
            }
            for (from, flags, path, wanted) in REQUESTS {
                let [before, gated] = ways.map(|way| self.curl(way, from, flags, path));
                assert!(before.contains(wanted), "{scheme} {flags} {path}: {before}");
                let gated = match before.contains("content-type: text/html") {
                    true => gated.replacen(VARY_OF_PAGES, "", 1),
                    false => gated,
                };
                assert_eq!(gated, before, "{scheme} {flags} {path}");
            }
        }
        // nginx logs a refused upload only once its connection has closed.
        let entries = |name| {
            let mut entries = Vec::from_iter(self.log(name).lines().map(String::from));
            entries.sort();
            entries
        };
        until("the same logs", async || {
            entries("gated") == entries("before")
        })
        .await;
        for way in [("http", self.gated[0]), ("https", self.gated[1])] {
            let left = self.curl(way, HOME, "-XPOST", "/preau/leave");
            assert!(left.contains("left="), "{left}");
        }
    }

    fn log(&self, name: &str) -> String {
        std::fs::read_to_string(self.dir.join(format!("{name}.log"))).unwrap()
    }

    fn check_no_way_around(&self) {
        for port in [self.inner, self.leftover] {
            for (from, flags) in [("127.0.0.1", ""), (HOME, "-HX-Real-IP:127.0.0.7")] {
                let answer = self.curl(("http", port), from, flags, "/staff/");
                assert!(
                    answer.contains(" 403") && answer.contains("preau.conf"),
                    "{answer}"
                );
            }
        }
    }

    /// The stream never ends, so a buffer on its way would keep its first event.
    async fn check_stream(&self) {
        let mut user = User::new(self.gated[0]);
        user.open("/doku.php").await;
        let stream = user.begin("/events", "Accept: text/event-stream").await;
        let mut lines = BufReader::new(stream).lines();
        let event = async { while lines.next_line().await.unwrap().unwrap() != "data: first" {} };
        tokio::time::timeout(testkit::TIMEOUT, event).await.unwrap();
        drop(lines);
        user.leave().await;
    }

    /// Counts the pupils in the site's own log, first while they open pages, then with WebSockets.
    async fn check_count(&self) {
        self.site.wait_for_metric("in_use_slots", 0).await;
        let mut pupils = Vec::from_iter((0..PUPILS).map(|_| User::new(self.gated[0])));
        let mut seated = Vec::new();
        for (nth, pupil) in pupils.iter_mut().enumerate() {
            let name = format!("pupil-{nth}");
            let headers = [BROWSER, &[("x-pupil", &name)]].concat();
            let mut pages = 0;
            for _ in 0..2 {
                let page = pupil.get("/doku.php", &headers).await.unwrap();
                pages += usize::from(page.status == 200);
            }
            seated.extend((pages == 2).then(|| pupil.clone()));
        }
        let log = self.log("gated");
        let names =
            BTreeSet::from_iter(log.split_whitespace().filter(|it| it.starts_with("pupil-")));
        assert_eq!((names.len(), seated.len()), (SLOTS, SLOTS), "{names:?}");
        check_active_sockets(&self.site, &seated).await;
    }
}

/// Starts a server that sends one event, and keeps its connection open. Returns its port.
async fn serve_events() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut stream = listener.accept().await.unwrap().0;
        let answer = b"HTTP/1.0 200 OK\r\nContent-Type: text/event-stream\r\n\r\ndata: first\n\n";
        stream.write_all(answer).await.unwrap();
        std::future::pending::<()>().await;
    });
    port
}
