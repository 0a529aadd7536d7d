"""The figures of `cargo xtask bench tables`."""
