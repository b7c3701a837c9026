"""The drivers of Java, Go and Node.js, with PostgreSQL as the reference."""

import os
import shutil
from pathlib import Path

from reference_cases import ReferenceTest, run_client
from testbed import install

CLIENTS = Path(__file__).resolve().with_name("clients")
HOME = install.PEERS / "serve-clients"


class DriverTest(ReferenceTest):
    def test_pgjdbc(self):
        def build():
            install.copy_dependencies(CLIENTS / "pom.xml", HOME / "java")
            install.javac(HOME / "java", f"{HOME}/java/lib/*", CLIENTS / "ReadKinds.java")

        install.step("serve-java", [CLIENTS / "pom.xml", CLIENTS / "ReadKinds.java"], build)
        self.compare(
            lambda **login: run_client(
                "java",
                *install.QUICK_JVM,
                "-Duser.timezone=Europe/Prague",
                "-cp",
                f"{HOME}/java:{HOME}/java/lib/*",
                "ReadKinds",
                **login,
            )
        )

    def test_pgx(self):
        environment = dict(os.environ, GOFLAGS="-trimpath", GOTOOLCHAIN="local", CGO_ENABLED="0")
        install.step(
            "serve-go",
            sorted((CLIENTS / "go").iterdir()),
            lambda: install.run(install.go(), "build", "-o", HOME / "pgx", ".", cwd=CLIENTS / "go", env=environment),
        )
        self.compare(lambda **login: run_client(HOME / "pgx", **login))

    def test_node_postgres(self):
        files = [CLIENTS / "package.json", CLIENTS / "read_kinds.js"]

        def build():
            (HOME / "node").mkdir(parents=True, exist_ok=True)
            for file in files:
                shutil.copy(file, HOME / "node")
            install.npm_install(HOME / "node")

        install.step("serve-node", files, build)
        self.compare(lambda **login: run_client(install.node(), HOME / "node" / "read_kinds.js", **login))
