//! Log queries: the entries of an answer.

pub(super) mod direction;
pub(super) mod log_result;
pub(super) mod thinning;
