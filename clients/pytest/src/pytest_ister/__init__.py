"""The pytest fixture `ister`: a Kafka-compatible cluster for one test.

    @pytest.mark.ister(brokers=3, topics={"orders": 6})
    def test_failover(ister):
        producer = Producer({"bootstrap.servers": ister.bootstrap_servers})
        ister.kill(ister.leader("orders", 0))

To share a cluster, yield a `Cluster` from a fixture of a wider scope.

PYTEST_DONT_REWRITE: `autoload` imports this module before pytest asks for it, and pytest would warn of that.
"""

from collections.abc import Iterator

import pytest

from .cluster import Cluster, IsterError

__all__ = ["Cluster", "IsterError"]


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "ister(brokers=1, topics={name: partitions}, ...): the arguments of the fixture ister's Cluster"
    )


@pytest.fixture
def ister(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """A new cluster, as the marker `ister` describes it. Its variables are set meanwhile."""
    marker = request.node.get_closest_marker("ister")
    with Cluster(*marker.args, **marker.kwargs) if marker else Cluster() as cluster:
        for name, value in cluster.environment.items():
            monkeypatch.setenv(name, value)
        monkeypatch.setenv("SCHEMA_REGISTRY_URL", cluster.schema_registry_url)
        yield cluster
