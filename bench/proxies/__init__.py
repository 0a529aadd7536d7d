"""The figure of bench/proxy."""
