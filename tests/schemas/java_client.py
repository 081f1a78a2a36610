"""What Confluent's Java serializers (8.5) sent for our own schemas in a trial by hand, and how Java's deserializer names a message.

    message Order { map<string, string> tags = 1; message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; } }"""
import re

# With and without normalize.schemas.
ORDER = """syntax = "proto3";
package shop;

message Order {
  repeated .shop.Order.TagsEntry tags = 1 [json_name = "tags"];

  message TagsEntry {
    option map_entry = true;
\x20\x20
    string key = 1 [json_name = "key"];
    string value = 2 [json_name = "value"];
  }
  message Paid {
    int64 cents = 1 [json_name = "cents"];
  }
  message Refunded {
    int64 refund = 1 [json_name = "refund"];
  }
}
"""
# With schema.format=serialized.
ORDER_DESCRIPTOR = ("CgdkZWZhdWx0EgRzaG9wIqUBCgVPcmRlchIpCgR0YWdzGAEgAygLMhUuc2hvcC5PcmRlci5UYWdzRW50cnlSBHRhZ3MaMwoJVGFnc0VudHJ5Eg4KA2tleRgB"
                    "KAlSA2tleRISCgV2YWx1ZRgCKAlSBXZhbHVlOgI4ARoaCgRQYWlkEhIKBWNlbnRzGAEoA1IFY2VudHMaIAoIUmVmdW5kZWQSFAoGcmVmdW5kGAEoA1IGcmVm"
                    "dW5kYgZwcm90bzM=")
# What follows the id in the records Paid{cents: 500} and Refunded{refund: 7}.
COUNTING_ENTRIES = {"Paid": "04000208f403", "Refunded": "0400040807"}
SKIPPING_ENTRIES = {"Paid": "04000008f403", "Refunded": "0400020807"}  # with normalize.schemas
VALUES = {"Paid": {"cents": "500"}, "Refunded": {"refund": "7"}}


def message_of(served_text, payload):
    """The nested message that Java's deserializer takes the payload for."""
    return re.findall(r"message (\w+)", served_text)[1 + bytes.fromhex(payload)[2] // 2]
