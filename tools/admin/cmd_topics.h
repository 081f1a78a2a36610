/* `weir topics`: lists, creates, describes, alters and deletes topics. Other commands use ids_parse(). */
#pragma once
#include "tools/cli/tool.h"

struct topics {
    const struct pattern *wanted; /* --topic; NULL: all topics */
    const char *literal;          /* --topic, if it is a plain name; NULL: all topics are requested */
    struct client_call *metadata;
    struct slice *names; /* the names that match, sorted */
    int n;
    struct client_call *call;
    struct client_call *configs;
    struct describe *describe;
};

/* Two steps: the first requests topics, the second selects those that match --topic. */
void topics_find(struct tool *t);
void topics_choose(struct tool *t);
int slice_order(const void *a, const void *b); /* for qsort() */

/* Numbers separated by commas or colons. false: something else. */
bool ids_parse(struct arena *a, const char *text, char separator, int32_t **out, int32_t *n);

void topics_describe(struct tool *t); /* cmd_topics_describe.c */
