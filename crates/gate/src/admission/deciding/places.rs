//! Remembers which place belongs to which person, if the portal's login identifies people. A person has one place,
//! whichever device they use, and another person at the same device can't use it.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use client::tokens::TOKEN_LIFE_S;

use super::keyed_hash::KeyedHash;
use crate::request::identity::Person;

/// Maximum number of remembered people. Further people have one place for each browser, like users without
/// an identity.
const MAX_PEOPLE: usize = 1 << 20;
/// Time after which the gate forgets a person who doesn't come back. Their token has expired by then.
const FORGET_AFTER: Duration = Duration::from_secs(TOKEN_LIFE_S as u64);
/// Interval at which the gate looks for people to forget.
const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// The place or session of each person.
#[derive(Debug)]
pub struct PersonPlaces {
    inner: Mutex<Inner>,
    hash: KeyedHash,
}

#[derive(Debug)]
struct Inner {
    /// By the keyed hash of the person's key.
    places: HashMap<u128, Place>,
    /// The key of the person who has each place, by the place's id.
    owners: HashMap<u64, u128>,
    swept_at: Instant,
}

#[derive(Debug)]
struct Place {
    id: u64,
    token: Box<str>,
    seen_at: Instant,
    /// When the gate first remembered this place for the person.
    since: SystemTime,
}

impl Default for PersonPlaces {
    fn default() -> Self {
        let inner = Inner {
            places: HashMap::new(),
            owners: HashMap::new(),
            swept_at: Instant::now(),
        };
        Self {
            inner: Mutex::new(inner),
            hash: KeyedHash::default(),
        }
    }
}

impl PersonPlaces {
    /// Returns the id and the token of a person's place.
    pub fn get(&self, person: &Person) -> Option<(u64, String)> {
        let (key, inner) = (self.key(person), self.lock());
        let place = inner.places.get(&key)?;
        Some((place.id, place.token.to_string()))
    }

    /// Returns when the gate first remembered the place that a person has now.
    pub fn since(&self, person: &Person) -> Option<SystemTime> {
        Some(self.lock().places.get(&self.key(person))?.since)
    }

    /// Whether a place belongs to another person.
    pub fn is_taken(&self, person: &Person, id: u64) -> bool {
        self.lock().is_taken(self.key(person), id)
    }

    /// Remembers the place of a person. A place that belongs to another person stays theirs.
    /// Returns the id of the place that it replaces.
    pub fn set(&self, person: &Person, id: u64, token: &str) -> Option<u64> {
        let (key, inner) = (self.key(person), &mut *self.lock());
        let now = Instant::now();
        inner.sweep(now);
        if inner.is_taken(key, id) {
            return None;
        }
        if inner.places.len() >= MAX_PEOPLE && !inner.places.contains_key(&key) {
            return None;
        }
        let known = inner.places.get(&key).filter(|place| place.id == id);
        let place = Place {
            since: known.map_or_else(SystemTime::now, |place| place.since),
            id,
            token: token.into(),
            seen_at: now,
        };
        let previous = inner.places.insert(key, place).map(|it| it.id);
        previous.and_then(|it| inner.owners.remove(&it));
        inner.owners.insert(id, key);
        previous
    }

    /// Forgets the place of a person who has given it up.
    pub fn remove(&self, person: &Person) {
        let (key, inner) = (self.key(person), &mut *self.lock());
        if let Some(place) = inner.places.remove(&key) {
            inner.owners.remove(&place.id);
        }
    }

    fn key(&self, person: &Person) -> u128 {
        self.hash.of(u128::from_be_bytes(person.key))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    fn is_taken(&self, key: u128, id: u64) -> bool {
        self.owners.get(&id).is_some_and(|owner| *owner != key)
    }

    fn sweep(&mut self, now: Instant) {
        if now.duration_since(self.swept_at) < SWEEP_EVERY {
            return;
        }
        self.swept_at = now;
        let (places, owners) = (&mut self.places, &mut self.owners);
        places.retain(|_, place| {
            let stays = now.duration_since(place.seen_at) < FORGET_AFTER;
            if !stays {
                owners.remove(&place.id);
            }
            stays
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn person(first: u8) -> Person {
        let mut key = [0; 16];
        key[0] = first;
        Person {
            key,
            ..Person::default()
        }
    }

    #[test]
    fn person_has_their_latest_place_until_they_give_it_up() {
        let places = PersonPlaces::default();
        let place = |nth| places.get(&person(nth));
        assert_eq!(place(1), None);
        places.set(&person(1), 10, "a");
        places.set(&person(2), 20, "b");
        places.set(&person(1), 10, "a, renewed");
        assert_eq!(place(1), Some((10, "a, renewed".into())));
        places.set(&person(1), 30, "c");
        assert_eq!(place(1), Some((30, "c".into())));
        places.remove(&person(1));
        assert_eq!(place(1), None);
        assert_eq!(place(2), Some((20, "b".into())));
        let inner = places.lock();
        assert_eq!((inner.places.len(), inner.owners.len()), (1, 1));
    }

    #[test]
    fn each_gate_keeps_another_hash_of_a_person() {
        let [first, second] = [(); 2].map(|()| PersonPlaces::default().key(&person(1)));
        assert_ne!(first, second);
    }

    #[test]
    fn place_belongs_to_one_person_until_they_have_another_or_none() {
        let places = PersonPlaces::default();
        places.set(&person(1), 10, "a");
        assert!(places.is_taken(&person(2), 10) && !places.is_taken(&person(1), 10));
        places.set(&person(2), 10, "a");
        assert_eq!(places.get(&person(2)), None);
        places.set(&person(1), 11, "b");
        assert!(!places.is_taken(&person(2), 10));
        places.set(&person(2), 10, "a");
        places.remove(&person(2));
        assert!(!places.is_taken(&person(1), 10));
    }
}
