//! The log collector: reads files, the journal, syslog, pushes and containers as a promtail configuration says, and delivers each line to a Loki-compatible server.
//!
//! 1. A source runs each line through its job's stages and reports its position, but never beyond the oldest line that a stage still holds.
//! 2. `batcher` encodes entries by tenant and stream. At a cut, all batches and positions become one fsynced record in the `spool`.
//! 3. `delivery` sends each tenant's batches in order.
//! 4. Once every client has acknowledged a record, its positions are saved and it can be deleted.
//!
//! After a restart, sources continue after what the spool holds, and the spool is sent again. A reload (`app`) builds the new parts before it stops the old ones.

pub mod app;
pub mod batcher;
pub mod config;
pub mod delivery;
pub mod discovery;
pub mod files;
pub mod http;
pub mod intake;
pub mod limit;
pub mod positions;
pub mod sink;
pub mod source;
pub mod sources;
pub mod spool;
