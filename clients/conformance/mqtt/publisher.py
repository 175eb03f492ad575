"""Publishes with paho-mqtt for the suite mqtt: python3 publisher.py HOST:PORT VERSION TOPIC COUNT.

Sends the numbers from 0 with QoS 1, many in flight, and exits with 0 once all are acknowledged. After half of them it
prints a line and waits for one on standard input, so that the suite can kill a broker.
"""

import sys
import threading

from paho.mqtt import client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties


def main() -> None:
    address, version, topic, count = sys.argv[1:]
    host, port = address.rsplit(":", 1)
    options = {"protocol": mqtt.MQTTv5 if version == "5" else mqtt.MQTTv311}
    if hasattr(mqtt, "CallbackAPIVersion"):  # paho-mqtt 2
        options["callback_api_version"] = mqtt.CallbackAPIVersion.VERSION2
    client = mqtt.Client(client_id=topic, **options)
    client.max_inflight_messages_set(100)
    connected = threading.Event()
    client.on_connect = lambda *_: connected.set()
    client.connect(host, int(port))
    client.loop_start()
    connected.wait()

    properties = None
    if version == "5":
        properties = Properties(PacketTypes.PUBLISH)
        properties.UserProperty = ("unit", "°C")
    sent = []
    for n in range(int(count)):
        if n == int(count) // 2:
            print("half", flush=True)
            sys.stdin.readline()
        sent.append(client.publish(topic, str(n), qos=1, properties=properties))
    for message in sent:
        message.wait_for_publish()
    client.disconnect()
    client.loop_stop()


if __name__ == "__main__":
    main()
