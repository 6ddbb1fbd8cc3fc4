"""Runs Confluent's serializers for the differential test: one JSON request per input line, one JSON response per output line."""

import base64
import datetime as dt
import decimal
import fractions
import json
import struct
import sys
import traceback
import uuid

from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry import avro, json_schema, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

decimal.getcontext().prec = 100
EPOCH = dt.datetime(1970, 1, 1)
MICRO = dt.timedelta(microseconds=1)

# Avro values arrive as [kind, argument].
BUILD = {
    "plain": lambda v: v,
    "float": float,
    "bytes": base64.b64decode,
    "uuid": uuid.UUID,
    "decimal": decimal.Decimal,
    "timestamp": lambda v: (EPOCH + v * MICRO).replace(tzinfo=dt.timezone.utc),
    "local-timestamp": lambda v: EPOCH + v * MICRO,
    "date": lambda v: (EPOCH + v * MICRO).date(),
    "time": lambda v: (EPOCH + v * MICRO).time(),
    "array": lambda v: [build(e) for e in v],
    "map": lambda v: {k: build(e) for k, e in v.items()},
}


def build(spec):
    return BUILD[spec[0]](spec[1])


def canonical(v):
    """Mirrors the Go function of the same name."""
    if v is None or isinstance(v, bool):
        return v
    if isinstance(v, dict):
        return {k: canonical(e) for k, e in v.items()}
    if isinstance(v, list):
        return [canonical(e) for e in v]
    if isinstance(v, dt.datetime):
        return f"time {(v.replace(tzinfo=None) - EPOCH) // MICRO}"
    if isinstance(v, dt.date):
        return canonical(dt.datetime.combine(v, dt.time()))
    if isinstance(v, dt.time):
        return f"duration {(dt.datetime.combine(EPOCH, v) - EPOCH) // MICRO}"
    if isinstance(v, decimal.Decimal):
        return f"decimal {fractions.Fraction(v)}"
    if isinstance(v, float):
        return f"float {struct.pack('>d', v).hex()}"
    if isinstance(v, bytes):
        return f"bytes {v.hex()}"
    return f"int {v}" if isinstance(v, int) else f"string {v}"


def message_class(request):
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(request["Schema"])).file:
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(request["Message"]))


def codec(client, request):
    """Returns a serializer, a deserializer, and the conversions from and to the test's form of values."""
    conf = {"schema.id.serializer": sr.header_schema_id_serializer} if request["Header"] else {}
    if request["Format"] == "AVRO":
        return avro.AvroSerializer(client, request["Schema"], conf=conf), avro.AvroDeserializer(client), build, canonical
    if request["Format"] == "JSON":
        serializer = json_schema.JSONSerializer(request["Schema"], client, conf=conf)
        return serializer, json_schema.JSONDeserializer(None, schema_registry_client=client), json.loads, json.dumps
    message = message_class(request)
    return (protobuf.ProtobufSerializer(message, client, conf=conf), protobuf.ProtobufDeserializer(message, None, client),
            lambda v: json_format.Parse(v, message()), json_format.MessageToJson)


def serve(client, request):
    serialize, deserialize, to_value, from_value = codec(client, request)
    written = []
    for value in request["Write"] or []:
        context = SerializationContext(request["Topic"], MessageField.VALUE, [])
        data = serialize(to_value(value), context)
        headers = [{"Key": k, "Value": base64.b64encode(v).decode()} for k, v in context.headers]
        written.append({"Value": base64.b64encode(data).decode(), "Headers": headers})
    context = SerializationContext(request["Topic"] + "-weir", MessageField.VALUE)
    return {"Written": written, "Read": [from_value(deserialize(base64.b64decode(data), context)) for data in request["Read"] or []]}


def main():
    client = sr.SchemaRegistryClient({"url": sys.argv[1]})
    for line in sys.stdin:
        try:
            response = serve(client, json.loads(line))
        except Exception:
            response = {"Error": traceback.format_exc()}
        print(json.dumps(response), flush=True)


main()
