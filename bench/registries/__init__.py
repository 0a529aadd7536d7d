"""The figures of `cargo xtask bench registry`."""
