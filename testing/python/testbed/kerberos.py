"""MIT's KDC on a port of the loopback, with its own database and krb5.conf, and without DNS."""

import os
import socket
import subprocess
from pathlib import Path
from typing import Self

from testbed.ports import free_port
from testbed.process import Server

REALM = "MOLDAU.TEST"
LOGIN_MODULE = "com.sun.security.auth.module.Krb5LoginModule required"


class Kdc(Server):
    """Programs find it through `environment`, which also keeps them from this machine's keytab and ticket cache."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True)
        super().__init__("the KDC", folder / "kdc.log")
        self.folder = folder
        self.port = free_port()
        self.config = folder / "krb5.conf"
        self.config.write_text(f"""[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
{REALM} = {{
  kdc = 127.0.0.1:{self.port}
}}
""")
        (folder / "kdc.conf").write_text(f"""[realms]
{REALM} = {{
  kdc_listen = 127.0.0.1:{self.port}
  kdc_tcp_listen = 127.0.0.1:{self.port}
  database_name = {folder}/principals
  key_stash_file = {folder}/stash
  max_renewable_life = 1d
  supported_enctypes = aes256-cts-hmac-sha1-96:normal
}}
[logging]
default = FILE:{self.log}
""")
        self.environment = {
            "KRB5_CONFIG": str(self.config),
            "KRB5_KDC_PROFILE": str(folder / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{folder}/tickets",
            "KRB5_KTNAME": f"FILE:{folder}/default.keytab",
            "KRB5_CLIENT_KTNAME": f"FILE:{folder}/default-client.keytab",
            "KRB5RCACHEDIR": str(folder),
            "PATH": f"{os.environ['PATH']}:/usr/sbin",
        }
        self.run("kdb5_util", "create", "-s", "-P", "master-secret")

    def run(self, *words: object) -> None:
        done = subprocess.run([str(word) for word in words], env=os.environ | self.environment, capture_output=True,
                              text=True, check=False)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"

    def keytab(self, name: str) -> Path:
        return self.folder / f"{name.replace('/', '-')}.keytab"

    def add(self, name: str, *options: str) -> Path:
        """Creates a principal, and returns its keytab."""
        self.run("kadmin.local", "addprinc", "-randkey", *options, name)
        return self.rotate(name)

    def rotate(self, name: str) -> Path:
        """Gives a principal a new key, and replaces its keytab by one without the old key."""
        new = self.folder / "new.keytab"
        self.run("kadmin.local", "ktadd", "-k", new, name)
        return new.rename(self.keytab(name))

    def jaas(self, name: str) -> str:
        return f'{LOGIN_MODULE} useKeyTab=true storeKey=true keyTab="{self.keytab(name)}" principal="{name}@{REALM}";'

    def logins_of(self, name: str) -> int:
        """How many ticket-granting tickets that principal has got, renewals included."""
        return self.log_text().count(f"{name}@{REALM} for krbtgt/{REALM}@{REALM}\n")

    def launch(self) -> Self:
        return self.spawn(["krb5kdc", "-n"], env=os.environ | self.environment)

    def is_ready(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0
