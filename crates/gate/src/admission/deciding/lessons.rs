//! The seats of lessons. A gate knows no lesson: it asks the leader about each code, and the user's
//! browser keeps the answer, sealed.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::v1::{AttendLessonRequest, SeatOutcome};
use aws_lc_rs::digest::{SHA256, digest};
use client::tokens::unverified_id;
use client::{FrontEnd, Nodes, clock};
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::token_map::TokenMap;
use crate::admission::Admission;
use crate::config::Config;
use crate::request::User;
use crate::user_status::PassForm;

/// Time for the leader's answer, and the same over a slow link. A user waits for it.
const ANSWER_WITHIN: (Duration, Duration) = (Duration::from_secs(4), Duration::from_secs(8));

/// A seated user's page waits this long for the leader, once.
const LOGIN_WITHIN: Duration = Duration::from_millis(300);

/// A gate's way to the lessons of its region.
#[derive(Debug, Default)]
pub struct Lessons {
    /// The nodes, and a request that names the region.
    leader: OnceLock<(Nodes, AttendLessonRequest)>,
    /// The seats whose entry the leader knows, with their person.
    entered: Arc<TokenMap>,
}

/// The proof of a seat.
#[derive(Debug, Serialize, Deserialize)]
pub struct Seat {
    code_hash: u64,
    seat: u64,
    until_s: i64,
    pub class: String,
}

impl Lessons {
    /// Begins to ask these nodes.
    pub fn connect(&self, config: &Config, nodes: Nodes) {
        let (pool, region) = (config.pool.clone(), config.region.clone());
        let request = AttendLessonRequest {
            pool,
            region,
            ..Default::default()
        };
        self.leader.get_or_init(|| (nodes, request));
    }
}

impl Seat {
    /// Returns the seat that a user shows, while it lasts.
    pub fn of(front_end: &FrontEnd, user: &User) -> Option<Self> {
        let opened = front_end.shared().open_link(user.pass.as_ref()?)?;
        let seat: Self = serde_json::from_slice(&opened).ok()?;
        (clock::unix_s() < seat.until_s).then_some(seat)
    }
}

/// Returns the number that stands for a browser or a person. It differs from lesson to lesson.
fn pseudonym(code_hash: u64, of: &[u8]) -> u64 {
    let hash = digest(&SHA256, &[&code_hash.to_be_bytes(), of].concat());
    hash.as_ref()
        .first_chunk()
        .map_or(0, |it| u64::from_be_bytes(*it))
}

/// Returns a user's pseudonym, if a login or a portal names them.
fn person(code_hash: u64, user: &User) -> Option<u64> {
    let by_portal = || Some(pseudonym(code_hash, &user.key?.number().to_be_bytes()));
    user.person
        .as_ref()
        .map(|it| pseudonym(code_hash, &it.key))
        .or_else(by_portal)
}

impl Admission {
    /// Gets a user a seat. Returns its proof, and for how many seconds that is valid.
    pub(super) async fn take_seat(
        &self,
        front_end: &FrontEnd,
        code_hash: u64,
        user: &User,
    ) -> Result<(String, u32), PassForm> {
        let seat = match Seat::of(front_end, user).filter(|it| it.code_hash == code_hash) {
            Some(seat) => seat,
            None => self.ask_for_seat(code_hash, user).await?,
        };
        let left_s = seat.until_s.saturating_sub(clock::unix_s()).max(1);
        let proof = serde_json::to_vec(&seat)
            .ok()
            .and_then(|it| front_end.shared().seal_link(&it));
        Ok((
            proof.ok_or(PassForm::Unchecked)?,
            left_s.try_into().unwrap_or(u32::MAX),
        ))
    }

    async fn ask_for_seat(&self, code_hash: u64, user: &User) -> Result<Seat, PassForm> {
        self.count_stranger(user).map_err(|_| PassForm::Unchecked)?;
        let (nodes, request) = self.lessons.leader.get().ok_or(PassForm::Unchecked)?;
        let token = user.tokens.first().map_or("", String::as_str);
        let seat = match (person(code_hash, user), unverified_id(token)) {
            (Some(person), _) => person,
            (None, Some(id)) => pseudonym(code_hash, &id.to_be_bytes()),
            (None, None) => pseudonym(code_hash, token.as_bytes()),
        };
        let request = AttendLessonRequest {
            code_hash,
            seat,
            ..request.clone()
        };
        let answer = nodes
            .ask(ANSWER_WITHIN, &request)
            .await
            .map_err(|_| PassForm::Unchecked)?;
        match answer.outcome() {
            SeatOutcome::Seated => Ok(Seat {
                code_hash,
                seat,
                until_s: answer.unix_s,
                class: answer.class,
            }),
            SeatOutcome::Early => Err(PassForm::Early(answer.unix_s)),
            SeatOutcome::Over => Err(PassForm::Over),
            SeatOutcome::Full => Err(PassForm::Full),
            SeatOutcome::Unknown | SeatOutcome::Unspecified => Err(PassForm::Wrong),
        }
    }

    /// Tells the leader whose seat a device has, before the gate ends that person's second session.
    /// Otherwise the queue could get its slot before a classmate does.
    pub(in crate::admission) async fn note_login(&self, user: &User) {
        let id = user.tokens.first().and_then(|it| unverified_id(it));
        let is_in = self
            .front_end
            .get()
            .zip(id)
            .is_some_and(|(it, id)| it.shared().is_let_in(id));
        if let Some(noted) = is_in.then(|| self.note_entry(user)).flatten() {
            let _ = timeout(LOGIN_WITHIN, noted).await;
        }
    }

    /// Tells the leader that a lesson's user is in, and again once a login names them.
    pub(in crate::admission) fn note_entry(&self, user: &User) -> Option<JoinHandle<()>> {
        let Seat {
            code_hash,
            seat,
            until_s,
            ..
        } = Seat::of(self.front_end.get()?, user)?;
        let (nodes, request) = self.lessons.leader.get()?;
        let person = person(code_hash, user);
        let key =
            u128::from(seat ^ until_s.cast_unsigned()) << 64 | u128::from(person.unwrap_or(0));
        if self
            .lessons
            .entered
            .update(key, |it| it.replace(String::new()))
            .is_some()
        {
            return None;
        }
        let request = AttendLessonRequest {
            code_hash,
            seat,
            has_entered: true,
            person,
            ..request.clone()
        };
        let (nodes, entered) = (nodes.clone(), Arc::clone(&self.lessons.entered));
        Some(tokio::spawn(async move {
            if nodes.ask(ANSWER_WITHIN, &request).await.is_err() {
                entered.update(key, Option::take);
            }
        }))
    }
}
