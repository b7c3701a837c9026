"""Certificates for tests with real processes, made by the `openssl` command.

    authority = Authority(folder)
    broker = authority.issue("broker")  # for localhost and 127.0.0.1
    broker.certificate, broker.key, broker.pem, broker.pkcs12, authority.certificate

Java reads `pkcs12` as a key store (type PKCS12, password PASSWORD) and `authority.certificate` as a trust store (type PEM).
"""

import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

PASSWORD = "store-secret"
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


def openssl(*arguments: str | Path) -> None:
    done = subprocess.run(["openssl", *arguments], capture_output=True, text=True, timeout=120, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"openssl {arguments[0]} failed: {done.stderr}")


@dataclass(frozen=True)
class Identity:
    certificate: Path
    key: Path
    pem: Path  # The key and the certificate in one file.
    pkcs12: Path


class Authority:
    def __init__(self, folder: Path, name: str = "ca") -> None:
        self.folder = folder
        self.certificate = folder / f"{name}.crt"
        self.key = folder / f"{name}.key"
        folder.mkdir(parents=True, exist_ok=True)
        openssl("req", "-x509", *NEW_KEY, "-subj", f"/CN=Test {name}", "-days", "3650", "-addext",
                "keyUsage=keyCertSign,cRLSign", "-keyout", self.key, "-out", self.certificate)

    def issue(self, name: str, subject: str = "", hosts: str = "DNS:localhost,IP:127.0.0.1", days: int = 365) -> Identity:
        """`subject` is written as "/O=Shop/CN=alice". With `days=-1` the certificate has expired."""
        made = Identity(*(self.folder / f"{name}.{suffix}" for suffix in ("crt", "key", "pem", "p12")))
        request = self.folder / f"{name}.csr"
        openssl("req", "-new", *NEW_KEY, "-utf8", "-subj", subject or f"/CN={name}", "-addext", f"subjectAltName={hosts}",
                "-keyout", made.key, "-out", request)
        if days < 0:
            self.sign_aged(request, made.certificate, 1 - days, days)
        else:
            openssl("x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key, "-days", str(days),
                    "-copy_extensions", "copy", "-out", made.certificate)
        openssl("pkcs12", "-export", "-in", made.certificate, "-inkey", made.key, "-certfile", self.certificate,
                "-name", name, "-passout", f"pass:{PASSWORD}", "-out", made.pkcs12)
        made.pem.write_text(made.key.read_text() + made.certificate.read_text())
        return made

    def issue_aged(self, name: str, subject: str, days_ago: float, days_left: float) -> Path:
        """Returns the file with the key and a certificate whose validity began in the past."""
        made = self.issue(name, subject)
        self.sign_aged(self.folder / f"{name}.csr", made.certificate, days_ago, days_left)
        made.pem.write_text(made.key.read_text() + made.certificate.read_text())
        return made.pem

    def sign_aged(self, request: Path, certificate: Path, days_ago: float, days_left: float) -> None:
        """Uses `openssl ca`, because newer versions of `openssl x509` refuse a negative number of days."""
        index, config = request.with_suffix(".index"), request.with_suffix(".cnf")
        index.write_text("")
        config.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\nserial={index}.serial\ndefault_md=sha256\n"
                          "copy_extensions=copy\npolicy=names\n[names]\ncommonName=supplied\n")
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86_400))
                      for days in (-days_ago, days_left))
        openssl("ca", "-batch", "-notext", "-rand_serial", "-config", config, "-outdir", self.folder,
                "-cert", self.certificate, "-keyfile", self.key, "-in", request,
                "-startdate", start, "-enddate", end, "-out", certificate)
