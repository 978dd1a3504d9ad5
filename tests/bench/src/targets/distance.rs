//! Puts a distance between the members of a cluster, by a proxy before each. Clients go around it.

use std::time::Duration;

use preau::test_support::Failure;
use testkit::network::{ALL, Links, Proxies};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::figures::Figures;
use crate::load::alone;

/// The end of the server that [`Distance::round_trips`] calls. Members count from 1.
const ECHO: u64 = 0;

/// How the members of a cluster and their clients are connected.
#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub struct Network {
    /// Use TLS with client certificates on all connections.
    #[arg(long)]
    pub tls: bool,
    /// Round trip between the members of each cluster, in milliseconds. Clients are beside the
    /// leader.
    #[arg(long, value_name = "MS", default_value_t = 0,
          value_parser = clap::value_parser!(u64).range(..=500))]
    pub round_trip_ms: u64,
}

/// The proxies of one cluster, if its members are apart. They stop when this is dropped.
pub struct Distance(Option<Proxies>);

impl Distance {
    pub fn new(network: Network) -> Self {
        Self((network.round_trip_ms > 0).then(|| {
            let (links, one_way) = (
                Links::new(1),
                Duration::from_millis(network.round_trip_ms) / 2,
            );
            links.delay(ALL, ALL, one_way, Duration::ZERO);
            Proxies::new(links)
        }))
    }

    /// Returns the address at which the others reach a member.
    pub fn reach(&self, member: u64, listen: &str) -> Result<String, Failure> {
        let proxy = self.0.as_ref().map(|it| it.add(member, listen));
        let address = proxy.unwrap_or_else(|| Ok(listen.to_owned()));
        address.map_err(Failure::operation)
    }

    /// Measures a byte's way there and back. The proxies' timers add to the chosen time.
    pub async fn round_trips(&self, time: Duration) -> Result<Figures, Failure> {
        let failed = |error: std::io::Error| Failure::operation(format!("echo: {error}"));
        let listener = TcpListener::bind("127.0.0.1:0").await.map_err(failed)?;
        let address = self.reach(ECHO, &listener.local_addr().map_err(failed)?.to_string())?;
        let mut caller = TcpStream::connect(address).await.map_err(failed)?;
        let (mut server, _) = listener.accept().await.map_err(failed)?;
        let mut echo = async || {
            caller.write_u8(1).await?;
            let byte = server.read_u8().await?;
            server.write_u8(byte).await?;
            caller.read_u8().await
        };
        alone(time, async || {
            echo().await.map(drop).map_err(|it| it.to_string())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_round_trip_takes_at_least_the_chosen_time() {
        let network = Network {
            tls: false,
            round_trip_ms: 20,
        };
        let distance = Distance::new(network);
        let trips = distance.round_trips(Duration::from_millis(50)).await;
        assert!(trips.unwrap().p50_us >= 20_000);
    }
}
