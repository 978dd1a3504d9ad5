//! Tells the log and the cluster's leader of the gate's problems. The leader's answers bring
//! operators' questions, and revoked certificates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime};

use api::health::MAX_PROBLEMS;
use api::v1::{GateProblem, ReportHealthRequest, ReportHealthResponse};
use client::{FrontEnd, LeaseFile, Nodes};
use front_end::queue::Unused;
use tokio::sync::watch;
use tokio::time::sleep;
use tonic::Code;

use crate::config::Config;
use crate::problems::Level::{self, Urgent, Warning};
use crate::problems::{codes, problem};
use crate::readiness::NO_PORTAL;
use crate::secrets::Secrets;
use crate::settings::Settings;
use crate::{cuts, operators, region};

/// Interval between two reports, and the timeout of each.
const REPORT_EVERY: Duration = Duration::from_secs(2);
/// Timeout of a report over a slow link. The leader keeps the last one for 10 s.
const SLOW_REPORT: Duration = Duration::from_secs(7);
/// Pause after a node has refused a report.
const REFUSED_PAUSE: Duration = Duration::from_secs(10);
/// Time for which a condition must hold. Most of them do for a moment when a gate starts.
const LASTS: Duration = Duration::from_secs(5);
/// Time before its expiry from which a certificate is a problem. Its alert has the same.
const EXPIRY_WARNING: Duration = Duration::from_secs(14 * 86_400);

/// Most characters of an error that a problem quotes.
const MAX_QUOTED_CHARS: usize = 300;

/// The parts of a gate whose health it reports.
pub struct Health {
    /// The settings at the start, and those in effect.
    pub config: Config,
    pub settings: Arc<Settings>,
    pub secrets: Arc<Secrets>,
    pub lease_file: Option<LeaseFile>,
    pub node_tls: Option<api::tls::Client>,
    pub last_cut: watch::Sender<Option<String>>,
}

impl Health {
    /// Reports without end. A gate without nodes only logs.
    pub async fn report(self, nodes: Option<Nodes>) {
        let cuts = cuts::watch(&self.secrets.room, &self.last_cut);
        tokio::join!(cuts, self.send_reports(nodes));
    }

    async fn send_reports(&self, mut nodes: Option<Nodes>) {
        let (mut since, mut logged) = (BTreeMap::new(), BTreeSet::new());
        let mut report = ReportHealthRequest::default();
        (report.pool, report.region) = (self.config.pool.clone(), self.config.region.clone());
        (report.run, report.release) = (fastrand::u64(..), env!("CARGO_PKG_VERSION").into());
        report.site = self
            .settings
            .current()
            .config
            .site
            .clone()
            .unwrap_or_default();
        let room = &self.secrets.room;
        loop {
            let name = self.front_end().map(FrontEnd::name);
            report.holder = name
                .or(self.config.name.as_deref())
                .unwrap_or("gate")
                .into();
            let unused = self.front_end().map(unused).unwrap_or_default();
            (report.held, report.silent) = (unused.held, unused.called);
            let returned =
                |it: &FrontEnd| it.shared().inspect(|it| it.gate.queue.returned().to_vec());
            report.returned = self.front_end().map(returned).unwrap_or_default();
            let observer = self.secrets.room.admission.observer.as_ref();
            report.observation = observer.map(|it| it.observation());
            report.newcomers = Some(room.newcomers.report());
            report.settings = self.settings.current().shared().collect();
            report.problems = self.problems(&mut since);
            for it in report
                .problems
                .iter()
                .filter(|it| !logged.contains(&it.code))
            {
                tracing::warn!(code = it.code, why = it.text, "the gate has a problem");
            }
            logged = codes(&report.problems);
            let (response, refusal) = match &nodes {
                Some(nodes) => send(nodes, &report).await,
                None => Default::default(),
            };
            if let (Some(tls), Some(revoked)) = (&self.node_tls, &response.revoked) {
                tls.credentials().revoked().learn(&revoked.into());
                report.revoked_checksum = response.revoked_checksum;
            }
            room.trials.update(None);
            report.answer = response.question.map(|it| operators::answer(room, it));
            if report.answer.is_some() {
                continue;
            }
            // An observer may have no role but that of a viewer.
            nodes.take_if(|_| self.config.observe && refusal == Some(Code::PermissionDenied));
            sleep(if refusal.is_some() {
                REFUSED_PAUSE
            } else {
                REPORT_EVERY
            })
            .await;
        }
    }

    /// Returns each condition's level and code, with a text while it holds.
    fn conditions(&self) -> Vec<(Level, &'static str, Option<String>)> {
        let expired = self.expires_within(Duration::ZERO);
        let expiring = self
            .expires_within(EXPIRY_WARNING)
            .filter(|_| expired.is_none());
        let unfit = self.unfit_certificate().filter(|_| expired.is_none());
        let unready = self.secrets.room.can_serve().err();
        let too_old = self.old_peer().filter(|_| unready.is_none());
        let unreachable = self.unreachable_peer().filter(|_| unready.is_none());
        vec![
            (Urgent, "unready", unready),
            (Urgent, "peer_too_old", too_old),
            (Urgent, "peer_unreachable", unreachable),
            (Urgent, "disk_hangs", self.hung_disk()),
            (Urgent, "certificate_expired", expired),
            (Warning, "certificate_expires", expiring),
            (Warning, "unfit_certificate", unfit),
            (Warning, "file_unusable", self.unusable_file()),
            (Warning, "key_unusable", self.unusable_key()),
            (
                Warning,
                "polled_paths",
                self.secrets.room.polled_paths.problem(),
            ),
        ]
    }

    /// Returns the problems, the urgent ones first. `since` has the start of each condition.
    fn problems(&self, since: &mut BTreeMap<&'static str, Instant>) -> Vec<GateProblem> {
        let room = &self.secrets.room;
        let status = room.status_cache.get();
        let users = status.map_or(0, |it| it.queue.lease.in_use);
        let mut problems = room.admission.problems.list(users);
        if room.readiness.lacks_portal.load(Relaxed) {
            problems.push(problem(Urgent, "portal_unreachable", NO_PORTAL));
        }
        problems.extend(self.unapplied());
        let cut = self.last_cut.borrow().clone();
        problems.extend(cut.map(|text| problem(Warning, "was_cut_off", &text)));
        for (level, code, text) in self.conditions() {
            let Some(text) = text else {
                since.remove(code);
                continue;
            };
            let has_lasted = since.entry(code).or_insert_with(Instant::now).elapsed() >= LASTS;
            if has_lasted || code.starts_with("certificate_") {
                problems.push(problem(level, code, &text));
            }
        }
        problems.sort_by_key(|it| !it.urgent);
        problems.truncate(MAX_PROBLEMS);
        problems
    }

    /// Says why the gate's file is not in effect.
    fn unapplied(&self) -> Option<GateProblem> {
        let current = self.settings.current();
        if let Some(why) = &current.failure {
            // The cure must outlast the cut to a report's length.
            let why = String::from_iter(why.lines().next()?.chars().take(MAX_QUOTED_CHARS));
            let text = format!("its reload has changed nothing: {why}; mend the file, and reload");
            return Some(problem(Warning, "reload_failed", &text));
        }
        let keys = Some(current.pending.join(", ")).filter(|it| !it.is_empty())?;
        let text = format!("a reload can't apply its new {keys}; restart the gate");
        Some(problem(Warning, "restart_needed", &text))
    }

    fn front_end(&self) -> Option<&FrontEnd> {
        self.secrets.room.admission.front_end()
    }

    fn old_peer(&self) -> Option<String> {
        let peers = self.front_end()?.shared().peers();
        let old = peers.iter().find(|it| it.is_too_old)?;
        Some(region::too_old(&old.address))
    }

    fn unreachable_peer(&self) -> Option<String> {
        let front_end = self.front_end()?;
        let has_outlasted = |run| front_end.shared().inspect(|it| it.outlasted.contains(&run));
        let peers = front_end.shared().peers().into_iter();
        let address = peers
            .filter(|it| !it.is_too_old)
            .find(|it| !it.is_reachable && !it.is_retiring && !has_outlasted(it.issuer))?
            .address;
        let cure = "if you have just replaced it, wait a minute; otherwise start that gate, or \
                    check its network, `listen`, `advertise` and `keys`";
        let cure = api::resolve::failure(&address).unwrap_or_else(|| cure.into());
        Some(format!("the gate at {address} is out of reach; {cure}"))
    }

    /// Says which certificate has expired, soon will, or is unfit.
    pub fn expiry(&self) -> Option<String> {
        self.expires_within(Duration::ZERO)
            .or_else(|| self.unfit_certificate())
            .or_else(|| self.expires_within(EXPIRY_WARNING))
    }

    fn unfit_certificate(&self) -> Option<String> {
        let https = self
            .secrets
            .https
            .iter()
            .find_map(|it| Some(it.fault()?.to_string()));
        let why = https.or_else(|| self.node_tls.as_ref()?.credentials().problem())?;
        Some(format!("{why}; replace the files"))
    }

    fn expires_within(&self, time: Duration) -> Option<String> {
        let to_nodes = self
            .node_tls
            .iter()
            .map(|it| ("tls.cert", it.certificate_expires()));
        let all = self
            .secrets
            .https
            .iter()
            .map(|it| (it.setting(), it.expires()))
            .chain(to_nodes);
        let (at, setting) = all.filter_map(|(setting, at)| Some((at?, setting))).min()?;
        let day = jiff::Timestamp::try_from(at).ok()?.strftime("%F");
        let ends = if time.is_zero() { "expired" } else { "expires" };
        let cure = "replace the files, which needs no restart";
        (at <= SystemTime::now() + time).then(|| {
            format!("the certificate in {setting}, or its issuer, {ends} on {day}; {cure}")
        })
    }

    fn hung_disk(&self) -> Option<String> {
        let writes = self.lease_file.as_ref().map(LeaseFile::busy_for);
        let (files, effect) = match (writes, self.secrets.errands().busy_for()) {
            (Some(time), _) if time >= REPORT_EVERY => ("lease_file", "without the cluster"),
            (_, Some(time)) if time >= REPORT_EVERY => ("keys", "with their old content"),
            _ => return None,
        };
        Some(format!(
            "the disk with the gate's {files} hangs, and it serves on {effect}; mend the disk, \
             or stop the gate if others run"
        ))
    }

    fn unusable_file(&self) -> Option<String> {
        if let Some(why) = self.lease_file.as_ref().and_then(LeaseFile::failure) {
            return Some(format!(
                "lease_file: {why}; a restart would end all sessions"
            ));
        }
        let credentials = self.node_tls.as_ref().map(api::tls::Client::credentials);
        if let Some(why) = credentials.and_then(|it| it.revoked().problem()) {
            return Some(why);
        }
        let why = self.secrets.failure()?;
        Some(format!(
            "the gate goes on with a file's old content, and could not restart: {why}"
        ))
    }

    fn unusable_key(&self) -> Option<String> {
        let reader = self.secrets.room.requests.load();
        reader.identity.as_ref()?.warning()
    }
}

fn unused(front_end: &FrontEnd) -> Unused {
    front_end.shared().with(|gate, _| gate.queue.unused())
}

/// Sends a report, and returns its answer or a refusal's code. The lease's task logs an outage.
async fn send(nodes: &Nodes, report: &ReportHealthRequest) -> (ReportHealthResponse, Option<Code>) {
    let code = match nodes.ask((REPORT_EVERY, SLOW_REPORT), report).await {
        Ok(response) => return (response, None),
        Err(status) => status.code(),
    };
    let refusals = [Code::PermissionDenied, Code::InvalidArgument];
    (
        ReportHealthResponse::default(),
        refusals.contains(&code).then_some(code),
    )
}
