"""Confluent's client registers a schema with a rule, and another one writes with it. oracles.ask() runs it, with the URL of a registry."""
import json
import sys

from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.rule_registry import RuleRegistry
from confluent_kafka.schema_registry.serde import RuleExecutor
from confluent_kafka.serialization import SerializationContext, SerializationError


class Positive(RuleExecutor):
    def type(self):
        return "POSITIVE"

    def transform(self, ctx, message):
        return message[ctx.rule.params.params["field"]] > 0


def connect():
    return sr.SchemaRegistryClient({"url": sys.argv[1]})


text = json.load(sys.stdin)["schema"]
rule = sr.Rule("positive", None, sr.RuleKind.CONDITION, sr.RuleMode.WRITE, "POSITIVE", None, sr.RuleParams({"field": "a"}), None, None, None, False)
connect().register_schema("t-value", sr.Schema(text, "AVRO", [], sr.Metadata(None, sr.MetadataProperties({"major": "1"}), None), sr.RuleSet(None, [rule])))
connect().register_schema("t-value", sr.Schema(text, "AVRO", [], sr.Metadata(None, sr.MetadataProperties({"major": "2"}), None), sr.RuleSet(None, [])))

executors, context = RuleRegistry(), SerializationContext("t", "value")
executors.register_executor(Positive())
serialize = AvroSerializer(connect(), text, conf={"auto.register.schemas": False, "use.latest.with.metadata": {"major": "1"}}, rule_registry=executors)
answer = {"allowed": AvroDeserializer(connect())(serialize({"a": 1}, context), context)}
try:
    serialize({"a": -1}, context)
except SerializationError as error:
    answer["forbidden"] = str(error.__cause__ or error)
json.dump(answer, sys.stdout)
