"""Access control, compared with Apache Kafka's.

Each case of access_cases.py goes to both brokers: from a user without ACLs in every version, and in the newest version from
users with all but one of the ACLs that it needs, and with all. The error codes must agree. An API that moldau serves and
that has no case fails the test.
"""

import collections

import access_cases
from testbed import raw_client
from testbed.kafka_tools import Tools
from testbed.node import BrokerFailed, Node
from testbed.ports import free_ports
from testbed.raw_client import RawClient
from testbed.waiting import poll

PASSWORD = "secret"
WAIT_SECONDS = 60
# Topic, group, cluster and transactional id.
DENIALS = {29, 30, 31, 53}
# Every connection of this test sends them.
LOGIN_APIS = {"SaslHandshake", "SaslAuthenticate"}
# Kafka's controller announces these but has no handler, so ours is compared with Kafka's broker.
UNHANDLED_BY_CONTROLLER = {"DescribeUserScramCredentials", "DescribeDelegationToken"}
# The first versions that Kafka 4.3 lacks. tests/cluster/test_kafka_4_4.py has their rules.
SINCE_KAFKA_4_4 = {"ApiVersions": 5, "DeleteGroups": 3, "TxnOffsetCommit": 6, "UnregisterController": 0}


def users_of(case):
    """The ACLs of the users that send a case, from none to all."""
    partial = [tuple(need for need in case.needs if need != missing) for missing in case.needs]
    return list(dict.fromkeys([(), *partial, case.needs]))


# Without the topics' ids, which differ between the brokers.
CASES = access_cases.all_cases(collections.defaultdict(bytes))
ALL_NEEDS = dict.fromkeys(needs for case in CASES for needs in users_of(case))
USERS = {needs: f"user{number}" if needs else "nobody" for number, needs in enumerate(ALL_NEEDS)}


class Secured:
    """A node whose plain listeners are the super user's, with SASL listeners for the users of the cases."""

    def __init__(self, kind, folder, ports, more=None):
        port, controller_port, secure_port, secure_controller_port = ports
        self.ports = {"broker": secure_port, "controller": secure_controller_port}
        named = {"PLAINTEXT": port, "SECURE": secure_port, "CONTROLLER": controller_port, "ADMIN": secure_controller_port}
        if more and more["process.roles"] == "broker":
            del named["CONTROLLER"], named["ADMIN"]
        listeners = ",".join(f"{name}://127.0.0.1:{number}" for name, number in named.items())
        passwords = " ".join(f'user_{user}="{PASSWORD}"' for user in USERS.values())
        jaas = f"org.apache.kafka.common.security.plain.PlainLoginModule required {passwords};"
        self.broker = Node(kind, folder, {
            "listeners": listeners,
            "advertised.listeners": listeners,
            "controller.listener.names": "CONTROLLER,ADMIN",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT,"
                                              "ADMIN:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            **{f"listener.name.{name.lower()}.plain.sasl.jaas.config": jaas
               for name in {"SECURE", "ADMIN"} & set(named)},
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "1",
            # A pause of a loaded machine must not fence the only broker.
            "broker.session.timeout.ms": "60000",
            **(more or {})}, (port, controller_port))

    def as_admin(self, api, version, request, listener="broker"):
        with RawClient(self.broker.port if listener == "broker" else self.broker.controller_port) as client:
            return client.call(api, version, request)

    def as_user(self, needs, api, version, request, listener="broker"):
        with RawClient(self.ports[listener], USERS[needs], PASSWORD) as client:
            return client.call(api, version, request)

    def until(self, api, version, request, holds=lambda response: not errors_of(response), listener="broker"):
        """Kafka responds to a change before it has applied it."""
        response = poll(lambda: self.as_admin(api, version, request, listener), holds, WAIT_SECONDS)
        if not holds(response):
            raise BrokerFailed(f"{self.broker.kind}, {api}: {response}\n{self.broker.log_tail()}")
        return response

    def served(self):
        """{(listener, API): versions}"""
        by_key = {api.key: api for api in raw_client.apis().values()}
        return {(listener, by_key[one["api_key"]].name):
                range(max(one["min_version"], by_key[one["api_key"]].request.versions.low), one["max_version"] + 1)
                for listener in self.ports for one in self.as_admin("ApiVersions", 0, {}, listener)["api_keys"]}

    def prepare(self):
        """Creates the topics, groups and ACLs of the cases, and returns the topics' ids."""
        ids = {name: self.until("CreateTopics", 7, access_cases.new_topic(name))["topics"][0]["topic_id"]
               for name in access_cases.TOPICS}
        for name in ids:
            self.until("Produce", 9, access_cases.produce(ids, name))
        self.until("FindCoordinator", 3, {"key": "g"})
        self.until("InitProducerId", 4, {"transactional_id": None})
        self.until("FindCoordinator", 3, {"key": "known", "key_type": 1})
        self.until("InitProducerId", 4, {"transactional_id": "known", "transaction_timeout_ms": 1000})
        for group in access_cases.GROUPS:
            self.until("OffsetCommit", 8, access_cases.commit(ids, group, *access_cases.TOPICS[:2]))
        self.until("AlterShareGroupOffsets", 0, access_cases.SHARE_OFFSETS)
        acls = [acl_of(user, need) for needs, user in USERS.items() for need in needs]
        self.until("CreateAcls", 3, {"creations": acls})
        everything = {"resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1, "operation": 1,
                      "principal_filter": None, "host_filter": None, "permission_type": 1}
        for listener in self.ports:
            self.until("DescribeAcls", 3, everything, listener=listener,
                       holds=lambda response: sum(len(one["acls"]) for one in response["resources"]) == len(acls))
        return ids


def acl_of(user, need):
    operation, resource, name = (*need.split(), "kafka-cluster")[:3]
    return {"resource_type": access_cases.RESOURCES[resource], "resource_name": name, "principal": f"User:{user}",
            "host": "*", "operation": access_cases.OPERATIONS[operation], "permission_type": 3}


def leaves(value, path=""):
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from leaves(inner, f"{path}.{name}")
    elif isinstance(value, list):
        for inner in value:
            yield from leaves(inner, path)
    else:
        yield path, value


def errors_of(response):
    return sorted((path, code) for path, code in leaves(response) if path.endswith("error_code") and code != 0)


def summary(case, response):
    if case.api == "Envelope" and response["response_data"]:
        response = {**response, "response_data": raw_client.parse_response("CreateTopics", 7, response["response_data"])}
    compared = ("authorized_operations", *(f".{name}" for name in case.fields))
    return errors_of(response) + sorted((path, str(value)) for path, value in leaves(response) if path.endswith(compared))


def send_cases(node, served):
    """{(number of the case, listener, the user's ACLs, version): summary of the response}"""
    out = {}
    for number, case in enumerate(access_cases.all_cases(node.prepare())):
        for listener in case.on or node.ports:
            versions = [version for version in served.get((listener, case.api), ())
                        if case.version_min <= version <= case.version_max]
            for needs in users_of(case):
                for version in versions[-1:] if needs else versions:
                    try:
                        got = summary(case, node.as_user(needs, case.api, version, case.request, listener))
                    except ConnectionError:
                        got = [("the connection", "is closed")]
                    out[number, listener, needs, version] = got
    return out


def compare(theirs, ours, served, report):
    for (number, listener, needs, version), got in ours.items():
        case = CASES[number]
        model = "broker" if case.api in UNHANDLED_BY_CONTROLLER else listener
        expected = theirs[number, model, needs, version]
        name = f"access: case {number}, {case.api} v{version} on the {listener} with {' and '.join(needs) or 'no ACL'}"
        if needs and needs == case.needs:
            lacking = [theirs[number, model, fewer, version] for fewer in users_of(case)[:-1]]
            report.check(f"{name}: Kafka needs each ACL", expected not in lacking, f"{expected} is among {lacking}")
            if case.differs:
                expected, got = ([one for one in side if one[1] in DENIALS] for side in (expected, got))
        report.check(name, got == expected, f"Kafka:  {expected}\nmoldau: {got}")
    sent = {(listener, CASES[number].api) for number, listener, _, _ in ours}
    missing = sorted(key for key in served if key not in sent and key[1] not in LOGIN_APIS)
    report.check("access: every API has a case", not missing, f"access_cases.py has none for {missing}")


def tool_output(node, tools):
    """What kafka-acls and kafka-configs show of their own changes."""
    server = ("--bootstrap-server", node.broker.bootstrap)
    rule = ("--allow-principal", "User:ann", "--consumer", "--topic", "shop-", "--group", "billing",
            "--resource-pattern-type", "prefixed")
    quota = ("--entity-type", "users", "--entity-name", "ann", "--entity-type", "clients", "--entity-default")
    out = []
    for tool, change, look in (
            ("acls", ("--add", *rule), ("--list", "--topic", "shop-eu", "--resource-pattern-type", "match")),
            ("acls", ("--remove", "--force", *rule), ("--list", "--principal", "User:ann")),
            ("configs", ("--alter", *quota, "--add-config", "producer_byte_rate=1024"), ("--describe", *quota)),
            ("configs", ("--alter", *quota, "--delete-config", "producer_byte_rate"), ("--describe", *quota))):
        tools.must(tool, *server, *change)
        # A broker that shows a later topic has applied the change.
        marker = f"marker-{len(out)}"
        node.until("CreateTopics", 7, access_cases.new_topic(marker))
        node.until("Produce", 9, access_cases.produce({}, marker))
        out.append(sorted(tools.must(tool, *server, *look).splitlines()))
    return out


def check_creation(name, node, report):
    request = access_cases.new_topic("new", validate_only=True)
    got = [node.as_user(needs, "CreateTopics", 7, request)["topics"][0]["error_code"]
           for needs in ((), ("Create Topic new",))]
    report.check(f"access: {name}", got == [29, 0], f"{got}\n{node.broker.log_tail()}")


def run(folder, report):
    ports = free_ports(8)
    ours = Secured("moldau", folder / "moldau", ports[:4])
    theirs = Secured("kafka", folder / "kafka", ports[4:])
    with Tools() as tools:
        with ours.broker:
            served = {key: older for key, versions in ours.served().items()
                      if (older := range(versions.start, SINCE_KAFKA_4_4.get(key[1], versions.stop)))}
            our_responses = send_cases(ours, served)
            our_output = tool_output(ours, tools)
        with theirs.broker:
            compare(send_cases(theirs, served), our_responses, served, report)
            their_output = tool_output(theirs, tools)
            report.check("access: Kafka's tools show the same", our_output == their_output, f"{their_output}\n{our_output}")
            guest = Secured("moldau", folder / "guest", ports[:4], {
                "process.roles": "broker", "node.id": "2",
                "controller.quorum.bootstrap.servers": f"127.0.0.1:{theirs.broker.controller_port}"})
            with guest.broker:
                check_creation("Kafka's controller authorizes the clients of a moldau broker", guest, report)
                guest.broker.stop()
            theirs.broker.stop()
    heir = Secured("moldau", folder / "kafka", ports[4:])
    with heir.broker:
        check_creation("the ACLs in Kafka's directory hold", heir, report)
