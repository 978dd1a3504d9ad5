//! Further machines, which run what a story gives them.

use api::net::Listener;
use axum::Router;
use testkit::http::connect;

use super::world;
use crate::names::OPERATOR;
use crate::net::MachineId;

/// A machine with a process of the story.
pub struct Server(MachineId);

impl Server {
    /// Starts a process on a machine of its own. Its log is `NAME.log`.
    pub fn start(name: &str, process: impl Future<Output = ()> + 'static) -> Self {
        let machine = next_machine();
        world::start(machine, name, process);
        Self(machine)
    }

    /// Ends the process as SIGKILL does.
    pub fn kill(self) {
        world::kill(self.0);
    }
}

fn next_machine() -> MachineId {
    (OPERATOR + 1..).find(|&it| !world::is_up(it)).unwrap()
}

/// Starts a web server, and returns its port.
pub async fn start_site(pages: Router) -> u16 {
    let port = next_machine() as u16;
    Server::start(
        "site",
        async move { testkit::portal::serve(port, pages).await },
    );
    world::pass(1).await;
    port
}

/// Starts a load balancer that gives each connection to the next of these ports, without any
/// health check. Returns its own port.
pub async fn start_relay(servers: Vec<u16>) -> u16 {
    let port = next_machine() as u16;
    Server::start("relay", async move {
        let (mut listener, _) = Listener::bind(([127, 0, 0, 1], port).into()).unwrap();
        for server in servers.into_iter().cycle() {
            let (mut caller, _) = listener.accept().await.unwrap();
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut caller, &mut connect(server).await?).await
            });
        }
    });
    world::pass(1).await;
    port
}
