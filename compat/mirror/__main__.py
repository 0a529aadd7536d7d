"""Tests mirrors with Apache Kafka as the source. compat/README.md describes the steps."""

import argparse
import pathlib

from . import move, old

SUITES = {"mirror": move.run, "mirror-old": old.run}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", choices=SUITES)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--shards", type=int, required=True)
    parser.add_argument("--rounds", type=int, required=True)
    options = parser.parse_args()
    SUITES[options.suite](options)


if __name__ == "__main__":
    main()
