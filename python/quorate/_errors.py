"""Exceptions."""


class Error(Exception):
    """The cluster cannot be started, has ended, or cannot do what was asked."""


class InvalidError(Error, ValueError):
    """An argument is invalid: an unknown node, or a file with an error."""


class StateError(Error):
    """The cluster's state does not permit the operation: the node is down."""


class NeedsSimulationError(InvalidError, StateError):
    """Only the simulation can do this, and the cluster has real daemons. `--quorate-real` skips such a test."""


class WaitTimeoutError(Error, TimeoutError):
    """A wait has timed out."""


class NotExaminedWarning(UserWarning):
    """A cluster has stopped without examining a part of its scenario, or with a doubt about a program."""
