"""The figures of `cargo xtask bench cluster`."""
