//! The ways in which a record fails, and what follows them.

use ailurus_wire::share_fetch::ShareFetchRequest;

use super::*;
use crate::compression::once;
use crate::share_member::{ACCEPT, RELEASE, shown};

#[test]
fn each_way_to_fail_ends_in_the_queue_with_its_cause() {
    once(SMALL, async |broker| {
        let (mut a, mut b) = (begin(broker, 5).await, Member::at("localhost", "b").await);
        broker.create(QUEUE, 1, &[ENABLED]).await;
        assert_eq!(a.fetch(5).await, "0:0-4#1");
        assert_eq!(a.acknowledge(&[(0, 0, REJECT), (1, 3, RELEASE), (4, 4, ACCEPT)]).await, OK);
        assert_eq!(a.fetch(1).await, "0:1-1#2");
        assert_eq!(a.acknowledge(&[(1, 1, RELEASE)]).await, OK);
        assert_eq!(b.fetch(1).await, "0:2-2#2");
        b.epoch = -1;
        assert_eq!(b.acknowledge(&[(0, 0, ACCEPT)]).await, OK, "the session ends");
        assert_eq!(a.fetch(1).await, "0:3-3#2");
        rt::sleep(SECOND).await;
        assert_eq!(a.offsets().await, [(3, 1)], "one lock is left to expire");
        rt::sleep(30 * SECOND).await;
        until_finished(&a).await;
        let letters = letters(&a, 0).await;
        assert_eq!(headers(&letters, "offset"), ["0", "1", "2", "3"]);
        assert_eq!(headers(&letters, "delivery.count"), ["1", "2", "2", "2"]);
        assert_eq!(headers(&letters, "message"), [REJECTED, EXHAUSTED, EXHAUSTED, EXHAUSTED]);
        assert_eq!(finding(&a).await, None);
    });
}

#[test]
fn the_partition_is_that_of_the_record_modulo_those_of_the_queue() {
    once(SMALL, async |broker| {
        broker.create("t", 3, &[]).await;
        broker.create(QUEUE, 2, &[ENABLED]).await;
        let mut a = join().await;
        for partition in 0..3 {
            broker.produce("t", partition, &[(None, b"value")]).await;
        }
        for _ in 0..2 {
            assert_eq!(a.fetch(3).await.split(' ').count(), 3);
            rt::sleep(31 * SECOND).await;
        }
        until_finished(&a).await;
        let mut first = headers(&letters(&a, 0).await, "partition");
        first.sort();
        assert_eq!(first, ["0", "2"]);
        assert_eq!(headers(&letters(&a, 1).await, "partition"), ["1"]);
    });
}

#[test]
fn a_record_of_the_queue_itself_gets_no_dead_letter() {
    once(&[("offsets.topic.num.partitions", "1"), ("errors.deadletterqueue.topic.name.prefix", "")], async |broker| {
        let mut a = begin(broker, 2).await;
        broker.alter("t", ENABLED.0, "true").await;
        a.configure(NAME, "t").await;
        reject(&mut a, 0, 1).await;
        until_finished(&a).await;
        assert_eq!((a.offsets().await, finding(&a).await), (vec![(2, 0)], None));
    });
}

#[test]
fn the_delay_doubles_up_to_its_limit_and_its_end_wakes_a_fetch() {
    once(SMALL, async |broker| {
        let mut a = begin(broker, 1).await;
        a.configure("share.delivery.count.limit", "5").await;
        a.configure("share.redelivery.delay.ms", "2000").await;
        a.configure("share.redelivery.delay.max.ms", "7000").await;
        assert_eq!(a.fetch(1).await, "0:0-0#1");
        for (delivery, seconds) in [(2, 2.0), (3, 4.0), (4, 7.0), (5, 7.0)] {
            let released_at = rt::now();
            assert_eq!(a.acknowledge(&[(0, 0, RELEASE)]).await, OK);
            let request = ShareFetchRequest { max_wait_ms: 20_000, min_bytes: 1, ..a.request(1) };
            assert_eq!(shown(&a.call(2, &request).await), format!("0:0-0#{delivery}"));
            assert_eq!(released_at.elapsed().as_secs_f64().round(), seconds, "virtual time");
        }
    });
}
