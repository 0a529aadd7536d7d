"""The figures of `cargo xtask bench operating`."""
