"""The workloads of the comparison, one module each. `run` lists them in their order."""
