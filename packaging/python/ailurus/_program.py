"""Finds the program that was installed with this package."""

import functools
import pathlib

from ._errors import StartError


@functools.cache
def find_program() -> pathlib.Path:
    """Returns the path of the program `ailurus` of this package.

    PATH is not used. It lacks the program if the virtual environment is not activated, and it may
    have another version.
    """
    # This import takes longer than all others, and a test without a broker does not need it.
    import importlib.metadata

    # After `pip install --target`, the program lies here, and the recorded path is wrong.
    candidates = [pathlib.Path(__file__).parent.parent / "bin" / "ailurus"]
    for distribution in importlib.metadata.distributions(name="ailurus"):
        candidates += [pathlib.Path(file.locate()) for file in distribution.files or [] if file.name == "ailurus"]
    for path in candidates:
        if path.is_file():
            return path.resolve()
    raise StartError("the program `ailurus` of this package is missing; run `pip install .` in a clone of Ailurus")
