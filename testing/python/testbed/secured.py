"""One node with TLS, SCRAM, tokens and ACLs, whose schema registry and HTTP producers have the cluster's users."""

from collections.abc import Callable, Mapping
from pathlib import Path

from testbed import certificates
from testbed.identity import IdentityProvider
from testbed.node import Node
from testbed.ports import free_ports
from testbed.process import write_properties
from testbed.tool import Done, run

MODULES = "org.apache.kafka.common.security"


def password_of(user: str) -> str:
    return f"{user}'s sécret: 1"


class SecuredNode:
    """`tool` uses a plaintext listener, as a super user. The node itself and all other clients use `bootstrap`."""

    def __init__(self, folder: Path, add_cleanup: Callable[..., None],
                 properties: Mapping[str, object] | None = None) -> None:
        self.folder = folder
        self.authority = certificates.Authority(folder)
        self.provider = IdentityProvider(folder / "provider.key", add_cleanup)
        plain, controller, secure, registry, rest, admin = free_ports(6)
        self.bootstrap = f"127.0.0.1:{secure}"
        self.registry_url, self.rest_url = f"http://127.0.0.1:{registry}", f"http://127.0.0.1:{rest}"
        listeners = f"PLAINTEXT://127.0.0.1:{plain},CLIENT://{self.bootstrap}"
        trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate}
        self.node = Node("moldau", folder / "node", {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "CLIENT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.authority.issue("broker").pem,
            **trust,
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "listener.name.client.scram-sha-512.sasl.jaas.config":
                f'{MODULES}.scram.ScramLoginModule required username="node" password="node-secret";',
            "listener.name.client.oauthbearer.sasl.server.callback.handler.class":
                f"{MODULES}.oauthbearer.OAuthBearerValidatorCallbackHandler",
            "sasl.oauthbearer.jwks.endpoint.url": f"{self.provider.url}/keys",
            "sasl.oauthbearer.expected.issuer": self.provider.url,
            "sasl.oauthbearer.expected.audience": "kafka",
            "moldau.initial.user": "node",
            "moldau.initial.password": "node-secret",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:ANONYMOUS",
            "moldau.schema.registry.listener": self.registry_url,
            "moldau.schema.registry.acls.enable": "true",
            "moldau.rest.listener": self.rest_url,
            "moldau.admin.port": admin,
            "moldau.cores": 1,
            "num.partitions": 1,
            "offsets.topic.num.partitions": 1,
            **(properties or {}),
        }, (plain, controller))
        add_cleanup(self.node.kill)
        self.node.start()
        # Without credentials.
        self.client_file = folder / "client.properties"
        write_properties(self.client_file, {"security.protocol": "SASL_SSL", **trust})

    def tool(self, *words: object, stdin: str = "") -> Done:
        done = run(*words, stdin=stdin, bootstrap=self.node.bootstrap)
        assert done.code == 0, f"{words}: {done.out[-500:]}{done.err}"
        return done

    def schema_tool(self, *words: object, stdin: str = "") -> Done:
        return self.tool(*words, "--schema-registry", self.registry_url, "-X", "basic.auth.user.info=node:node-secret",
                         stdin=stdin)

    def add_user(self, name: str, *options: str) -> None:
        self.tool("user", "set", name, *options, stdin=f"{password_of(name)}\n")

    def allow(self, user: str, operations: str, *resources: str) -> None:
        self.tool("acl", "add", user, *(f"--operation={name}" for name in operations.split()), *resources)

    def can_log_in(self, user: str, password: str, mechanism: str) -> bool:
        return run("--command-config", self.client_file, "-X", f"sasl.mechanism={mechanism}", "-X", f"sasl.username={user}",
                   "-X", f"sasl.password={password}", "topic", "list", bootstrap=self.bootstrap).code == 0
