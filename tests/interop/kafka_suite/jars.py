"""Downloads Kafka's test jars, compiles the harness and lists the tests."""

import re
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path

from testbed import install

HERE = Path(__file__).resolve().parent
HOME = install.PEERS / "kafka-suite"
HARNESS = HOME / "harness"
LIBRARIES = f"{HOME}/lib/*"
# The harness comes first: it replaces one of Kafka's classes.
CLASSPATH = f"{HARNESS}:{LIBRARIES}"
TEST_JARS = ("kafka-clients-integration-tests", "kafka-tools", "kafka-server", "kafka_2.13")
# The classes of Streams and Connect that are part of the suite. They start their clusters themselves.
EMBEDDED_CLASSES = (
    *(f"org.apache.kafka.streams.integration.{name}IntegrationTest" for name in (
        "DeadLetterQueue", "EOSUncleanShutdown", "FineGrainedAutoReset", "GlobalKTable", "GlobalKTableEOS",
        "HandlingSourceTopicDeletion", "InternalTopic", "JoinWithIncompleteMetadata", "KafkaStreamsCloseOptions",
        "KStreamAggregationDedup", "KTableSourceTopicRestart", "LagFetch", "PurgeRepartitionTopic",
        "RebalanceProtocolMigration", "RegexSource", "ResetPartitionTime", "StandbyTaskCreation", "StandbyTaskEOS",
        "Suppression", "SwallowUnknownTopicError", "VersionedKeyValueStore")),
    *(f"org.apache.kafka.connect.integration.{name}IntegrationTest" for name in (
        "ErrorHandling", "ExampleConnect", "InternalTopics", "SinkConnectors", "SourceConnectors")),
)
CLUSTER_ANNOTATION = re.compile(rb"common/test/api/Cluster(Test|Tests|Template);")


def classes_with_cluster_tests() -> Iterator[str]:
    """Searches the class files' bytes, since loading thousands of classes is slow."""
    for artifact in TEST_JARS:
        path, = (HOME / "lib").glob(f"{artifact}-[0-9]*-test.jar")
        with zipfile.ZipFile(path) as jar:
            for name in jar.namelist():
                if name.endswith(".class") and CLUSTER_ANNOTATION.search(jar.read(name)):
                    yield name.removesuffix(".class").replace("/", ".")


def build_harness() -> None:
    shutil.rmtree(HARNESS, ignore_errors=True)
    install.javac(HARNESS, LIBRARIES, *sorted((HERE / "java").glob("*.java")))
    services = HARNESS / "META-INF" / "services"
    services.mkdir(parents=True)
    (services / "org.junit.jupiter.api.extension.Extension").write_text("moldau.suite.OneLayout\n")


def write_test_list() -> None:
    listed = install.run("java", *install.QUICK_JVM, "-cp", CLASSPATH, "moldau.suite.TestList",
                         *classes_with_cluster_tests(), *EMBEDDED_CLASSES, attempts=1)
    (HOME / "tests.txt").write_text(listed)


def ensure() -> dict[str, str]:
    """Returns each test's `package.Class#method` by its short name, `Class.method`."""
    pom = HERE / "pom.xml"
    install.step("kafka-suite", [pom], lambda: install.copy_dependencies(pom, HOME))
    install.step("kafka-suite-harness", [pom, *sorted((HERE / "java").glob("*.java"))], build_harness)
    install.step("kafka-suite-list", [pom, HERE / "java" / "TestList.java", Path(__file__)], write_test_list)
    full_names = set((HOME / "tests.txt").read_text().split())
    tests = {name.rpartition(".")[2].replace("#", "."): name for name in sorted(full_names)}
    assert len(tests) == len(full_names), "two test classes have the same name"
    return tests


if __name__ == "__main__":
    print(f"{len(ensure())} tests")
