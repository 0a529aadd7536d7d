"""The steps of the suite `schemas`. compat/README.md describes them."""
