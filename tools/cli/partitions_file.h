/* Reads a JSON file that names partitions, in the format of Kafka's tools:
 *     {"partitions": [{"topic": "t", "partition": 0}, …], "version": 1}
 * Loop: the main thread, which may read files. Memory: from t->arena. */
#pragma once
#include "tools/cli/tool.h"

struct named_partition {
    struct slice topic;
    int32_t partition;
    int64_t offset; /* -1 unless the file was read with `with_offset` */
};

struct named_partitions {
    struct named_partition *v;
    int n;
};

/* Reads the file. With `with_offset`, each partition must also have an "offset". Returns false after printing
 * an error. */
bool partitions_file_read(struct tool *t, const char *path, bool with_offset, struct named_partitions *out);
