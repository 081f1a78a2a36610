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
/* Begins the session and finds the topics. Returns false if it has reported an error. */
bool topics_find(struct tool *t, struct topics *out);

void topics_describe(struct tool *t);
