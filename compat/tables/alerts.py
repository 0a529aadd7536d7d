"""Checks with promtool that each alert about tables fires for its fault, and for no other."""

import json
import sys
import tempfile

from driver import tools
from driver.options import Options

#: The samples of a healthy table for each minute, in promtool's notation. Its losses are old.
HEALTHY = {"stopped": "0x60", "waiting": "0x60", "backfilling": "0x60", "lag_seconds": "900x60", "rejected_records": "3x60", "missed_records": "3x60"}
#: The samples that differ from these, and the alert that fires in the last minute.
CASES: list[tuple[dict[str, str], str | None]] = [
    ({}, None),
    ({"stopped": "1x60"}, "Stopped"),
    ({"waiting": "1x60"}, "Waiting"),
    ({"waiting": "0x57 1x2"}, None),
    ({"lag_seconds": "0+60x60"}, "Behind"),
    ({"lag_seconds": "0+60x60", "backfilling": "1x60"}, None),
    ({"rejected_records": "3x55 4x4"}, "RejectsRecords"),
    ({"rejected_records": "3x55 1x4"}, None),
    ({"missed_records": "3x55 4x4"}, "MissesRecords"),
]


def _test(samples: dict[str, str], alert: str | None) -> dict[str, object]:
    series = [{"series": f'ailurus_table_{name}{{job="ailurus",topic="t"}}', "values": values} for name, values in samples.items()]
    firing = [{"labels": f'{{alertname="AilurusTable{alert}"}}', "value": 1}] if alert else []
    query = 'count by (alertname) (ALERTS{alertstate="firing",topic="t"})'
    return {"interval": "1m", "input_series": series, "promql_expr_test": [{"expr": query, "eval_time": "60m", "exp_samples": firing}]}


def check(_: Options) -> None:
    rules = tools.ROOT / "docs" / "operations" / "alerts.yml"
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"rule_files": [str(rules)], "tests": [_test(HEALTHY | samples, alert) for samples, alert in CASES]}, file)
        file.flush()
        tools.run(sys.stdout, "promtool", "test", "rules", file.name)
