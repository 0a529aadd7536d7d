"""The steps of the suite `schemas`. ../README.md describes them."""
