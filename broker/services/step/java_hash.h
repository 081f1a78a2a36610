/* Java's String.hashCode(). Kafka uses it to find the partition of a group or a transactional id. The order
 * of the entries in a Java HashMap depends on it, too. */
#pragma once
#include "base/mem.h"

int32_t java_hash(struct slice utf8);
/* Returns Java's String.length() of the text, in UTF-16 code units. */
size_t java_length(struct slice utf8);
void java_add_utf16(struct bytes *to, struct slice utf8); /* appends the text as little-endian UTF-16 */
/* Returns the bucket that a small Java HashMap would use for this key. Such a map lists its keys in the order
 * of their buckets. */
int32_t java_bucket(struct slice utf8);

/* Returns the partition of __consumer_offsets for a group id, or of __transaction_state for a transactional
 * id. It is Kafka's Utils.abs(id.hashCode()) % partitions, or 0 if the topic has no partitions. */
int32_t key_partition(struct slice id, int32_t partitions);
