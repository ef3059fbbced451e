"""The users and the self-signed certificate of one cluster."""

import secrets
import subprocess
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from .errors import HarnessError
from .network import HOST


class User(Enum):
    """A client of the API server. The value is its user name, and starts its user agent."""

    ADMIN = "admin"
    APP = "storefront"
    IMPORTER = "importer"
    ARCHIVER = "archiver"
    # Has no RBAC binding, so the authorization webhook decides each of its requests.
    EXTERNAL = "external"


@dataclass(frozen=True)
class Credentials:
    """The bearer tokens, and one key pair for TLS and for service account tokens."""

    certificate: Path
    key: Path
    tokens: dict[User, str]

    def token_csv(self) -> str:
        """Returns the contents of the API server's `--token-auth-file`."""
        lines = []
        for user, token in self.tokens.items():
            group = "system:masters" if user is User.ADMIN else "clients"
            lines.append(f"{token},{user.value},{user.value},{group}\n")
        return "".join(lines)


def create_credentials(directory: Path) -> Credentials:
    certificate = directory / "certificate.pem"
    key = directory / "key.pem"

    command = ["openssl", "req", "-x509", "-nodes", "-subj", "/CN=raftlens-test"]
    command += ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    command += ["-addext", f"subjectAltName=IP:{HOST}"]
    command += ["-keyout", str(key), "-out", str(certificate)]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise HarnessError(
            f"openssl did not write {certificate}; use version 1.1.1 or later:\n{result.stderr}"
        )

    tokens = {user: secrets.token_hex() for user in User}
    return Credentials(certificate, key, tokens)
