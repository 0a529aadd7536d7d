//! Work that a login starts, and that outlasts its connection.

use ailurus_base::sync::{Units, oneshot};
use ailurus_rt as rt;
use ailurus_security::kerberos::error::KerberosError;

/// Runs `work` to its end while holding `turn`, even if the client closes its connection. A client
/// could otherwise fill the queue of the thread pool, or keep the keytab from being read.
pub(super) async fn detached<T: 'static>(
    turn: Units,
    work: impl Future<Output = T> + 'static,
) -> Result<T, KerberosError> {
    let (sender, result) = oneshot::channel();
    let run = async move {
        let _the_client_may_be_gone = sender.send(work.await);
        drop(turn);
    };
    rt::spawn(rt::TaskClass::Handshake, run).detach();
    result.await.map_err(|_| KerberosError::Refused("the broker is stopping"))
}
