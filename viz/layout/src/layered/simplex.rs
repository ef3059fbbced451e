//! Network simplex: assigns integer positions to nodes so that every arc has at least its minimum
//! length and the weighted sum of lengths is minimal.
//!
//! The layered layout uses it for rank assignment and for coordinates within ranks. It follows
//! Gansner, Koutsofios, North, Vo, *A Technique for Drawing Directed Graphs* (1993), section 2.3: a
//! spanning tree of tight arcs with incrementally updated cut values. The paper numbers the tree in
//! postorder and must renumber most of it at each pivot; this implementation only marks and
//! re-attaches the subtree below the arc.

/// One arc: `place[to] - place[from] >= least`, and each unit of its length costs `weight`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arc {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) min_length: i64,
    pub(crate) weight: i64,
}

const NONE: u32 = u32::MAX;

/// Returns positions for `nodes` nodes, normalized to start at zero in each connected component.
/// They are feasible, but may not be optimal if the `pivots` budget runs out.
///
/// The arcs must be acyclic. Each component is solved independently. `start` is a feasible initial
/// solution; the closer it is to the optimum, the fewer pivots are needed.
pub(crate) fn solve(
    nodes: usize,
    arcs: &[Arc],
    pivots: usize,
    start: Option<Vec<i64>>,
) -> Vec<i64> {
    if nodes == 0 {
        return Vec::new();
    }
    let mut simplex = Simplex::new(nodes, arcs);
    match start.filter(|start| start.len() == nodes) {
        Some(start) => simplex.position = start,
        None => simplex.init_longest_path(),
    }
    simplex.feasible_tree();
    let mut remaining_pivots = pivots;
    while remaining_pivots > 0 {
        let Some(leave) = simplex.leave_edge() else { break };
        let Some(enter) = simplex.enter_edge(leave) else {
            // No arc connects the two sides in that direction, so the cut value cannot be used.
            simplex.cut_values[leave as usize] = 0;
            continue;
        };
        simplex.pivot(leave, enter);
        remaining_pivots -= 1;
    }
    simplex.normalize();
    simplex.position
}

struct Simplex<'a> {
    arcs: &'a [Arc],
    /// Incident arcs of each node, in CSR form: `near[start[n]..start[n + 1]]`.
    start: Vec<u32>,
    incident: Vec<u32>,
    position: Vec<i64>,
    /// Tree arcs, and each one's index in that list.
    tree: Vec<u32>,
    in_tree: Vec<u32>,
    cut_values: Vec<i64>,
    /// The rooted tree: each node's parent arc and depth.
    parent: Vec<u32>,
    depth: Vec<u32>,
    /// The subtree below the leaving arc, and the round in which each node was last marked.
    subtree: Vec<u32>,
    marked: Vec<u32>,
    round: u32,
    /// Tree arcs at each node.
    incident_tree_arcs: Vec<Vec<u32>>,
    roots: Vec<u32>,
    search_start: usize,
}

impl<'a> Simplex<'a> {
    fn new(nodes: usize, arcs: &'a [Arc]) -> Self {
        let mut start = vec![0u32; nodes + 1];
        for arc in arcs {
            start[arc.from as usize + 1] += 1;
            start[arc.to as usize + 1] += 1;
        }
        for index in 0..nodes {
            start[index + 1] += start[index];
        }
        let mut fill = start.clone();
        let mut incident = vec![0u32; arcs.len() * 2];
        for (index, arc) in arcs.iter().enumerate() {
            for end in [arc.from, arc.to] {
                incident[fill[end as usize] as usize] = index as u32;
                fill[end as usize] += 1;
            }
        }
        Simplex {
            arcs,
            start,
            incident,
            position: vec![0; nodes],
            tree: Vec::with_capacity(nodes),
            in_tree: vec![NONE; arcs.len()],
            cut_values: vec![0; arcs.len()],
            parent: vec![NONE; nodes],
            depth: vec![0; nodes],
            subtree: Vec::new(),
            marked: vec![0; nodes],
            round: 0,
            incident_tree_arcs: vec![Vec::new(); nodes],
            roots: Vec::new(),
            search_start: 0,
        }
    }

    fn incident_arcs(&self, node: u32) -> &[u32] {
        &self.incident[self.start[node as usize] as usize..self.start[node as usize + 1] as usize]
    }

    fn slack(&self, arc: u32) -> i64 {
        let Arc { from, to, min_length, .. } = self.arcs[arc as usize];
        self.position[to as usize] - self.position[from as usize] - min_length
    }

    /// Computes an initial feasible solution by longest-path ranking.
    fn init_longest_path(&mut self) {
        let nodes = self.position.len();
        let mut in_degree = vec![0u32; nodes];
        for arc in self.arcs {
            in_degree[arc.to as usize] += 1;
        }
        let mut ready: Vec<u32> =
            (0..nodes as u32).filter(|node| in_degree[*node as usize] == 0).collect();
        let mut next = 0;
        while let Some(node) = ready.get(next).copied() {
            next += 1;
            for index in self.start[node as usize]..self.start[node as usize + 1] {
                let Arc { from, to, min_length, .. } =
                    self.arcs[self.incident[index as usize] as usize];
                if from != node {
                    continue;
                }
                let position = self.position[from as usize] + min_length;
                self.position[to as usize] = self.position[to as usize].max(position);
                in_degree[to as usize] -= 1;
                if in_degree[to as usize] == 0 {
                    ready.push(to);
                }
            }
        }
    }

    /// Builds a feasible spanning tree of tight arcs for each component, shifting nodes as needed.
    ///
    /// Subtrees grow independently and are then merged by shifting the smaller one. That keeps the
    /// work near `n log n`, whereas growing a single tree would take `n` passes over the graph.
    fn feasible_tree(&mut self) {
        let nodes = self.position.len();
        let mut group: Vec<u32> = vec![NONE; nodes];
        let mut members: Vec<Vec<u32>> = Vec::new();
        for node in 0..nodes as u32 {
            if group[node as usize] != NONE {
                continue;
            }
            let subtree = members.len() as u32;
            group[node as usize] = subtree;
            let mut list = vec![node];
            let mut next = 0;
            while let Some(at) = list.get(next).copied() {
                next += 1;
                for index in self.start[at as usize]..self.start[at as usize + 1] {
                    let arc = self.incident[index as usize];
                    let Arc { from, to, .. } = self.arcs[arc as usize];
                    let other = if from == at { to } else { from };
                    if group[other as usize] == NONE && self.slack(arc) == 0 {
                        group[other as usize] = subtree;
                        list.push(other);
                        self.add_to_tree(arc);
                    }
                }
            }
            members.push(list);
        }
        // Smallest subtrees first: each merges with the neighbour of least slack.
        let mut heap: std::collections::BinaryHeap<std::cmp::Reverse<(usize, u32)>> = members
            .iter()
            .enumerate()
            .map(|(group, list)| std::cmp::Reverse((list.len(), group as u32)))
            .collect();
        while let Some(std::cmp::Reverse((size, subtree))) = heap.pop() {
            if members[subtree as usize].len() != size || size == 0 {
                continue;
            }
            let mut best: Option<(i64, u32)> = None;
            for node in &members[subtree as usize] {
                for arc in self.incident_arcs(*node) {
                    let Arc { from, to, .. } = self.arcs[*arc as usize];
                    if group[from as usize] == group[to as usize] {
                        continue;
                    }
                    let slack = self.slack(*arc);
                    if best.is_none_or(|(min_length, _)| slack < min_length) {
                        best = Some((slack, *arc));
                    }
                }
            }
            let Some((slack, arc)) = best else { continue };
            let Arc { from, to, .. } = self.arcs[arc as usize];
            let is_from = group[from as usize] == subtree;
            let shift = if is_from { slack } else { -slack };
            let other = group[if is_from { to } else { from } as usize];
            let list = std::mem::take(&mut members[subtree as usize]);
            for node in &list {
                self.position[*node as usize] += shift;
                group[*node as usize] = other;
            }
            members[other as usize].extend(list);
            heap.push(std::cmp::Reverse((members[other as usize].len(), other)));
            self.add_to_tree(arc);
        }
        self.roots = members.iter().filter_map(|list| list.first().copied()).collect();
        for root in 0..self.roots.len() {
            let root = self.roots[root];
            self.attach_subtree(root, NONE, 0);
        }
        self.init_cut_values();
    }

    fn add_to_tree(&mut self, arc: u32) {
        self.in_tree[arc as usize] = self.tree.len() as u32;
        self.tree.push(arc);
        let Arc { from, to, .. } = self.arcs[arc as usize];
        self.incident_tree_arcs[from as usize].push(arc);
        self.incident_tree_arcs[to as usize].push(arc);
    }

    /// Re-roots the subtree beyond `parent` at `top` and attaches it by that arc.
    fn attach_subtree(&mut self, top: u32, parent: u32, depth: u32) {
        self.parent[top as usize] = parent;
        self.depth[top as usize] = depth;
        let mut stack = vec![top];
        while let Some(node) = stack.pop() {
            let depth = self.depth[node as usize] + 1;
            for arc in &self.incident_tree_arcs[node as usize] {
                if *arc == self.parent[node as usize] {
                    continue;
                }
                let child = self.other_end(*arc, node);
                self.parent[child as usize] = *arc;
                self.depth[child as usize] = depth;
                stack.push(child);
            }
        }
    }

    fn other_end(&self, arc: u32, node: u32) -> u32 {
        let Arc { from, to, .. } = self.arcs[arc as usize];
        if from == node { to } else { from }
    }

    /// All cut values, leaves first.
    fn init_cut_values(&mut self) {
        let mut order: Vec<u32> = (0..self.position.len() as u32).collect();
        order.sort_unstable_by_key(|node| std::cmp::Reverse(self.depth[*node as usize]));
        for node in order {
            let arc = self.parent[node as usize];
            if arc != NONE {
                self.cut_values[arc as usize] = self.cut_value(arc, node);
            }
        }
    }

    /// The cut value of the tree arc above `node`, from those of the tree arcs below it.
    fn cut_value(&self, arc: u32, node: u32) -> i64 {
        let is_head = self.arcs[arc as usize].to == node;
        let mut sum = 0;
        for other in self.incident_arcs(node) {
            let Arc { to, weight, .. } = self.arcs[*other as usize];
            // An arc into `node`'s side counts positively if the tree arc's head is there.
            let is_in = (to == node) == is_head;
            if *other == arc {
                sum += weight;
            } else if self.in_tree[*other as usize] != NONE {
                let below = self.cut_values[*other as usize];
                sum += if is_in { weight - below } else { below - weight };
            } else {
                sum += if is_in { weight } else { -weight };
            }
        }
        sum
    }

    /// Picks the leaving arc: the most negative cut value among the next few negative ones.
    fn leave_edge(&mut self) -> Option<u32> {
        const SEARCH_SIZE: usize = 30;
        let count = self.tree.len();
        let mut best: Option<u32> = None;
        let mut found = 0;
        for step in 0..count {
            let index = (self.search_start + step) % count;
            let arc = self.tree[index];
            if self.cut_values[arc as usize] >= 0 {
                continue;
            }
            if best
                .is_none_or(|best| self.cut_values[arc as usize] < self.cut_values[best as usize])
            {
                best = Some(arc);
            }
            found += 1;
            if found == SEARCH_SIZE {
                self.search_start = (index + 1) % count;
                break;
            }
        }
        best
    }

    /// Returns the child endpoint of a tree arc.
    fn child_end(&self, arc: u32) -> u32 {
        let Arc { from, to, .. } = self.arcs[arc as usize];
        if self.parent[from as usize] == arc { from } else { to }
    }

    /// Marks the nodes under `top`, and lists them.
    fn mark_subtree(&mut self, top: u32) {
        self.round += 1;
        self.subtree.clear();
        self.subtree.push(top);
        let mut next = 0;
        while let Some(node) = self.subtree.get(next).copied() {
            next += 1;
            self.marked[node as usize] = self.round;
            for arc in &self.incident_tree_arcs[node as usize] {
                if *arc != self.parent[node as usize] {
                    let Arc { from, to, .. } = self.arcs[*arc as usize];
                    self.subtree.push(if from == node { to } else { from });
                }
            }
        }
    }

    fn is_in_subtree(&self, node: u32) -> bool {
        self.marked[node as usize] == self.round
    }

    /// Picks the entering arc: the one of least slack from the head component of `leave` to its
    /// tail component.
    fn enter_edge(&mut self, leave: u32) -> Option<u32> {
        let top = self.child_end(leave);
        let wants_out = self.arcs[leave as usize].to == top;
        self.mark_subtree(top);
        let mut best: Option<(i64, u32)> = None;
        for node in &self.subtree {
            for arc in self.incident_arcs(*node) {
                let Arc { from, to, .. } = self.arcs[*arc as usize];
                let is_out = from == *node;
                if is_out != wants_out || self.is_in_subtree(if is_out { to } else { from }) {
                    continue;
                }
                if self.in_tree[*arc as usize] != NONE {
                    continue;
                }
                let slack = self.slack(*arc);
                if best.is_none_or(|(min_length, _)| slack < min_length) {
                    best = Some((slack, *arc));
                    if slack == 0 {
                        return Some(*arc);
                    }
                }
            }
        }
        best.map(|(_, arc)| arc)
    }

    /// Exchanges one tree arc for another: shifts the subtree that [`Self::enter_edge`] marked,
    /// updates the cut values, and re-attaches the subtree by the entering arc.
    fn pivot(&mut self, leave: u32, enter: u32) {
        let slack = self.slack(enter);
        let top = self.child_end(leave);
        if slack > 0 {
            // Shift by the entering arc's slack, towards its other endpoint.
            let shift = if self.arcs[leave as usize].from == top { -slack } else { slack };
            for node in &self.subtree {
                self.position[*node as usize] += shift;
            }
        }
        let cut = self.cut_values[leave as usize];
        let Arc { from: tail, to: head, .. } = self.arcs[enter as usize];
        self.update_cut_values(tail, head, cut);
        self.cut_values[enter as usize] = -cut;
        self.cut_values[leave as usize] = 0;
        let position = self.in_tree[leave as usize];
        self.tree[position as usize] = enter;
        self.in_tree[enter as usize] = position;
        self.in_tree[leave as usize] = NONE;
        let Arc { from, to, .. } = self.arcs[leave as usize];
        for end in [from, to] {
            self.incident_tree_arcs[end as usize].retain(|arc| *arc != leave);
        }
        for end in [tail, head] {
            self.incident_tree_arcs[end as usize].push(enter);
        }
        let (inside, outside) = if self.is_in_subtree(tail) { (tail, head) } else { (head, tail) };
        self.attach_subtree(inside, enter, self.depth[outside as usize] + 1);
    }

    /// Updates the cut values on the tree path from `tail` to `head`.
    fn update_cut_values(&mut self, tail: u32, head: u32, cut: i64) {
        let (mut up, mut down) = (tail, head);
        while up != down {
            let is_up = self.depth[up as usize] >= self.depth[down as usize];
            let node = if is_up { &mut up } else { &mut down };
            let arc = self.parent[*node as usize];
            let Arc { from, to, .. } = self.arcs[arc as usize];
            let is_aligned = (*node == from) == is_up;
            self.cut_values[arc as usize] += if is_aligned { cut } else { -cut };
            *node = if *node == from { to } else { from };
        }
    }

    /// Shifts each component so that its smallest position is zero.
    fn normalize(&mut self) {
        for root in std::mem::take(&mut self.roots) {
            let mut list = vec![root];
            let mut next = 0;
            while let Some(node) = list.get(next).copied() {
                next += 1;
                for arc in &self.incident_tree_arcs[node as usize] {
                    let Arc { from, to, .. } = self.arcs[*arc as usize];
                    let other = if from == node { to } else { from };
                    if self.parent[other as usize] == *arc {
                        list.push(other);
                    }
                }
            }
            let min_length =
                list.iter().map(|node| self.position[*node as usize]).min().unwrap_or(0);
            for node in list {
                self.position[node as usize] -= min_length;
            }
        }
    }
}
