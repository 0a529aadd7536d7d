"""The figures of `cargo xtask bench tiered`."""
