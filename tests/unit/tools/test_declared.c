#include "tests/check.h"
#include "tools/reassign/declared.h"

static struct present_setting settings[] = {{"retention.ms", "5", true}, {"segment.ms", "7", false}};
static struct present_topic have[] = {{"a", 3, 1, settings, 2}, {"z", 1, 1, NULL, 0}};

static const struct {
    const char *json;
    bool prune;
    const char *expected; /* the kind, topic and setting of each difference */
} CASES[] = {
    {"[{\"topic\":\"a\",\"partitions\":3,\"replicationFactor\":1,\"configs\":{\"retention.ms\":5}}]", false,
     ""},
    {"[{\"topic\":\"a\",\"partitions\":[{\"replicas\":[1]},{},{}],\"configs\":{\"retention.ms\":\"5\","
     "\"segment.ms\":\"7\"}}]",
     false, ""},
    {"[{\"topic\":\"a\",\"configs\":{\"retention.ms\":5,\"segment.ms\":7}}]", false, "2 a segment.ms;"},
    {"[{\"topic\":\"b\"}]", false, "0 b;"},
    {"[{\"topic\":\"a\",\"partitions\":4}]", false, "1 a;3 a retention.ms;"},
    {"[{\"topic\":\"a\",\"configs\":{\"retention.ms\":\"6\",\"segment.ms\":\"8\"}}]", false,
     "2 a retention.ms;2 a segment.ms;"},
    {"[{\"topic\":\"a\",\"configs\":{\"retention.ms\":\"5\"}}]", true, "4 z;"},
    {"[]", false, ""},
    {"[{\"topic\":\"a\",\"partitions\":2}]", false, "partitions can't be removed"},
    {"[{\"topic\":\"a\",\"replicationFactor\":2}]", false, "--replication-factor 2 --topic a` changes that"},
    {"[{\"topic\":\"a\"},{\"topic\":\"a\"}]", false, "a is listed twice"},
    {"[{\"partitions\":2}]", false, "each topic must look like"},
    {"[{\"topic\":\"a\",\"partitions\":0}]", false, "must be at least 1"},
    {"[{\"topic\":\"a\",\"configs\":{\"x\":[]}}]", false, "neither text nor a number"},
    {"[{\"topic\":\"a\",\"config\":{}}]", false, "\"config\" is unknown"},
    {"[{\"topic\":\"z\",\"configs\":{\"min.cleanable.dirty.ratio\":0.1}}]", false,
     "2 z min.cleanable.dirty.ratio;"},
    {"{}", false, "a list of topics is expected"},
    {"[", false, "invalid JSON"},
};

/* `weir apply` compares a file of desired topics with the cluster and lists only the needed changes. It deletes topics only with --prune,
 * and explains why it refuses an impossible change. */
TEST_EACH(declared, lists_the_needed_changes, CASES)
{
    struct heap *h = heap_new(true);
    struct arena a;
    struct declared want;
    struct differences d = {0};
    const char *why = NULL;
    char text[1024] = "";

    arena_init(&a, h, SIZE_MAX);
    if (declared_parse(&a, SLICE(row->json), &want, &why)) {
        d = differences_find(&a, &want, have, 2, row->prune);
        why = d.why;
    }
    for (int i = 0; i < d.n && !why; i++)
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%d %s%s%s;", (int)d.v[i].kind,
                 d.v[i].topic, d.v[i].name ? " " : "", d.v[i].name ? d.v[i].name : "");
    if (why)
        CHECK(*row->expected && strstr(why, row->expected));
    else
        CHECK_STR(text, row->expected);
    heap_drop(h);
}

static const struct {
    const char *name, *from, *to; /* to NULL: the file doesn't name the setting */
    bool may_delete;
} CHANGES[] = {
    {"retention.ms", "5", "4", true},
    {"retention.ms", "5", "6", false},
    {"retention.ms", "5", "-1", false},
    {"retention.ms", "-1", "9000000", true},
    {"retention.ms", "-1", NULL, true},
    {"retention.bytes", "-1", "1000", true},
    {"min.compaction.lag.ms", "5", "4", true},
    {"min.compaction.lag.ms", "5", "6", false},
    {"min.compaction.lag.ms", "5", NULL, true},
    {"delete.retention.ms", "5", "4", true},
    {"delete.retention.ms", "5", NULL, true},
    {"cleanup.policy", "compact", "compact,delete", true},
    {"cleanup.policy", "delete", "compact", true},
    {"cleanup.policy", "compact,delete", "compact", false},
    {"cleanup.policy", "compact", NULL, true},
    {"segment.ms", "5", "4", false},
};

/* `weir apply` needs confirmation for a setting that may delete records, also if the file only leaves it out. */
TEST_EACH(declared, marks_settings_that_may_delete_records, CHANGES)
{
    struct heap *h = heap_new(true);
    struct present_setting now = {row->name, row->from, true};
    struct property wanted = {.name = row->name, .value = row->to};
    struct declared_topic topic = {.name = "a", .settings = {.v = &wanted, .n = row->to != NULL}};
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    struct differences d = differences_find(&a, &(struct declared){&topic, 1},
                                            &(struct present_topic){"a", 1, 1, &now, 1}, 1, false);
    CHECK_EQ(d.n, 1);
    CHECK_EQ(d.v[0].may_delete_records, row->may_delete);
    heap_drop(h);
}
