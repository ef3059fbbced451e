"""The error that ends the test without a score."""


class HarnessError(Exception):
    """A cluster, fault or recording that is unusable, as opposed to a wrong report."""
