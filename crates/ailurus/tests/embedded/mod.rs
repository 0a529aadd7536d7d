//! Embedded brokers inside tokio, which the crate `broker` itself may not import.

use ailurus_broker::embedded::EmbeddedCluster;

#[test]
fn a_task_of_tokio_starts_restarts_and_drops_a_broker() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let task = runtime.spawn(async {
        let mut cluster = EmbeddedCluster::start(1).unwrap();
        let address = cluster.bootstrap_servers().to_owned();
        let is_listening = async || tokio::net::TcpStream::connect(&address).await.is_ok();
        assert!(is_listening().await);
        cluster.stop_broker(1).unwrap();
        assert!(!is_listening().await);
        cluster.start_broker(1).unwrap();
        assert!(is_listening().await);
    });
    runtime.block_on(task).unwrap();
}
