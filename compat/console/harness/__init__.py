"""What the tests of the console use: clusters, a client of the API, and a page in Chromium."""

from .api import Api, Refusal
from .browser import Console
from .cluster import Cluster
from .values import MARKUP, TOKENS, eventually, unique

__all__ = ["MARKUP", "TOKENS", "Api", "Cluster", "Console", "Refusal", "eventually", "unique"]
