"""A client of `ister dev --control`."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import threading
from collections.abc import Mapping, Sequence
from typing import IO, Any, Self, cast

from .binary import find_binary


class IsterError(RuntimeError):
    """The cluster did not start, or could not do what was asked."""


class Cluster:
    """A running cluster, whose brokers have the ids 1, 2 and so on. It never outlives this process.

    `topics` maps names to numbers of partitions, and `topic_configs` to their settings. `port` fixes the Kafka port of
    broker 1. With `tls`, `tls_client_cert` or a `sasl` mechanism, clients need the settings in `client_config`.
    `broker_flags` are flags of `ister broker`. The binary is `binary`, else $ISTER_BIN, else the one that was
    installed with this package, else `ister` on the PATH.
    """

    def __init__(
        self,
        brokers: int = 1,
        *,
        topics: Mapping[str, int] | None = None,
        topic_configs: Mapping[str, Mapping[str, object]] | None = None,
        port: int = 0,
        tls: bool = False,
        tls_client_cert: bool = False,
        sasl: str | None = None,
        sasl_user: str | None = None,
        sasl_password: str | None = None,
        broker_flags: Sequence[str] = (),
        binary: str | os.PathLike[str] | None = None,
    ) -> None:
        if topics is not None and not isinstance(topics, Mapping):
            raise TypeError(f"got topics={topics!r}, expected partitions by name, such as {{'orders': 6}}")
        if isinstance(broker_flags, str):
            raise TypeError(f"got broker_flags={broker_flags!r}, expected a list of flags")
        program = os.fspath(binary or find_binary())
        command = [program, "dev", "--control", f"--port={port}", f"--brokers={brokers}"]
        command += [f"--topic={name}:{partitions}" for name, partitions in (topics or {}).items()]
        for name, configs in (topic_configs or {}).items():
            command += [f"--topic-config={name}:{key}={value}" for key, value in configs.items()]
        command += [flag for flag, on in (("--tls", tls), ("--tls-client-cert", tls_client_cert)) if on]
        login = {"--sasl": sasl, "--sasl-user": sasl_user, "--sasl-password": sasl_password}
        command += [f"{flag}={value}" for flag, value in login.items() if value is not None]
        pipe = subprocess.PIPE
        try:
            self._process = subprocess.Popen(
                [*command, "--", *broker_flags], stdin=pipe, stdout=pipe, stderr=pipe, encoding="utf-8"
            )
        except OSError as error:
            advice = "put ister on the PATH, or set ISTER_BIN"
            raise IsterError(f"cannot run {program!r} ({error.strerror}): {advice}") from None
        self._input = cast(IO[str], self._process.stdin)
        self._output = cast(IO[str], self._process.stdout)
        self._errors = cast(IO[str], self._process.stderr)
        self._lock = threading.Lock()
        try:
            info = self._receive()
        except BaseException:
            self._stop()
            raise
        #: The Kafka addresses of all brokers, separated by commas. They never change.
        self.bootstrap_servers: str = info["bootstrap_servers"]
        #: The address of broker 1's admin API.
        self.admin_addr: str = info["admin_addr"]
        #: The URL of broker 1's schema registry.
        self.schema_registry_url: str = info["schema_registry_url"]
        #: The addresses and the security settings, as confluent-kafka takes them.
        self.client_config: dict[str, str] = info.get(
            "librdkafka_properties", {"bootstrap.servers": self.bootstrap_servers}
        )
        #: The same as variables, such as KAFKA_BOOTSTRAP_SERVERS and KAFKA_SSL_CA_LOCATION.
        self.environment: dict[str, str] = {
            "KAFKA_BOOTSTRAP_SERVERS": self.bootstrap_servers,
            **info.get("environment", {}),
        }

    def create_topic(self, name: str, partitions: int = 1, configs: Mapping[str, object] | None = None) -> None:
        """Creates a topic, and returns once each partition has a leader."""
        more = {"configs": {key: str(value) for key, value in configs.items()}} if configs else {}
        self._ask(op="create_topic", topic=name, partitions=partitions, **more)

    def leader(self, topic: str, partition: int = 0) -> int:
        """Returns the id of a partition's leader. While that is a killed or cut-off broker, waits for the failover."""
        return int(self._ask(op="leader", topic=topic, partition=partition)["broker"])

    def kill(self, broker: int) -> None:
        """Ends a broker with SIGKILL."""
        self._ask(op="kill", broker=broker)

    def restart(self, broker: int) -> None:
        """Starts a broker again on its data and ports, and waits until it is ready if a majority is reachable."""
        self._ask(op="restart", broker=broker)

    def cut_off(self, broker: int) -> None:
        """Stalls all traffic between a broker and both Kafka clients and other brokers."""
        self._ask(op="cut_off", broker=broker)

    def heal(self, broker: int) -> None:
        """Ends cut_off(), and waits as restart() does."""
        self._ask(op="heal", broker=broker)

    def close(self) -> None:
        """Stops the brokers and deletes their data. It may be called again."""
        if errors := self._stop():
            raise IsterError(errors)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _stop(self) -> str:
        """Ends the process, and returns its error message if it failed."""
        self._process.terminate()
        with contextlib.suppress(BrokenPipeError):
            self._input.close()
        errors = "" if self._errors.closed else self._errors.read().strip()
        self._errors.close()
        self._output.close()
        return errors if self._process.wait() != 0 else ""

    def _ask(self, **request: object) -> dict[str, Any]:
        with self._lock:
            if self._input.closed:
                raise IsterError("the cluster is closed")
            with contextlib.suppress(BrokenPipeError):  # The missing response says why.
                print(json.dumps(request), file=self._input, flush=True)
            response = self._receive()
        if not response["ok"]:
            raise IsterError(response["error"])
        return response

    def _receive(self) -> dict[str, Any]:
        if line := self._output.readline():
            return dict(json.loads(line))
        raise IsterError(f"ister dev has exited with status {self._process.wait()}: {self._errors.read().strip()}")
