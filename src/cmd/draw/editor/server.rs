//! The routes of the editor. One thread has the session, and answers their requests in order.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context as _, Result};
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{Html, IntoResponse as _, Response};
use axum::routing::{get, post};
use raftlens_viz::internal::EDITOR_SHELL;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::{mpsc, oneshot};

use super::recipe_file::ChangedOnDisk;
use super::session::{Action, Session};
use super::view::TreeState;
use crate::cmd::interrupt::Interrupt;
use crate::cmd::page_server::{self, Access, ServeOptions};
use crate::output::{error_chain, redaction};

/// The port after that of `view`. If it is in use, any other will do.
const PORT: u16 = 7239;

#[derive(Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Request {
    Act { action: Action, tree: TreeState },
    Search { text: String },
}

type Queue = mpsc::Sender<(Request, oneshot::Sender<Result<String>>)>;

/// Serves the editor until the program is interrupted.
pub(super) fn serve(session: &mut Session<'_>, opens_browser: bool) -> Result<()> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, PORT));
    let options = ServeOptions { address, opens_browser, access: Access::OwnPage };

    let (queue, mut requests) = mpsc::channel(1);
    let routes =
        Router::new().route("/", get(Html(EDITOR_SHELL))).route("/api/editor", post(enqueue));

    page_server::runtime()?.block_on(async {
        let interrupt = Interrupt::listen().context("cannot handle signals")?;
        tokio::spawn(page_server::open(routes.with_state(queue), &options).await?);

        let answer_all = async {
            while let Some((request, reply)) = requests.recv().await {
                // A tab that was closed meanwhile needs no answer.
                let _ = reply.send(answer(session, request));
            }
        };
        tokio::select! {
            () = interrupt.wait() => {}
            () = answer_all => {}
        }
        Ok(())
    })
}

async fn enqueue(State(queue): State<Queue>, body: Bytes) -> Response {
    let request = match serde_json::from_slice(&body) {
        Ok(request) => request,
        Err(error) => return (StatusCode::BAD_REQUEST, error.to_string()).into_response(),
    };

    // If the session has ended, the reply's channel is closed too.
    let (reply, answer) = oneshot::channel();
    let _ = queue.send((request, reply)).await;
    match answer.await {
        Ok(Ok(json)) => ([(CONTENT_TYPE, "application/json")], json).into_response(),
        Ok(Err(error)) => (StatusCode::INTERNAL_SERVER_ERROR, message(&error)).into_response(),
        Err(_) => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}

/// An action that is refused still gets the view, with the reason.
fn answer(session: &mut Session<'_>, request: Request) -> Result<String> {
    let (action, tree) = match request {
        Request::Search { text } => return Ok(serde_json::to_string(&session.search(&text)?)?),
        Request::Act { action, tree } => (action, tree),
    };

    let refusal = session.apply(action).err().map(|error| {
        json!({ "message": message(&error), "is_changed_on_disk": error.is::<ChangedOnDisk>() })
    });
    Ok(json!({ "view": session.view(&tree)?, "refusal": refusal }).to_string())
}

fn message(error: &anyhow::Error) -> String {
    redaction::selected().text(&error_chain(error)).to_string()
}
