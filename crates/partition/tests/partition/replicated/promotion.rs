//! A promoted copy gives no offset of its source to another record.

use ailurus_model::Offset;
use ailurus_partition::{MirrorRole, MirrorSeal};

use super::cluster::{Cluster, Net, Setup};
use super::records::Batch;

#[test]
fn the_next_leader_ends_an_interrupted_seal_at_the_end_of_the_source() {
    let mut cluster = Cluster::new(1, Setup { nodes: 1, founders: 1, ..Setup::new(Net::ByHand) });
    cluster.run(0, 0, async |partition| {
        let (mirror, replica) = (partition.mirror(), partition.replica());
        mirror.set_role(Some(MirrorRole { epoch: 1, is_promoted: false }));
        mirror.begin(1).unwrap();
        mirror.fill_to(Offset(3)).unwrap();
        mirror.set_role(Some(MirrorRole { epoch: 1, is_promoted: true }));
        let first = replica.log().frontiers().appended.next();
        mirror.seal(Offset(10)).unwrap();

        // Only the first entry of the seal survives, and the next leader cannot ask the source.
        replica.resign();
        replica.truncate_suffix(first.next()).await.unwrap();
        partition.lead().await.unwrap();
        assert_eq!((mirror.logged_seal(), replica.next_offset()), (None, Offset(3)));
        mirror.seal(Offset::ZERO).unwrap();
        assert_eq!(mirror.logged_seal(), Some(MirrorSeal { copied_end: Offset(3), end: Offset(10) }));
    });
    assert_eq!(cluster.append(0, 0, &Batch::plain(1)).base, Offset(10));
}
