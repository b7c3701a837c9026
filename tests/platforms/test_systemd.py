"""Installs the Debian package under a real systemd, in a Podman container. Needs root.

MOLDAU_PACKAGE names a finished package `moldau`, which saves the build.
"""

import os
import subprocess
import time
import unittest
from pathlib import Path

from testbed import ROOT
from testbed.node import TEMPORARY_FOLDER
from testbed.waiting import wait_until

from tests.platforms import roots
from tests.platforms.podman import Podman

SERVICES = {"moldau": "server", "moldau-connect": "connect", "moldau-mirror": "mirror"}
LAST_RELEASE_WITH_PRIVATE_TMP = "47a3b7bb"
# The root has this machine's programs and libraries, through overlays. Podman would copy a whole root's /tmp into memory.
MAKE_ROOT = """
mkdir -p $1/root; cd $1/root
mkdir -p var/log home root; mkdir -m 1777 tmp var/tmp
ln -s usr/bin usr/sbin usr/lib usr/lib64 .; ln -s /run var/run
for name in usr etc var/lib/dpkg; do
  mkdir -p $name $1/$name/upper $1/$name/work
  mount -t overlay -o lowerdir=/$name,upperdir=$1/$name/upper,workdir=$1/$name/work overlay $name
done
rm -rf ./etc/systemd/system ./etc/hosts ./etc/fstab
mkdir ./etc/systemd/system
"""
package = None


def setUpModule():
    global package
    roots.install_packages("systemd")
    if "MOLDAU_PACKAGE" not in os.environ:
        subprocess.run([ROOT / "dev", "package"], check=True)
    package = Path(os.environ.get("MOLDAU_PACKAGE") or next(ROOT.glob("build/release/packages/moldau_*.deb"))).resolve()


class Machine(unittest.TestCase):
    def setUp(self):
        self.podman = self.enterContext(Podman()).start()
        self.podman.run("sh", "-ec", MAKE_ROOT, "sh", self.podman.folder / "machine")
        self.podman.run("podman", "run", "--detach", "--name=machine", "--network=none", "--systemd=always",
                        "--cap-add=SYS_ADMIN", f"--volume={package}:/moldau.deb:ro", "--rootfs",
                        self.podman.folder / "machine/root", "/lib/systemd/systemd", "--unit=basic.target")
        wait_until("systemd has started", lambda: self.try_shell("systemctl is-active basic.target").returncode == 0)

    def try_shell(self, script, *arguments):
        return self.podman.try_run("podman", "exec", "machine", "bash", "-eo", "pipefail", "-c", script, "bash", *arguments)

    def shell(self, script, *arguments):
        done = self.try_shell(script, *arguments)
        if done.returncode != 0:
            self.fail(f"{script}\n{done.stdout}\n{self.try_shell('journalctl -o cat -n 40').stdout}")
        return done.stdout

    def install(self, file="/moldau.deb"):
        self.shell(f"dpkg --force-confold --force-depends --force-unsafe-io --no-triggers --install {file}")

    def configure(self, name, *lines):
        self.shell(f"printf '%s\\n' \"$@\" >>/etc/moldau/{name}.properties", *lines)

    def add_drop_in(self, *lines):
        self.shell("mkdir -p /etc/systemd/system/moldau.service.d; "
                   "printf '%s\\n' '[Service]' \"$@\" >/etc/systemd/system/moldau.service.d/own.conf; "
                   "systemctl daemon-reload", *lines)

    def show(self, name, service="moldau"):
        return self.shell(f"systemctl show --value --property={name} {service}").strip()

    def journal(self, priority, service="moldau"):
        return self.shell(f"journalctl --sync; journalctl -o cat -u {service} -p {priority}..{priority}")

    def assert_restart_keeps_records(self):
        self.assertEqual(self.shell("systemctl restart moldau; moldau consume orders -e | wc -l"), "100\n")


class Package(Machine):
    def setUp(self):
        super().setUp()
        self.install()

    def test_data_in_a_temporary_folder_survives_a_restart_and_gets_a_warning(self):
        for folder in ("/tmp/kraft-combined-logs", "/var/tmp/kafka"):
            self.configure("server", f"log.dirs={folder}")
            self.shell("systemctl restart moldau; seq 100 | moldau produce orders")
            self.assert_restart_keeps_records()
            self.assertIn(f"{folder} {TEMPORARY_FOLDER}: the system may", self.journal("warning"))
            self.assertIn(f"Serving, but {folder} {TEMPORARY_FOLDER}", self.show("StatusText"))
            self.assertEqual(self.shell(f"find {folder} -perm /o=rwx"), "")

        self.configure("server", "log.dirs=/tmp/a disk/data")
        self.shell("install -d -o moldau /disk '/tmp/a disk'; mount --bind /disk '/tmp/a disk'; systemctl restart moldau")
        self.assertEqual(self.show("StatusText"), "Serving")

        self.add_drop_in("PrivateTmp=true")
        self.shell("systemctl restart moldau")
        self.assertIn("systemd deletes it whenever this service stops", self.show("StatusText"))

    def test_a_failed_start_is_reported_with_its_cause_as_an_error(self):
        def assert_start_fails(service, cause):
            self.assertNotEqual(self.try_shell(f"systemctl start {service}").returncode, 0, service)
            self.shell(f"systemctl stop {service}")
            self.assertIn(cause, self.journal("err", service))

        # ProtectHome and ProtectSystem refuse these folders.
        for folder in ("/home/kafka", "/usr/local/kafka"):
            self.shell(f"install -d -o moldau {folder}")
            self.configure("server", f"log.dirs={folder}")
            assert_start_fails("moldau", folder)
        self.configure("server", "num.partitions=many")
        assert_start_fails("moldau", "num.partitions")
        self.configure("connect", "offset.flush.interval.ms=often")
        assert_start_fails("moldau-connect", "offset.flush.interval.ms")
        assert_start_fails("moldau-mirror", "source")

    def test_each_service_is_ready_when_its_start_returns(self):
        self.shell("systemctl start moldau; curl --silent --fail --noproxy '*' localhost:9464/readyz")
        self.assertIn("moldau: ready", self.journal("info"))
        self.shell("systemctl start moldau-connect; curl --silent --fail --noproxy '*' 127.0.0.1:8083/connectors")
        self.shell("systemd-run --unit=source --service-type=notify --working-directory=/root moldau start --port 19092; "
                   "echo a | moldau -b localhost:19092 produce orders")
        self.configure("mirror", "source.bootstrap.servers=localhost:19092")
        self.shell("systemctl start moldau-mirror")
        self.assertIn("mirroring the cluster", self.journal("info", "moldau-mirror"))
        wait_until("the copy exists", lambda: "orders" in self.shell("moldau mirror status"))

        # A mirror that has nothing more to do isn't restarted, also after a later start.
        self.shell("moldau mirror promote --config /etc/moldau/mirror.properties --all")
        for start in (":", "systemctl start moldau-mirror"):
            self.shell(start)
            wait_until("the mirror has ended", lambda: self.show("ActiveState", "moldau-mirror") == "inactive")
            self.assertEqual(self.show("Result", "moldau-mirror"), "success")

    def test_a_frozen_broker_is_restarted_within_a_minute_but_its_worker_is_not(self):
        self.shell("systemctl start moldau moldau-connect; seq 100 | moldau produce orders")
        frozen, worker, frozen_at = self.show("MainPID"), self.show("MainPID", "moldau-connect"), time.monotonic()
        self.shell(f"kill -STOP {frozen}")
        wait_until("the broker is restarted", lambda: self.show("MainPID") not in (frozen, "0"), interval=1)
        self.assertLess(time.monotonic() - frozen_at, 60)
        self.assertEqual(self.shell("systemctl start moldau; moldau consume orders -e | wc -l"), "100\n")
        self.assertEqual(self.show("MainPID", "moldau-connect"), worker)

    def test_a_broker_or_worker_that_sighup_has_ended_is_restarted(self):
        self.shell("systemctl start moldau moldau-connect; seq 100 | moldau produce orders")
        for service in ("moldau-connect", "moldau"):
            self.shell(f"systemctl kill --signal=HUP {service}")
            wait_until(f"{service} is restarted", lambda one=service: self.show("NRestarts", one) == "1", interval=1)
            self.shell(f"systemctl start {service}")
        self.assertEqual(self.shell("moldau consume orders -e | wc -l"), "100\n")

    def test_the_first_node_of_a_cluster_lets_a_script_go_on_to_the_next(self):
        voters = "controller.quorum.voters=1@localhost:9093,2@localhost:19093"
        self.configure("server", voters)
        self.shell("systemctl start moldau")
        self.assertIn("Not serving yet", self.show("StatusText"))
        self.shell("systemd-run --unit=second --service-type=notify moldau start /etc/moldau/server.properties "
                   "--override node.id=2 --override log.dirs=/root/second "
                   "--override listeners=PLAINTEXT://localhost:19092,CONTROLLER://localhost:19093")
        wait_until("the first node serves", lambda: self.show("StatusText") == "Serving")
        self.assertEqual(self.show("NRestarts"), "0")

    def test_generated_files_secure_a_broker_that_has_run_before_and_its_worker(self):
        self.shell("systemctl start moldau; cd /root; moldau cluster generate secure --for-package --hosts localhost")
        self.shell("""cd /root/secure
            install -m 640 -g moldau node-1/* /etc/moldau/
            systemctl restart moldau
            moldau profile set secure --command-config admin.properties
            moldau profile use secure
            moldau user set connect --password-file connect.password
            moldau acl add connect --operation All --prefix --topic connect- --group connect-
            install -m 640 -g moldau-connect connect/* /etc/moldau/
            systemctl restart moldau-connect
            moldau connect status
            seq 100 | moldau produce orders""")
        self.assert_restart_keeps_records()
        status = "curl --silent --noproxy '*' --cacert /root/secure/ca.crt --output /dev/null --write-out '%{http_code}' $1"
        for url in ("https://localhost:8081/subjects", "https://localhost:8083/connectors"):
            self.assertEqual(self.shell(status, url), "401", url)

    def test_only_its_service_reads_a_file_and_a_purge_disables_the_units_but_keeps_the_data(self):
        for service, name in SERVICES.items():
            self.assertEqual(self.shell(f"stat -c %U:%G:%a /etc/moldau/{name}.properties"), f"root:{service}:640\n")
        self.shell(f"systemctl enable {' '.join(SERVICES)}; systemctl start moldau; seq 100 | moldau produce orders")
        self.shell("systemctl stop moldau; moldau log replay /var/lib/moldau/data; systemctl start moldau")
        self.shell("dpkg --no-triggers --purge moldau")
        self.assertEqual(self.shell("find /etc/systemd /run/systemd/system /etc -maxdepth 4 -name 'moldau*'"), "")
        self.assertEqual(self.shell("systemctl list-units --all --plain --no-legend 'moldau*.service'"), "")
        self.install()
        self.assert_restart_keeps_records()


class Upgrade(Machine):
    def install_release(self):
        """The release's units, files and scripts, around today's program."""
        self.shell("dpkg-deb --extract /moldau.deb /opt; mkdir -p /old/{DEBIAN,etc/moldau,lib/systemd/system,usr/bin}; "
                   "ln -s /opt/usr/bin/moldau /old/usr/bin")
        files = {"DEBIAN": ("conffiles", "postinst", "prerm", "postrm"),
                 "etc/moldau": [f"{name}.properties" for name in SERVICES.values()],
                 "lib/systemd/system": [f"{service}.service" for service in SERVICES]}
        for folder, names in files.items():
            for name in names:
                text = roots.output("git", "-C", ROOT, "show", f"{LAST_RELEASE_WITH_PRIVATE_TMP}:packaging/debian/{name}")
                self.shell(f'printf %s "$1" >/old/{folder}/{name}', text)
        self.shell('printf %s "$1" >/old/DEBIAN/control; chmod 755 /old/DEBIAN/p*; dpkg-deb --build /old /old.deb',
                   "Package: moldau\nVersion: 0.5.0\nArchitecture: all\nMaintainer: none\nDescription: released\n")
        self.install("/old.deb")

    def test_a_running_broker_keeps_the_data_in_its_private_tmp_and_its_operators_choices(self):
        self.install_release()
        self.configure("server", "log.dirs=/tmp/kraft-combined-logs,/var/tmp/more")
        self.shell("useradd --system --user-group kafka; chmod 600 /etc/moldau/mirror.properties")
        self.add_drop_in("User=kafka", "Group=kafka")
        self.shell("systemctl start moldau; moldau topic create orders -p 4; seq 100 | moldau produce orders")
        running = self.show("MainPID")
        self.install()
        # The release's program can't notify a watchdog.
        self.assertEqual((self.show("MainPID"), self.show("WatchdogUSec")), (running, "0"))
        self.assertEqual(self.shell("stat -c %G:%a /etc/moldau/{server,connect,mirror}.properties").split(),
                         ["kafka:640", "moldau-connect:640", "root:600"])
        self.assert_restart_keeps_records()
        self.assert_restart_keeps_records()
