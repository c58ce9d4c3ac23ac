//! The mirrors in the eyes of one user. Responses are reused, because they cost requests to all nodes or to the source.

use std::{collections::HashMap, sync::Arc, time::Duration};

use chronik_admin::{
    mirrors::{self, Cause, Mirror},
    rights::Right,
};
use chronik_client::Error;
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, Monotonic};
use tokio::sync::Mutex;

use crate::{failure::Result, rights::client_with, view::View};

/// The list is reused for this multiple of the time that it took, within the two limits.
const SHARE: u32 = 20;
const LIFETIME_MIN: Duration = Duration::from_secs(1);
const LIFETIME_MAX: Duration = Duration::from_secs(10);
const OBSTACLES_LIFETIME: Duration = Duration::from_secs(5);

/// The mirrors of a cluster.
#[derive(Default)]
pub(crate) struct Listing {
    pub mirrors: Vec<Arc<Mirror>>,
    /// The reason why the cluster cannot have any.
    pub unavailable: Option<String>,
}

/// A response with the end of its use. Requests wait for the one that renews it.
type Recent<T> = Mutex<Option<(Monotonic, Result<T>)>>;

#[derive(Default)]
pub(crate) struct RecentMirrors {
    listing: Recent<Arc<Listing>>,
    /// For existing mirrors, by name.
    obstacles: parking_lot::Mutex<HashMap<String, Arc<Recent<Vec<Cause>>>>>,
}

pub(crate) async fn list(view: &View) -> Result<Arc<Listing>> {
    let read = async {
        let client = view.client().await?;
        // A cluster without mirrors tells that to every user.
        if mirrors::require_support(&client.any().await?).await.is_ok() {
            client_with(view, Right::DESCRIBE_CLUSTER).await?;
        }

        let listing = match mirrors::list(client).await {
            Ok(all) => {
                Listing { mirrors: all.into_iter().map(Arc::new).collect(), unavailable: None }
            }
            Err(Error::Rejected { rejection, .. })
                if rejection.code == ErrorCode::UnsupportedVersion =>
            {
                Listing { unavailable: rejection.message, ..Listing::default() }
            }
            Err(error) => return Err(error.into()),
        };

        let exists = |name: &String| listing.mirrors.iter().any(|listed| listed.mirror == *name);
        view.mirrors.obstacles.lock().retain(|name, _| exists(name));
        Ok(Arc::new(listing))
    };

    let lifetime = |time: Duration| (time * SHARE).clamp(LIFETIME_MIN, LIFETIME_MAX);
    reuse(view, &view.mirrors.listing, lifetime, read).await
}

pub(crate) async fn find(view: &View, name: &str) -> Result<Arc<Mirror>> {
    if let Some(mirror) = list(view).await?.mirrors.iter().find(|listed| listed.mirror == name) {
        return Ok(Arc::clone(mirror));
    }
    // It can be newer than the list.
    Ok(Arc::new(mirrors::describe(view.client().await?, name).await?))
}

/// The obstacles to the promotion of a whole mirror.
pub(crate) async fn obstacles(view: &View, name: &str) -> Result<Vec<Cause>> {
    find(view, name).await?;
    let recent = Arc::clone(view.mirrors.obstacles.lock().entry(name.to_owned()).or_default());
    let read = async {
        // A source that does not respond must not delay the other requests of the user.
        let client =
            client_with(view, Right::cluster(Operation::Alter)).await?.with_own_connections();
        Ok(mirrors::obstacles(&client, name, &[]).await?)
    };
    reuse(view, &recent, |_| OBSTACLES_LIFETIME, read).await
}

/// The recent response, or else that of `read`. `lifetime` receives the time that `read` took.
async fn reuse<T: Clone>(
    view: &View,
    recent: &Recent<T>,
    lifetime: impl Fn(Duration) -> Duration,
    read: impl Future<Output = Result<T>>,
) -> Result<T> {
    let mut recent = recent.lock().await;
    let begin = view.env().clock.monotonic();
    if let Some((_, response)) = recent.as_ref().filter(|(end, _)| begin < *end) {
        return response.clone();
    }

    let response = read.await;
    let now = view.env().clock.monotonic();
    *recent = Some((now.after(lifetime(now.since(begin))), response.clone()));
    response
}
