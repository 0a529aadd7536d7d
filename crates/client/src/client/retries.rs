//! The attempts of one operation: their deadline, and the pauses between them.

use std::time::Duration;

use ailurus_rt as rt;

use crate::ClientError;

/// The longest pause between two attempts.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The progress of an operation that is repeated until a deadline.
pub(super) struct Retries<'a> {
    what: &'a str,
    time_max: Duration,
    deadline: rt::Instant,
    pause: Duration,
    last_error: Option<Box<ClientError>>,
}

impl<'a> Retries<'a> {
    pub(super) fn new(what: &'a str, time_max: Duration, first_pause: Duration) -> Self {
        Retries { what, time_max, deadline: rt::now() + time_max, pause: first_pause, last_error: None }
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline - rt::now()
    }

    /// Returns the pause after a failed attempt, or a timeout if no time is left for another one.
    pub(super) fn pause_after(&mut self, error: ClientError) -> Result<Duration, ClientError> {
        self.last_error = Some(Box::new(error));
        let pause = self.pause;
        if rt::now() + pause >= self.deadline {
            return Err(self.timeout());
        }
        self.pause = (pause * 2).min(RETRY_PAUSE_MAX);
        Ok(pause)
    }

    /// Returns the error that ends the operation at its deadline.
    pub(super) fn timeout(&mut self) -> ClientError {
        ClientError::Timeout { what: self.what.to_owned(), after: self.time_max, last: self.last_error.take() }
    }
}
