"""The benchmark `cargo xtask bench startup`."""
