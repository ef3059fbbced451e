//! Remembers PD's former views of regions, for clients that have missed a split or merge.

use std::sync::Arc;

use raftlens_core::Region;

use crate::world::World;
use crate::world::requests::Request;

/// How long clients keep using a former view, in nanoseconds: as long as the longest fault, during
/// which a node may still serve it.
const KEPT_NS: u64 = 400_000_000;

/// A view of a region that PD no longer has.
#[derive(Clone, Debug)]
pub(crate) struct FormerRegion {
    region: Arc<Region>,
    /// When PD replaced it, in nanoseconds of true time.
    until_ns: u64,
}

impl World {
    /// Adopts PD's current regions, and remembers those whose range may have changed.
    pub(crate) fn update_regions(&mut self) {
        let revision = self.pd.revision();
        if std::mem::replace(&mut self.pd_revision, revision) == revision {
            return;
        }

        let until_ns = self.now_ns();
        for region in std::mem::replace(&mut self.regions, self.pd.regions()) {
            let current = self.known_region(region.id);
            if current.is_none_or(|current| current.epoch.version != region.epoch.version) {
                self.former_regions.push(FormerRegion { region, until_ns });
            }
        }
    }

    /// Returns PD's view of a region.
    pub(crate) fn known_region(&self, id: u64) -> Option<&Arc<Region>> {
        let position = self.regions.binary_search_by_key(&id, |region| region.id).ok()?;
        self.regions.get(position)
    }

    /// The epoch versions of the former views of `key` that a client may still have.
    pub(crate) fn recent_versions(&self, key: &[u8]) -> Vec<u64> {
        let since_ns = self.now_ns().saturating_sub(KEPT_NS);
        let recent =
            self.former_regions.iter().rev().take_while(|former| former.until_ns > since_ns);
        recent
            .filter(|former| former.region.contains(key))
            .map(|former| former.region.epoch.version)
            .collect()
    }

    /// Addresses a request to the region that had its key in a former version. Without such a
    /// version, the request keeps the current region.
    pub(crate) fn in_version(&self, request: Request, version: Option<u64>) -> Request {
        let mut views = self.former_regions.iter().rev().map(|former| &former.region);
        let found = version.and_then(|version| {
            views.find(|region| region.epoch.version == version && region.contains(&request.key))
        });
        let Some(region) = found else { return request };

        let as_known = Some(Arc::clone(region));
        Request { region: region.id, as_known, old_version: version, ..request }
    }
}
