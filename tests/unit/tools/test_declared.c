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
    {"[{\"topic\":\"b\"}]", false, "0 b;"},
    {"[{\"topic\":\"a\",\"partitions\":4}]", false, "1 a;3 a retention.ms;"},
    {"[{\"topic\":\"a\",\"configs\":{\"retention.ms\":\"6\",\"segment.ms\":\"8\"}}]", false,
     "2 a retention.ms;2 a segment.ms;"},
    {"[{\"topic\":\"a\",\"configs\":{\"retention.ms\":\"5\"}}]", true, "4 z;"},
    {"[]", false, ""},
    {"[{\"topic\":\"a\",\"partitions\":2}]", false, "partitions can't be taken away"},
    {"[{\"topic\":\"a\",\"replicationFactor\":2}]", false, "--replication-factor 2 --topic a` changes that"},
    {"[{\"topic\":\"a\"},{\"topic\":\"a\"}]", false, "a comes twice"},
    {"[{\"partitions\":2}]", false, "each topic looks like"},
    {"[{\"topic\":\"a\",\"partitions\":0}]", false, "numbers from 1 on"},
    {"[{\"topic\":\"a\",\"configs\":{\"x\":[]}}]", false, "neither text nor a number"},
    {"{}", false, "a list of topics is expected"},
    {"[", false, "no JSON"},
};

/* Only differences lead to changes, topics are deleted only with --prune, and an impossible change is refused with the reason. */
TEST_EACH(declared, says_what_has_to_change, CASES)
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
