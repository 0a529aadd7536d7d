"""The figure of `cargo xtask bench proxy`."""
