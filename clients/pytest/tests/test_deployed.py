"""TLS, SASL, settings of topics and the schema registry."""

import json
import os
import urllib.request

import pytest
from confluent_kafka.admin import AdminClient, ConfigResource
from pytest_ister import Cluster, IsterError


def test_an_exported_registry_is_replaced(monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> None:
    monkeypatch.setenv("SCHEMA_REGISTRY_URL", "https://registry.example")
    cluster = request.getfixturevalue("ister")
    assert os.environ["SCHEMA_REGISTRY_URL"] == cluster.schema_registry_url


@pytest.mark.ister(
    tls_client_cert=True, sasl="SCRAM-SHA-256", topic_configs={"prices": {"cleanup.policy": "compact,delete"}}
)
def test_client_config_reaches_a_secured_cluster(ister: Cluster) -> None:
    assert os.environ["KAFKA_SECURITY_PROTOCOL"] == "SASL_SSL"
    ister.create_topic("prices", configs={"retention.ms": "1h"})
    with pytest.raises(IsterError, match="no.such.key"):
        ister.create_topic("orders", configs={"no.such.key": 1})
    admin = AdminClient({**ister.client_config})
    (future,) = admin.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, "prices")]).values()
    configs = future.result(30)
    assert (configs["cleanup.policy"].value, configs["retention.ms"].value) == ("compact,delete", "3600000")
    with urllib.request.urlopen(ister.schema_registry_url + "/subjects") as response:
        assert json.load(response) == []
