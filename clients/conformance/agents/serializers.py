"""Confluent's serializers against the schema registry: CHECK TOPIC BROKER URL OTHER_URL.

The topic validates the payloads of its values. Producers use the registry at URL, and consumers that at OTHER_URL.
"""

import json
import sys
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    message_factory,
    timestamp_pb2,
)

CHECK, TOPIC, BROKER, URL, OTHER_URL = sys.argv[1:]
WRITERS = SchemaRegistryClient({"url": URL})
READERS = SchemaRegistryClient({"url": OTHER_URL})
PRODUCER = Producer({"bootstrap.servers": BROKER, "compression.type": "zstd"})
CONSUMER = Consumer({"bootstrap.servers": BROKER, "group.id": TOPIC, "enable.auto.commit": False})


def expect(got: Any, wanted: Any) -> None:
    if got != wanted:
        raise AssertionError(f"got {got!r}, expected {wanted!r}")


def produce(value: bytes, headers: Any) -> int | None:
    """Returns the error code of the delivery."""
    codes = []
    PRODUCER.produce(TOPIC, value, headers=headers, on_delivery=lambda error, _: codes.append(error and error.code()))
    expect(PRODUCER.flush(20), 0)
    return codes[0]


def round_trip(serializer: Any, deserializer: Any, value: Any) -> Any:
    """Writes a value and reads it back. Before that, the topic has to refuse it without its last byte."""
    context = SerializationContext(TOPIC, MessageField.VALUE, [])
    encoded = serializer(value, context)
    expect(produce(encoded[:-1], context.headers), KafkaError.INVALID_RECORD)
    expect(produce(encoded, context.headers), None)
    record = CONSUMER.poll(20)
    if record is None:
        raise TimeoutError("the record did not arrive")
    return deserializer(record.value(), SerializationContext(TOPIC, MessageField.VALUE, record.headers()))


def expect_incompatible(serializer: Callable[..., Any], value: Any) -> None:
    try:
        serializer(value, SerializationContext(TOPIC, MessageField.VALUE, []))
    except SchemaRegistryError as error:
        expect(error.http_status_code, 409)
    else:
        raise AssertionError("an incompatible schema was registered")


def avro_record(name: str, *fields: dict[str, Any]) -> str:
    return json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": fields})


def avro() -> None:
    WRITERS.register_schema(f"{TOPIC}-money", Schema(avro_record("Money", {"name": "cents", "type": "long"}), "AVRO"))
    references = [SchemaReference("shop.Money", f"{TOPIC}-money", 1)]
    price, note = {"name": "price", "type": "shop.Money"}, {"name": "note", "type": "string", "default": "none"}
    first = Schema(avro_record("Order", price), "AVRO", references)
    second = Schema(avro_record("Order", price, note), "AVRO", references)
    order = {"price": {"cents": 1250}}
    expect(round_trip(AvroSerializer(WRITERS, first), AvroDeserializer(READERS), order), order)
    noted = {**order, "note": "größer"}
    expect(round_trip(AvroSerializer(WRITERS, second), AvroDeserializer(READERS), noted), noted)
    looking_up = AvroSerializer(WRITERS, first, conf={"auto.register.schemas": False})
    expect(round_trip(looking_up, AvroDeserializer(READERS, second), order), {**order, "note": "none"})
    expect_incompatible(AvroSerializer(WRITERS, avro_record("Order", {"name": "id", "type": "int"})), {"id": 1})


def json_schema() -> None:
    WRITERS.register_schema(f"{TOPIC}-money", Schema(json.dumps({"type": "integer", "minimum": 0}), "JSON"))

    def order_schema(**properties: Any) -> Schema:
        text = json.dumps({"title": "Order", "type": "object", "additionalProperties": False, "properties": properties})
        return Schema(text, "JSON", [SchemaReference("money.json", f"{TOPIC}-money", 1)])

    price = {"$ref": "money.json"}
    for schema, order in [
        (order_schema(price=price), {"price": 1250}),
        (order_schema(price=price, note={"type": "string"}), {"price": 1, "note": "größer"}),
    ]:
        expect(round_trip(JSONSerializer(schema, WRITERS), JSONDeserializer(None, None, READERS), order), order)
    expect_incompatible(JSONSerializer(order_schema(price={"type": "string"}), WRITERS), {"price": "1"})


def order_class(note_type: Any = descriptor_pb2.FieldDescriptorProto.TYPE_STRING) -> Any:
    """Makes what protoc would: the second message of a file that imports one of its own and one of Google's."""
    field, pool = descriptor_pb2.FieldDescriptorProto, descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    money = descriptor_pb2.FileDescriptorProto(name=f"{TOPIC}/money.proto", package="shop", syntax="proto3")
    money.message_type.add(name="Money").field.add(name="cents", number=1, type=field.TYPE_INT64)
    pool.AddSerializedFile(money.SerializeToString())
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    file.dependency.extend([money.name, timestamp_pb2.DESCRIPTOR.name])
    file.message_type.add(name="Unused")
    order = file.message_type.add(name="Order")
    order.field.add(name="price", number=1, type=field.TYPE_MESSAGE, type_name=".shop.Money")
    order.field.add(name="at", number=2, type=field.TYPE_MESSAGE, type_name=".google.protobuf.Timestamp")
    order.field.add(name="note", number=3, type=note_type)
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def protobuf(**settings: Any) -> None:
    order_type = order_class()
    order = order_type(price={"cents": 1250}, at={"seconds": 1}, note="größer")
    for more in [{}, {"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}]:
        serializer = ProtobufSerializer(order_type, WRITERS, {**settings, **more})
        expect(round_trip(serializer, ProtobufDeserializer(order_type, None, READERS), order), order)
    changed = order_class(descriptor_pb2.FieldDescriptorProto.TYPE_DOUBLE)
    expect_incompatible(ProtobufSerializer(changed, WRITERS, settings), changed(note=1.5))


def header_ids() -> None:
    protobuf(**{"schema.id.serializer": header_schema_id_serializer})


CHECKS: dict[str, Callable[[], None]] = {
    "avro": avro,
    "protobuf": protobuf,
    "json-schema": json_schema,
    "header-ids": header_ids,
}
CONSUMER.assign([TopicPartition(TOPIC, 0, 0)])
CHECKS[CHECK]()
CONSUMER.close()
