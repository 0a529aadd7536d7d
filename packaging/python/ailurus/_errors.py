"""The exceptions of this package."""


class Error(Exception):
    """A broker has failed. The text ends with the broker's log, if there is one."""


class StartError(Error):
    """A broker has not started, for example because a setting is wrong."""
