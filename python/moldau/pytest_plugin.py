"""The fixture `moldau_cluster` and the marker `moldau`. pytest finds this module by the wheel's entry point."""

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from ._cluster import Cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "moldau(**options): the arguments of moldau.Cluster for the fixture moldau_cluster")


@pytest.fixture
def moldau_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new Kafka cluster for this test. `@pytest.mark.moldau(nodes=3)` passes arguments to moldau.Cluster."""
    options: dict[str, Any] = {}
    # A test's marker overrides its class's and its module's, option by option.
    for marker in reversed(list(request.node.iter_markers("moldau"))):
        if marker.args:
            raise TypeError("pytest.mark.moldau takes only keyword arguments, such as nodes=3")
        options.update(marker.kwargs)
    with Cluster(**options) as cluster:
        yield cluster


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Adds the logs of a failed test's clusters to its report, also those of the user's own fixtures."""
    report = (yield).get_result()
    if report.failed:
        for name, value in (getattr(item, "funcargs", None) or {}).items():
            if isinstance(value, Cluster) and (logs := value.logs()):
                report.sections.append((f"Logs of {name}", logs))
