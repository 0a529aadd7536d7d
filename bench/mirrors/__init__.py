"""The figures of `cargo xtask bench mirror`."""
