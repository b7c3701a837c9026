"""The system's certificate authorities, for the OpenSSL that the wheel brings."""

import os
from pathlib import Path

_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
            "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem")


def find_system_certificates() -> None:
    """Sets SSL_CERT_FILE, as the portable program does, unless the environment names certificates already."""
    if not (Path(__file__).parents[1] / "_libraries").is_dir() or os.environ.get("SSL_CERT_DIR"):
        return
    if bundle := next(filter(os.path.isfile, _BUNDLES), None):
        os.environ.setdefault("SSL_CERT_FILE", bundle)
