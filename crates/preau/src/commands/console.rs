//! `preau console`: a web page for the people on duty.

use admin::cluster;
use admin::failure::Failure;
use admin::output::Output;
use preau_console::Console;
use serde::Serialize;

use crate::local::console_admins;
use crate::signals::Signals;

/// Show the state of the country in a browser, and act on it.
///
/// The page shows what is wrong, how full each region is, who waits and for how long. You can pause and open pools and
/// regions there, and change their capacity. It acts with your certificate, and the audit trail records what you do.
///
/// The command prints an address that works on this machine only. Other accounts that get the address can look, but only you and
/// root can act.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  preau console
  preau console --port 9000")]
pub struct Args {
    /// Port on 127.0.0.1 [default: 4500, or any free port if it is taken].
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Let the members of GROUP act in the console too, with your rights.
    #[arg(long, value_name = "GROUP")]
    restrict: Option<String>,
    #[command(flatten)]
    cluster: cluster::Args,
}

#[derive(Debug, Serialize)]
struct Started {
    /// Address of the page, with the secret that opens it.
    address: String,
}

pub async fn run(args: &Args, output: Output) -> Result<(), Failure> {
    let mut signals = Signals::new()?;
    let settings = preau_console::Settings {
        port: args.port.map(|it| ("--port", it)),
        admins: console_admins(args.restrict.as_deref())?,
        ..Default::default()
    };
    let console = Console::start(args.cluster.cluster()?, settings).await?;
    let started = Started {
        address: console.address().to_owned(),
    };
    output.show(&started, |started| started.address.clone())?;
    eprintln!("Open this address in a browser on this machine.");
    eprintln!("Ctrl-C stops the console.");
    signals.next().await;
    Ok(())
}
