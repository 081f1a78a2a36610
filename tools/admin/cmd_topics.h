/* Shared by the files of `weir topics`. */
#pragma once
#include "proto/schema/Metadata.h"
#include "tools/cli/tool.h"

/* The topics selected by --topic, --topic-id and --exclude-internal. */
struct topics {
    const struct MetadataResponse *metadata;
    struct slice *names; /* sorted */
    int n;
};
/* Connects to the cluster, and finds the topics that the flags select. Returns false after printing an
 * error. */
bool topics_find(struct tool *t, struct topics *out);

void topics_describe(struct tool *t);
