/* `weir get-offsets`: the offsets of partitions, one line topic:partition:offset each. */
#include "metadata/topic_name.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/commands.h"
#include "tools/client/positions.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_get_offsets[] = {
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "a topic, or a regular expression"},
    {"partitions", 0, FLAG_TEXT, "0,1,...", NULL, NULL, "only these partitions"},
    {"topic-partitions", 0, FLAG_TEXT, "T1:1,T2:0-3,T3,T4:5-", NULL, NULL, "topics, each with a partition or a range, such as t:0 or t:0-3; the range ends before its second number"},
    {"time", 0, FLAG_TEXT, "WHEN", "latest", NULL, "a timestamp in ms, or latest -1, earliest -2, max-timestamp -3, earliest-local -4, latest-tiered -5, earliest-pending-upload -6, or last-stable: where read_committed ends"},
    {"exclude-internal-topics", 0, FLAG_BOOL, NULL, NULL, NULL, "leave out internal topics, such as __consumer_offsets"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* The partitions that one element of --topic-partitions selects. */
struct range {
    const struct pattern *topic; /* NULL for all topics */
    int64_t from, to;            /* `to` is exclusive */
};

struct offsets {
    struct range *ranges;
    int n_ranges;
    int64_t time;
};

static bool is_partition_selected(const struct offsets *s, struct slice topic, int32_t partition)
{
    for (int i = 0; i < s->n_ranges; i++)
        if (partition >= s->ranges[i].from && partition < s->ranges[i].to &&
            (!s->ranges[i].topic || pattern_matches(s->ranges[i].topic, topic)))
            return true;
    return s->n_ranges == 0;
}

static struct positions partitions_choose(struct tool *t, const struct offsets *s,
                                          const struct MetadataResponse *m)
{
    struct positions out = {0};

    each (topic, m->topics) {
        if (flag_given(&t->flags, "exclude-internal-topics") && topic_is_internal(topic->name))
            continue;
        each (partition, topic->partitions)
            if (is_partition_selected(s, topic->name, partition->partition_index))
                *vector_add(&t->arena, &out) = (struct position){.topic = topic->name,
                                                                 .partition = partition->partition_index,
                                                                 .leader = partition->leader_id};
    }
    positions_sort(&out);
    return out;
}

static void offsets_print(struct rows *r, const struct positions *at)
{
    static const struct layout layout = {.line = "{topic}:{partition}:{offset}\n"};

    rows_begin(r, NULL, &layout);
    each (p, *at) {
        if (p->offset < 0)
            continue;
        row_begin(r, NULL);
        row_text(r, "topic", p->topic);
        row_int(r, "partition", p->partition);
        row_int(r, "offset", p->offset);
        row_end(r);
    }
    rows_end(r);
}

static void list_and_print_offsets(struct tool *t, const struct offsets *s)
{
    const struct MetadataResponse *m = session_list_topics(t, NULL);

    if (!m)
        return;
    struct positions wanted = partitions_choose(t, s, m);
    if (wanted.n == 0)
        tool_fail(t, "no partition matches; `weir topics --describe` shows all partitions");
    if (t->ended)
        return;
    wanted = positions_list_offsets(t, &wanted, s->time);
    offsets_print(&t->rows, &wanted);
}

/* ---- Arguments ---- */

/* Parses --time into the timestamp of ListOffsets. The words stand for Kafka's special timestamps -1 to
 * -6. */
static bool time_parse(const char *text, int64_t *out)
{
    static const char *const names[] = {"latest",         "earliest",      "max-timestamp",
                                        "earliest-local", "latest-tiered", "earliest-pending-upload"};
    enum { N_NAMES = sizeof(names) / sizeof(names[0]) };
    char *end;

    if (strcmp(text, "last-stable") == 0) {
        *out = POSITION_LAST_STABLE;
        return true;
    }
    for (int i = 0; i < N_NAMES; i++)
        if (strcmp(text, names[i]) == 0) {
            *out = -1 - i;
            return true;
        }
    *out = strtoll(text, &end, 10);
    return end != text && *end == 0 && *out >= -N_NAMES;
}

/* Parses a range of partitions: "3", "1-4", "2-", "-5", or "" for all. Returns false if the text is
 * invalid. */
static bool range_parse(const char *text, struct range *r)
{
    char *end;

    r->from = 0;
    r->to = INT32_MAX;
    if (!*text)
        return true;
    if (*text != '-') {
        r->from = (int32_t)strtol(text, &end, 10);
        if (end == text)
            return false;
        text = end;
        if (!*text) {
            r->to = r->from + 1;
            return true;
        }
    }
    if (*text++ != '-')
        return false;
    if (*text) {
        r->to = (int32_t)strtol(text, &end, 10);
        return end != text && *end == 0;
    }
    return true;
}

static void ranges_parse(struct tool *t, struct offsets *s, const char *text)
{
    char *rest = arena_str(&t->arena, SLICE(text));
    char *one;

    s->ranges = arena_array(&t->arena, *s->ranges, strlen(text) + 1);
    while ((one = strsep(&rest, ",")) && !t->ended) {
        struct range *r = &s->ranges[s->n_ranges++];
        char *colon = strrchr(one, ':');

        if (colon)
            *colon++ = 0;
        if (!range_parse(colon ? colon : "", r))
            tool_usage(t, "--topic-partitions takes topic:partition or topic:from-to, not \"%s:%s\"", one,
                       colon);
        else if (*one)
            r->topic = pattern_new(t, one);
    }
}

/* Turns --topic and --partitions into ranges. Without both flags there are no ranges, which selects
 * everything. */
static void partitions_parse(struct tool *t, struct offsets *s)
{
    const char *topic = flag_text(&t->flags, "topic");
    const char *partitions = flag_text(&t->flags, "partitions");
    int32_t *ids;
    int32_t n = 0;
    const struct pattern *p = topic ? pattern_new(t, topic) : NULL;

    if (partitions && !ids_parse(&t->arena, partitions, ',', &ids, &n))
        tool_usage(t, "--partitions takes numbers separated by commas, not \"%s\"", partitions);
    if (t->ended || (!topic && !partitions))
        return;
    s->ranges = arena_array(&t->arena, *s->ranges, n + 1);
    for (int i = 0; i < n; i++)
        s->ranges[s->n_ranges++] = (struct range){.topic = p, .from = ids[i], .to = (int64_t)ids[i] + 1};
    if (n == 0)
        s->ranges[s->n_ranges++] = (struct range){.topic = p, .to = INT32_MAX};
}

void cmd_get_offsets(struct tool *t)
{
    struct offsets *s = arena_alloc(&t->arena, sizeof(*s));
    const char *ranges = flag_text(&t->flags, "topic-partitions");
    const char *time = flag_text(&t->flags, "time");

    if (!time_parse(time, &s->time))
        tool_usage(
            t, "--time takes a timestamp in milliseconds, or a word such as latest or earliest, not \"%s\"",
            time);
    else if (ranges && (flag_given(&t->flags, "topic") || flag_given(&t->flags, "partitions")))
        tool_usage(t, "--topic-partitions can't be combined with --topic and --partitions");
    else if (ranges)
        ranges_parse(t, s, ranges);
    else
        partitions_parse(t, s);
    if (!t->ended && session_begin(t))
        list_and_print_offsets(t, s);
}
