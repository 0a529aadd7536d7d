"""The suite `security`: real clients and Kafka's tools with a secured cluster."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

import audit  # noqa: E402
import clients  # noqa: E402
import commands  # noqa: E402
import connections  # noqa: E402
import producers  # noqa: E402
import keystores  # noqa: E402
import quotas  # noqa: E402
import secured  # noqa: E402
from driver import tools  # noqa: E402

CHECKS = {
    "addresses": connections.check_addresses,
    "versions": connections.check_versions,
    "sessions": connections.check_sessions,
    "clients": clients.check,
    "commands": commands.check,
    "producers": producers.check,
    "keystores": keystores.check,
    "quotas": quotas.check,
    "audit": audit.check,
    "reload": connections.check_reload,
}

if __name__ == "__main__":
    tools.run(sys.stdout, sys.executable, "-m", "unittest", "test_slow_link", cwd=pathlib.Path(__file__).parent)
    with secured.started("security", secured.parse(), quotas.SETTINGS, audit.SETTINGS) as cluster:
        secured.run_checks(cluster, CHECKS)
