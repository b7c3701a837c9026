"""ACLs that `moldau acl add` refuses to send."""

from testbed.node import Node
from testbed.raw_client import RawClient

# A node's properties. Clients without a login are super users.
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:ANONYMOUS"}
DENY, ALLOW = 2, 3


def add_read_acl(broker: Node, permission: int, principal: str, topic: str, host: str = "*") -> None:
    acl = {"resource_type": 2, "resource_name": topic, "principal": principal, "host": host, "operation": 3,
           "permission_type": permission}
    with RawClient(broker.port) as client:
        result, = client.call("CreateAcls", 3, {"creations": [acl]})["results"]
    assert result["error_code"] == 0, result
