#include "broker/services/step/java_hash.h"
#include "tests/check.h"

/* Computed with String.hashCode() of Java 21, Utils.abs and 50 partitions. */
static const struct {
    const char *id;
    int32_t partition;
} places[] = {
    {"my-group", 12},
    {"console-consumer-12345", 6},
    {"gr\xc3\xbcppe", 12},
    {"\xe6\xb6\x88\xe8\xb4\xb9\xe8\x80\x85\xe7\xbb\x84", 38},
    {"\xf0\x9f\x98\x80-group", 43}, /* two chars in Java */
    {"polygenelubricants", 0},      /* its hash is -2^31 */
    {"\xd0\x9f\xd0\xbe\xd1\x82\xd1\x80\xd0\xb5\xd0\xb1\xd0\xb8\xd1\x82\xd0\xb5\xd0\xbb\xd0\xb8", 47},
    {"", 0},
    /* invalid UTF-8 */
    {"\xff", 33},
    {"\xe2\x82", 33},
    {"\xe2\x82\x41", 38},
    {"\xed\xa0\x80", 33},
    {"\xf0\x9f\x98\x41", 38},
    {"\xc0\x80", 6},
    {"\xe0\x80\x80", 19},
    {"\xf4\x90\x80\x80", 22},
    {"\xf5\x80", 6},
};

/* Every group id maps to the same partition as in Kafka, even if it isn't valid UTF-8. */
TEST_EACH(group, partition_matches_kafka, places)
{
    CHECK_EQ(key_partition(SLICE(row->id), 50), row->partition);
}
