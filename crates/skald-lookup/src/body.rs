//! Bodies that count against a budget, with one permit for each byte.

use crate::{CSV_BYTES_MAX, LookupError};
use axum::body::Body;
use bytes::Bytes;
use http_body_util::BodyExt;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A refused body is read this far, or a client that is still sending would not see why.
const DRAINED_BYTES_MAX: usize = 4 * CSV_BYTES_MAX;

struct Charged {
    bytes: Bytes,
    _permits: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Holds `permits` until the last part of `bytes` is dropped.
pub(crate) fn charged(bytes: Bytes, permits: OwnedSemaphorePermit) -> Bytes {
    Bytes::from_owner(Charged { bytes, _permits: permits })
}

/// Charges a body as it arrives, so that a slow client holds no more than it has sent.
pub(crate) async fn receive(mut body: Body, budget: &Arc<Semaphore>) -> Result<Bytes, LookupError> {
    let charge = |bytes: usize| budget.clone().try_acquire_many_owned(bytes as u32).map_err(|_| LookupError::Busy);
    let mut received = Ok((Vec::new(), charge(0)?));
    let mut len = 0;
    while len <= DRAINED_BYTES_MAX
        && let Some(frame) = body.frame().await
    {
        let data = frame.map_err(LookupError::Body)?.into_data().unwrap_or_default();
        len += data.len();
        if len > CSV_BYTES_MAX {
            received = Err(LookupError::TooLarge);
        }
        received = received.and_then(|(mut file, mut permits)| {
            permits.merge(charge(data.len())?);
            file.extend_from_slice(&data);
            Ok((file, permits))
        });
    }
    received.map(|(file, permits)| charged(file.into(), permits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_refused_if_it_is_too_large_or_while_others_hold_the_budget() {
        let budget = Arc::new(Semaphore::new(CSV_BYTES_MAX + 10));
        let send = |len| futures::executor::block_on(receive(vec![0; len].into(), &budget));
        assert!(matches!(send(CSV_BYTES_MAX + 1), Err(LookupError::TooLarge)));
        let held = send(CSV_BYTES_MAX).unwrap();
        assert!(matches!(send(11), Err(LookupError::Busy)));
        drop(held);
        assert_eq!(send(11).unwrap().len(), 11);
    }
}
