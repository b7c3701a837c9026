"""Strimzi's resources, for the tests of `moldau apply`."""

import json
from typing import Any

Resource = dict[str, Any]

WITH_ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
             "super.users": "User:ANONYMOUS;User:node"}
SCRAM = {"type": "scram-sha-512"}


def resource(kind: str, name: str, **spec: Any) -> Resource:
    return {"apiVersion": "kafka.strimzi.io/v1beta2", "kind": f"Kafka{kind}", "metadata": {"name": name}, "spec": spec}


def secret(name: str, value: str, key: str = "password") -> Resource:
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {key: value}}


def rule(kind: str, name: str, *operations: str, pattern: str = "literal", **fields: str) -> Resource:
    return {"resource": {"type": kind, "name": name, "patternType": pattern}, "operations": operations, **fields}


def acls(*rules: Resource) -> Resource:
    return {"type": "simple", "acls": rules}


def to_yaml(*resources: Resource) -> str:
    """JSON is valid YAML."""
    return "".join(f"---\n{json.dumps(one, indent=1)}\n" for one in resources)
