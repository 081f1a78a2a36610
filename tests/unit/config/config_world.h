/* A fake environment for loading settings: files and environment variables are in memory, and warnings are recorded. */
#pragma once
#include "config/config.h"
#include "tests/check.h"

struct small_world {
    struct heap *heap;
    struct config_world calls;
    const char *files[4][2]; /* path, text */
    const char *env[4][2];
    struct bytes warned;
    struct bytes why;
};

void small_world_init(struct small_world *w);
/* Loads `text` as server.properties, and adds the settings that a single node needs. NULL: it failed, and w->why has the reason. */
struct config *small_load(struct small_world *w, const char *text);
struct config *small_load_bare(struct small_world *w, const char *text, const char *const *sets, int n_sets);
bool text_contains(const struct bytes *b, const char *part);
/* small_world_init() and small_load(), for a text that must be valid. heap_drop(w->heap) frees everything. */
struct config *small_config(struct small_world *w, const char *text);
/* How many settings DescribeConfigs and CreateTopics list for a topic: all but internal.segment.bytes. */
int count_listed_topic_settings(void);
