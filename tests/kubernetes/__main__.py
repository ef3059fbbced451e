"""The command line of the Kubernetes test, which .ci/kubernetes runs."""

import argparse
import os
import shutil
import signal
import sys
from pathlib import Path

from .check import check_all
from .cluster import Programs
from .errors import HarnessError
from .recording import record_all


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/kubernetes", allow_abbrev=False)
    parser.add_argument(
        "directory",
        nargs="?",
        type=Path,
        default="target/kubernetes",
        help="directory of the recordings (default: %(default)s)",
    )
    parser.add_argument("--check-only", action="store_true", help="check existing recordings")
    return parser.parse_args()


def program(variable: str) -> Path:
    """Returns the absolute path of the binary that an environment variable names."""
    name = os.environ.get(variable, "")
    path = shutil.which(name)
    if path is None:
        raise HarnessError(f"{variable} is {name!r}; set it to the path of an executable")
    return Path(path).absolute()


def main() -> int:
    arguments = parse_arguments()
    directory = arguments.directory.absolute()
    raftlens = program("RAFTLENS")

    if not arguments.check_only:
        etcd = program("RAFTLENS_ETCD_36")
        api_server = program("RAFTLENS_KUBE_APISERVER")
        record_all(Programs(raftlens, etcd, api_server), directory)

    return 0 if check_all(raftlens, directory) else 1


if __name__ == "__main__":
    # Unwind as on Ctrl-C, which stops the cluster.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    signal.signal(signal.SIGHUP, signal.default_int_handler)
    try:
        sys.exit(main())
    except HarnessError as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit("interrupted")
