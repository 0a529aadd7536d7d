//! Texts as people save them: removes `comments`, finds the `size` of JSON before it is parsed, and
//! holds JSON as a `tree` that keeps the order of keys.

mod comments;
mod size;
mod tree;

pub(crate) use comments::{CommentSyntax, string_end, without_comments};
pub(crate) use size::{check_json_size, minified};
pub(crate) use tree::{JsonTree, push_quoted};
