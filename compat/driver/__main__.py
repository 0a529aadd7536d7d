"""The main program of each process that `Options.call` starts."""

import pkgutil
import sys

from .options import Options

_, function, options = sys.argv
pkgutil.resolve_name(function)(Options.decode(options))
