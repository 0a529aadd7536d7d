"""The suite `wheel`. Without this file, an import would find the package `wheel` of PyPI."""
