//! A portal's calls to a gate, as JSON.

use axum::http::Method;
use serde_json::{Value, json};
use testkit::eventually;
use testkit::site::PORTAL_SECRET;
use testkit::user::{Answer, User};

use super::gates::Gate;

impl Gate {
    /// Posts any body with any secret.
    pub async fn post(&self, secret: &str, call: &str, body: String) -> Answer {
        let path = format!("/preau.v1.SessionService/{call}");
        let secret = format!("Bearer {secret}");
        let headers = [("authorization", secret.as_str())];
        let mut portal = User::new(self.api_port());
        let answer = portal.send(Method::POST, &path, &headers, body.into());
        answer.await.unwrap()
    }

    /// Makes a call that must succeed.
    pub async fn call(&self, call: &str, request: Value) -> Value {
        let answer = self.post(PORTAL_SECRET, call, request.to_string()).await;
        assert_eq!(answer.status, 200, "{answer:?}");
        answer.json()
    }

    /// Asks for a user's seat or place.
    pub async fn acquire(&self, user: &str) -> Value {
        self.call("Acquire", json!({ "user": user })).await
    }

    /// Logs a user out.
    pub async fn release(&self, user: &str) {
        self.call("Release", json!({ "user": user })).await;
    }

    /// Reports users as active, and returns those whose sessions end.
    pub async fn touch(&self, users: &[&str]) -> Value {
        self.call("Touch", json!({ "users": users })).await["ending"].take()
    }

    /// Repeats `Acquire` until its answer has this value in a field.
    pub async fn acquire_until(&self, request: Value, field: &str, wanted: Value) -> Value {
        eventually(&format!("{field} of {request} is {wanted}"), async || {
            let answer = self.call("Acquire", request.clone()).await;
            if answer[field] == wanted {
                return Ok(answer);
            }
            Err(answer.to_string())
        })
        .await
    }

    /// Repeats `Acquire` until a user is in.
    pub async fn get_in(&self, user: &str) -> Value {
        self.acquire_until(json!({ "user": user }), "admitted", true.into())
            .await
    }
}
