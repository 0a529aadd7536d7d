"""The figures of `bench/cluster`."""
