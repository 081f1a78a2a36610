#include "metadata/topic_name.h"

static bool is_legal_char(uint8_t c)
{
    const bool is_lower = c >= 'a' && c <= 'z';
    const bool is_upper = c >= 'A' && c <= 'Z';
    const bool is_digit = c >= '0' && c <= '9';
    const bool is_alphanumeric = is_lower || is_upper || is_digit;
    const bool is_separator = c == '.' || c == '_' || c == '-';

    return is_alphanumeric || is_separator;
}

enum topic_name_fault topic_name_fault(struct slice name)
{
    if (name.len == 0)
        return TOPIC_NAME_EMPTY;
    if (slice_eq(name, SLICE(".")) || slice_eq(name, SLICE("..")))
        return TOPIC_NAME_DOTS;
    if (name.len > TOPIC_NAME_MAX)
        return TOPIC_NAME_LONG;
    for (size_t i = 0; i < name.len; i++)
        if (!is_legal_char(name.p[i]))
            return TOPIC_NAME_CHARS;
    return TOPIC_NAME_FINE;
}

bool topic_is_internal(struct slice name)
{
    return slice_eq(name, SLICE("__consumer_offsets")) || slice_eq(name, SLICE("__transaction_state")) ||
           slice_eq(name, SLICE("__share_group_state"));
}

int32_t topic_partitions_max(struct slice name)
{
    enum { FILE_NAME_MAX = 255 };
    int64_t partitions = 1;

    /* Each byte that "<topic>-" leaves of a file name is one more digit for the partition's number. */
    for (size_t len = name.len + strlen("-"); len < FILE_NAME_MAX && partitions < INT32_MAX; len++)
        partitions *= 10;
    return (int32_t)min(partitions, INT32_MAX);
}
