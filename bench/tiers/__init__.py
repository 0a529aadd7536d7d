"""The figures of bench/tiered."""
