//! The scheduler of a shard: task classes with CPU shares.
//!
//! Each task class has a number of shares. When a class has run for the time `t`, its virtual time
//! increases by `t / shares`. The ready class with the least virtual time runs next. A class that
//! was idle continues from the least virtual time of the ready classes. It can therefore not
//! accumulate unused time and then block the other classes.
//!
//! Invariants: ready classes divide the CPU time in proportion to their shares. Within a class,
//! tasks run in the order in which they were woken. In simulation, the seed decides which task runs
//! next.

use async_task::Runnable;
use std::collections::VecDeque;

/// Run time in nanoseconds after which tasks yield to inline calls and the driver, and inline calls
/// yield to tasks.
pub(crate) const QUOTA_NS: u64 = 200_000;

/// The class of a task, which determines its share of the CPU. The last four classes are
/// background: after 50 us of background work, the driver is polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum TaskClass {
    /// Client requests. 1000 shares.
    Kafka,
    /// Reads for fetch requests. 1000 shares.
    Fetch,
    /// Replication, and all other work that a commit depends on. 1000 shares.
    Raft,
    /// The controller, reconcilers and metadata. 300 shares.
    Cluster,
    /// Requests of operators, and metrics. 100 shares, background.
    Admin,
    /// Compaction, retention and draining. 100 shares, background.
    Compaction,
    /// Recovery after a crash or after a replica was moved. 50 shares, background.
    Recovery,
    /// TLS handshakes, and requests of clients that are not authenticated yet. 200 shares,
    /// background.
    Handshake,
}

/// Number of task classes.
pub(crate) const TASK_CLASSES: usize = 8;

impl TaskClass {
    /// All task classes, in the order of their numbers.
    pub const ALL: [TaskClass; TASK_CLASSES] = [
        TaskClass::Kafka,
        TaskClass::Fetch,
        TaskClass::Raft,
        TaskClass::Cluster,
        TaskClass::Admin,
        TaskClass::Compaction,
        TaskClass::Recovery,
        TaskClass::Handshake,
    ];

    /// Returns the share of the CPU that this class gets while other classes are ready too.
    pub fn shares(self) -> u64 {
        match self {
            TaskClass::Kafka | TaskClass::Fetch | TaskClass::Raft => 1000,
            TaskClass::Cluster => 300,
            TaskClass::Handshake => 200,
            TaskClass::Admin | TaskClass::Compaction => 100,
            TaskClass::Recovery => 50,
        }
    }

    /// Returns true if the driver must be polled after 50 us of tasks of this class.
    pub fn is_background(self) -> bool {
        self as u8 >= TaskClass::Admin as u8
    }

    /// Returns the lower-case name for logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            TaskClass::Kafka => "kafka",
            TaskClass::Fetch => "fetch",
            TaskClass::Raft => "raft",
            TaskClass::Cluster => "cluster",
            TaskClass::Admin => "admin",
            TaskClass::Compaction => "compaction",
            TaskClass::Recovery => "recovery",
            TaskClass::Handshake => "handshake",
        }
    }
}

#[derive(Default)]
struct Queue {
    ready: VecDeque<Runnable>,
    /// Run time in nanoseconds, times 1000, divided by the shares.
    virtual_time: u64,
}

/// The ready tasks of one shard.
#[derive(Default)]
pub(crate) struct RunQueues {
    classes: [Queue; TASK_CLASSES],
    /// The least virtual time at which a class was last picked. Never decreases.
    min_virtual_time: u64,
    ready: usize,
}

impl RunQueues {
    /// Appends a task that was woken.
    pub(crate) fn push(&mut self, class: TaskClass, task: Runnable) {
        let queue = &mut self.classes[class as usize];
        if queue.ready.is_empty() {
            queue.virtual_time = queue.virtual_time.max(self.min_virtual_time);
        }
        queue.ready.push_back(task);
        self.ready += 1;
    }

    /// Removes and returns the next task by virtual time.
    pub(crate) fn pick(&mut self) -> Option<(TaskClass, Runnable)> {
        let class = TaskClass::ALL
            .into_iter()
            .filter(|class| !self.classes[*class as usize].ready.is_empty())
            .min_by_key(|class| self.classes[*class as usize].virtual_time)?;
        let queue = &mut self.classes[class as usize];
        self.min_virtual_time = self.min_virtual_time.max(queue.virtual_time);
        self.ready -= 1;
        Some((class, queue.ready.pop_front().expect("the queue was not empty")))
    }

    /// Removes and returns the ready task at position `place`, counted through all classes. For
    /// simulation.
    #[cfg(feature = "sim")]
    pub(crate) fn take_nth(&mut self, mut place: usize) -> (TaskClass, Runnable) {
        for class in TaskClass::ALL {
            let ready = &mut self.classes[class as usize].ready;
            if place < ready.len() {
                self.ready -= 1;
                return (class, ready.remove(place).expect("the place is below the length of the queue"));
            }
            place -= ready.len();
        }
        panic!("fewer ready tasks than counted");
    }

    /// Charges `ns` nanoseconds of run time to `class`.
    pub(crate) fn charge(&mut self, class: TaskClass, ns: u64) {
        self.classes[class as usize].virtual_time += ns * 1000 / class.shares();
    }

    /// Charges `ns` nanoseconds of run time to a class that was not picked. The inline part of a
    /// call from another shard runs without being a task.
    pub(crate) fn charge_unpicked(&mut self, class: TaskClass, ns: u64) {
        let queue = &mut self.classes[class as usize];
        if queue.ready.is_empty() {
            queue.virtual_time = queue.virtual_time.max(self.min_virtual_time);
        }
        // The minimum advances too. Otherwise a class that becomes ready later would start far
        // behind and block this one.
        let ready = self.classes.iter().filter(|queue| !queue.ready.is_empty()).map(|queue| queue.virtual_time);
        let least = ready.fold(self.classes[class as usize].virtual_time, u64::min);
        self.min_virtual_time = self.min_virtual_time.max(least);
        self.charge(class, ns);
    }

    /// Returns the number of ready tasks.
    pub(crate) fn ready(&self) -> usize {
        self.ready
    }

    /// Removes and returns all tasks, so that the caller can drop them after its borrow has ended.
    pub(crate) fn take_all(&mut self) -> Vec<Runnable> {
        self.ready = 0;
        self.classes.iter_mut().flat_map(|queue| std::mem::take(&mut queue.ready)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nothing() -> Runnable {
        let (runnable, task) = async_task::spawn(async {}, |_| ());
        task.detach();
        runnable
    }

    #[test]
    fn time_is_divided_by_shares() {
        let mut queues = RunQueues::default();
        let mut ran = [0u32; TASK_CLASSES];
        for _ in 0..1_100 {
            queues.push(TaskClass::Kafka, nothing());
            queues.push(TaskClass::Compaction, nothing());
        }
        for _ in 0..1_100 {
            let (class, _) = queues.pick().expect("ready");
            queues.charge(class, 10_000);
            ran[class as usize] += 1;
        }
        let ratio = f64::from(ran[TaskClass::Kafka as usize]) / f64::from(ran[TaskClass::Compaction as usize]);
        assert!((9.0..11.0).contains(&ratio), "1000 shares against 100: {ratio}");
    }

    #[test]
    fn unpicked_work_is_charged_and_raises_the_minimum() {
        let mut queues = RunQueues::default();
        for _ in 0..1000 {
            queues.charge_unpicked(TaskClass::Kafka, 100_000);
        }
        let mut ran = [0u32; TASK_CLASSES];
        for _ in 0..20 {
            queues.push(TaskClass::Kafka, nothing());
            queues.push(TaskClass::Raft, nothing());
        }
        for _ in 0..20 {
            let (class, _) = queues.pick().expect("ready");
            queues.charge(class, 100_000);
            ran[class as usize] += 1;
        }
        assert!((9..=11).contains(&ran[TaskClass::Kafka as usize]), "both get half: {ran:?}");
        // While another class is ready, the charged time counts against the tasks of this class.
        for _ in 0..9 {
            queues.charge_unpicked(TaskClass::Kafka, 100_000);
        }
        let next: Vec<TaskClass> = (0..8)
            .map(|_| {
                let (class, _) = queues.pick().expect("ready");
                queues.charge(class, 100_000);
                class
            })
            .collect();
        assert!(next[1..].iter().all(|class| *class == TaskClass::Raft), "{next:?}");
    }

    #[test]
    fn an_idle_class_accumulates_no_time() {
        let mut queues = RunQueues::default();
        for _ in 0..100 {
            queues.push(TaskClass::Raft, nothing());
            let (class, _) = queues.pick().expect("ready");
            queues.charge(class, 1_000_000);
        }
        let mut kafka = 0;
        for _ in 0..10 {
            queues.push(TaskClass::Kafka, nothing());
            queues.push(TaskClass::Raft, nothing());
        }
        for _ in 0..10 {
            let (class, _) = queues.pick().expect("ready");
            queues.charge(class, 1_000_000);
            kafka += u32::from(class == TaskClass::Kafka);
        }
        assert!((4..=6).contains(&kafka), "both get half, the newcomer had {kafka} of 10");
    }
}
