"""Runs Job.java, which writes numbers with Flink's exactly-once sink while its tasks fail. Brokers
are killed meanwhile. Each number must be committed once, and no transaction may stay open.
"""

import collections
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from driver import observe, scenarios, tools, transactions  # noqa: E402
from driver.cluster import Cluster  # noqa: E402

#: The job writes 100 records per second, so these outlast its planned failures.
RECORDS = 4000
BROKER_KILLS = 3
#: Long enough for the other brokers to elect new leaders.
DOWN_SECONDS = 3


def check(who: str, partitions: list[list[str]]) -> None:
    counts = collections.Counter(int(value) for values in partitions for value in values)
    missing, extra = sorted(set(range(RECORDS)) - set(counts)), sorted(counts - collections.Counter(range(RECORDS)))
    if missing or extra:
        raise tools.Failed(f"{who} missed {len(missing)} numbers {missing[:10]}, and found {len(extra)} too often {extra[:10]}")


def write(cluster: Cluster, naming: str) -> str:
    scenarios.create(cluster, "numbers", 3)
    words = ["Job", cluster.bootstrap, "numbers", RECORDS, naming.upper()]
    with transactions.Reader(cluster, "numbers") as reader, scenarios.Program(f"flink.{naming}.job", "flink", *words) as job:
        for turn in range(BROKER_KILLS):
            job.wait_for(f"planned failure {1 + 2 * turn}:", 240)
            scenarios.kill_broker(cluster, turn, "numbers", DOWN_SECONDS)
        observe.until(f"the job ends; see {job.log}", job.has_finished, 400)
        check("the concurrent reader", reader.finish())
    check("a later reader", transactions.read_committed(cluster, "numbers"))
    moments = re.findall(r"planned failure \d+: (\w+)", job.output())
    if set(moments) != {"OPEN", "PREPARED", "COMMITTED"}:
        raise tools.Failed(f"the tasks failed only at {moments}")
    return f"{RECORDS} records committed once, {len(moments)} failures of tasks and {BROKER_KILLS} kills of brokers"


if __name__ == "__main__":
    scenarios.main(
        "flink",
        {
            "incrementing": lambda cluster, _: write(cluster, "incrementing"),
            "pooling": lambda cluster, _: write(cluster, "pooling"),
        },
    )
