/* Reads a JSON file that names partitions, in the format of Kafka's tools:
 *     {"partitions": [{"topic": "t", "partition": 0}, …], "version": 1}
 * Loop: the main thread, which may read files. Memory: from t->arena. */
#pragma once
#include "tools/cli/tool.h"

struct named_partition {
    struct slice topic;
    int32_t partition;
    int64_t offset; /* -1 unless with_offset was true */
};

struct named_partitions {
    struct named_partition *v;
    int n;
};

/* with_offset: each partition also needs an "offset". Returns false if it has reported an error. */
bool partitions_file_read(struct tool *t, const char *path, bool with_offset, struct named_partitions *out);
