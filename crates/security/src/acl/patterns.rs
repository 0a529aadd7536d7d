//! A radix tree of names and prefixes, with the rights that each of them has.
//!
//! ```text
//! ""  (the wildcard)
//! └─ o rders  (the literal "orders")
//!    ├─ - eu  (the prefix "orders-eu")
//!    └─ .     (the prefix "orders.")
//! ```
//!
//! A lookup compares each byte of the name at most once, and visits one node for each place at
//! which a pattern ends or branches off along the name.
//!
//! Invariant: every node below the root has rights or at least two children.

use super::rule::{AclRights, Pattern};

/// A node with all nodes below it. The name of a node is the name of its parent, its edge, and its
/// label. The name of the root is empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Patterns {
    label: Box<[u8]>,
    /// The first byte by which each child continues the name.
    edges: Vec<u8>,
    children: Vec<Patterns>,
    /// The ACLs that have the node's name as their prefix.
    prefix: Grants,
    /// The ACLs that have the node's name as their literal name.
    literal: Grants,
}

/// The rights of the ACLs with one pattern.
#[derive(Clone, Debug, Default)]
struct Grants {
    union: AclRights,
    /// One element per ACL. Several ACLs can give the same right, so a removal needs them all.
    each: Vec<AclRights>,
}

impl Grants {
    fn insert(&mut self, rights: AclRights) {
        self.each.push(rights);
        self.union = self.union.union(rights);
    }

    fn remove(&mut self, rights: AclRights) {
        let position = self.each.iter().position(|each| *each == rights).expect("the ACL is in the index");
        self.each.swap_remove(position);
        self.union = self.each.iter().copied().fold(AclRights::default(), AclRights::union);
    }
}

impl Patterns {
    /// Returns the rights of all patterns that cover every name of `pattern`.
    pub(super) fn covering(&self, pattern: Pattern<'_>) -> AclRights {
        let (Pattern::Literal(mut rest) | Pattern::Prefix(mut rest)) = pattern;
        let (mut node, mut rights) = (self, self.prefix.union);
        while let Some((edge, tail)) = rest.split_first() {
            let Some(child) = node.position(*edge).map(|position| &node.children[position]) else { return rights };
            // Many labels are empty, and the comparison would still be a call.
            if !child.label.is_empty() && !tail.starts_with(&child.label) {
                return rights;
            }
            (node, rest, rights) = (child, &tail[child.label.len()..], rights.union(child.prefix.union));
        }
        match pattern {
            Pattern::Literal(_) => rights.union(node.literal.union),
            Pattern::Prefix(_) => rights,
        }
    }

    /// Returns whether `accepts` is true for some pattern and its rights. `name` is the name of
    /// this node.
    pub(super) fn any(&self, name: &mut Vec<u8>, accepts: &impl Fn(Pattern<'_>, AclRights) -> bool) -> bool {
        if accepts(Pattern::Prefix(name), self.prefix.union) || accepts(Pattern::Literal(name), self.literal.union) {
            return true;
        }
        let length = name.len();
        self.edges.iter().zip(&self.children).any(|(edge, child)| {
            name.truncate(length);
            name.push(*edge);
            name.extend_from_slice(&child.label);
            child.any(name, accepts)
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.has_rights() && self.children.is_empty()
    }

    /// Adds the rights of one ACL.
    pub(super) fn insert(&mut self, pattern: Pattern<'_>, rights: AclRights) {
        let (Pattern::Literal(mut rest) | Pattern::Prefix(mut rest)) = pattern;
        let mut node = self;
        while let Some((edge, tail)) = rest.split_first() {
            let position = node.position(*edge).unwrap_or_else(|| node.add_child(*edge, Patterns::labeled(tail)));
            node = &mut node.children[position];
            let common = node.label.iter().zip(tail).take_while(|(own, other)| own == other).count();
            if common < node.label.len() {
                node.split(common);
            }
            rest = &tail[common..];
        }
        node.grants(pattern).insert(rights);
    }

    /// Removes the rights of one ACL, which must have been inserted.
    pub(super) fn remove(&mut self, pattern: Pattern<'_>, rights: AclRights) {
        let (Pattern::Literal(name) | Pattern::Prefix(name)) = pattern;
        self.remove_below(name, pattern, rights);
    }

    fn remove_below(&mut self, rest: &[u8], pattern: Pattern<'_>, rights: AclRights) {
        let Some((edge, tail)) = rest.split_first() else { return self.grants(pattern).remove(rights) };
        let position = self.position(*edge).expect("the ACL is in the index");
        let child = &mut self.children[position];
        child.remove_below(&tail[child.label.len()..], pattern, rights);
        if child.is_empty() {
            self.edges.swap_remove(position);
            self.children.swap_remove(position);
        } else if !child.has_rights() && child.children.len() == 1 {
            child.merge();
        }
    }

    fn labeled(label: &[u8]) -> Patterns {
        Patterns { label: label.into(), ..Patterns::default() }
    }

    fn position(&self, edge: u8) -> Option<usize> {
        self.edges.iter().position(|each| *each == edge)
    }

    fn has_rights(&self) -> bool {
        !self.prefix.each.is_empty() || !self.literal.each.is_empty()
    }

    fn grants(&mut self, pattern: Pattern<'_>) -> &mut Grants {
        match pattern {
            Pattern::Literal(_) => &mut self.literal,
            Pattern::Prefix(_) => &mut self.prefix,
        }
    }

    /// Adds a child and returns its position.
    fn add_child(&mut self, edge: u8, child: Patterns) -> usize {
        // Most nodes have one or two children, and a vector would start with room for four.
        self.children.reserve_exact(1);
        self.children.push(child);
        self.edges.push(edge);
        self.edges.len() - 1
    }

    /// Puts a new node above this one, whose label has the first `length` bytes.
    fn split(&mut self, length: usize) {
        let mut below = std::mem::replace(self, Patterns::labeled(&self.label[..length]));
        let edge = below.label[length];
        below.label = below.label[length + 1..].into();
        self.add_child(edge, below);
    }

    /// Replaces this node by its only child.
    fn merge(&mut self) {
        let child = self.children.pop().expect("the node has one child");
        let label = [&self.label[..], &self.edges, &child.label].concat().into();
        *self = Patterns { label, ..child };
    }
}
