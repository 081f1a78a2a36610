#include "tools/client/positions.h"
#include "proto/schema/ListOffsets.h"
#include <stdlib.h>

int position_order(const void *a, const void *b)
{
    const struct position *x = a, *y = b;
    int order = slice_cmp(x->topic, y->topic);

    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void positions_sort(struct positions *s)
{
    int n = 0;

    if (s->n)
        qsort(s->v, (size_t)s->n, sizeof(*s->v), position_order);
    for (int i = 0; i < s->n; i++)
        if (n == 0 || position_order(&s->v[n - 1], &s->v[i]) != 0)
            s->v[n++] = s->v[i];
    s->n = n;
}

struct position *positions_find(const struct positions *s, struct slice topic, int32_t partition)
{
    struct position key = {.topic = topic, .partition = partition};

    return s->n ? bsearch(&key, s->v, (size_t)s->n, sizeof(key), position_order) : NULL;
}

void positions_set_leaders(const struct positions *s, const struct MetadataResponse *m)
{
    each (topic, m->topics)
        each (from, topic->partitions) {
            struct position *p = positions_find(s, topic->name, from->partition_index);

            if (p)
                p->leader = from->leader_id;
        }
}

bool positions_parse(struct tool *t, const struct flag_value *words, struct positions *out)
{
    *out = (struct positions){0};
    for (int i = 0; i < words->n; i++) {
        const char *word = words->list[i];
        const char *colon = strchr(word, ':');
        struct slice topic = slice_of(word, colon ? (size_t)(colon - word) : strlen(word));
        int32_t all_partitions = -1;
        int32_t *ids = &all_partitions;
        int32_t n = 1;

        if (topic.len == 0 || (colon && !ids_parse(&t->arena, colon + 1, ',', &ids, &n))) {
            tool_usage(t, "--topic takes a name, or a name and partitions as in orders:0,2, not \"%s\"",
                       word);
            return false;
        }
        for (int k = 0; k < n; k++)
            *vector_add(&t->arena, out) =
                (struct position){.topic = topic, .partition = ids[k], .leader = NO_PARTITION};
    }
    positions_sort(out);
    return true;
}

const struct MetadataResponse *positions_fetch_metadata(struct tool *t, const struct positions *s)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->allow_auto_topic_creation = false;
    PROTO_ARRAY_NEW(session_arena(t), MetadataRequest_MetadataRequestTopic, in->topics, s->n);
    in->topics.n = 0;
    for (int i = 0; i < s->n; i++)
        if (i == 0 || !slice_eq(s->v[i - 1].topic, s->v[i].topic))
            in->topics.v[in->topics.n++].name = s->v[i].topic;
    return session_send(t, client_any(), API_Metadata, in);
}

struct positions positions_expand_topics(struct tool *t, const struct positions *s,
                                         const struct MetadataResponse *m)
{
    struct positions out = {0};

    each (p, *s)
        if (p->partition >= 0)
            *vector_add(session_arena(t), &out) = *p;
    each (topic, m->topics) {
        struct position *whole = positions_find(s, topic->name, -1);

        if (!whole)
            continue;
        if (topic->partitions.n == 0)
            *vector_add(session_arena(t), &out) = *whole;
        each (partition, topic->partitions)
            *vector_add(session_arena(t), &out) =
                (struct position){.topic = whole->topic, .partition = partition->partition_index};
    }
    positions_sort(&out);
    positions_set_leaders(&out, m);
    return out;
}

/* Queues one ListOffsets request for all partitions in the sorted list `s` that `leader` leads. A topic with
 * more than CLIENT_PORTION partitions gets several entries, so that the client can send the request in
 * portions. */
static struct client_call *queue_list_offsets(struct tool *t, const struct positions *s, int32_t leader,
                                              int64_t time)
{
    struct ListOffsetsRequest *in = session_request(t, API_ListOffsets);
    struct ListOffsetsRequest_ListOffsetsTopic *topic = NULL;

    in->replica_id = -1;
    in->isolation_level = time == POSITION_LAST_STABLE;
    PROTO_ARRAY_NEW(session_arena(t), ListOffsetsRequest_ListOffsetsTopic, in->topics, s->n);
    in->topics.n = 0;
    for (int i = 0; i < s->n; i++) {
        const struct position *p = &s->v[i];

        if (p->leader != leader)
            continue;
        if (!topic || !slice_eq(topic->name, p->topic) || topic->partitions.n == CLIENT_PORTION) {
            int n = 0;

            while (i + n < s->n && n < CLIENT_PORTION && slice_eq(s->v[i + n].topic, p->topic))
                n++;
            topic = &in->topics.v[in->topics.n++];
            topic->name = p->topic;
            PROTO_ARRAY_NEW(session_arena(t), ListOffsetsRequest_ListOffsetsPartition, topic->partitions, n);
            topic->partitions.n = 0;
        }
        topic->partitions.v[topic->partitions.n].partition_index = p->partition;
        topic->partitions.v[topic->partitions.n++].timestamp =
            time == POSITION_LAST_STABLE ? POSITION_LATEST : time;
    }
    return session_queue_call(t, client_node(leader), API_ListOffsets, in);
}

static void store_listed_offset(struct tool *t, const struct positions *s, struct slice topic,
                                const struct ListOffsetsResponse_ListOffsetsPartitionResponse *from,
                                bool is_quiet)
{
    struct position *p = positions_find(s, topic, from->partition_index);

    if (from->error_code && !is_quiet)
        tool_warn(t, "the offset of %.*s-%d is unknown: %s", STR(topic), from->partition_index,
                  tool_error_text(t, from->error_code, SLICE_NULL));
    else if (!from->error_code && p)
        p->offset = from->offset;
}

/* Returns a copy of `s` with the offsets at `time`, which all leaders are asked for at once. With `is_quiet`,
 * an offset that can't be found out stays -1 without any message. */
static struct positions list_offsets(struct tool *t, const struct positions *s, int64_t time, bool is_quiet)
{
    struct arena *a = session_arena(t);
    VECTOR(struct client_call *) calls = {0}; /* one for each leader */
    struct positions at = {0};

    each (p, *s) {
        bool is_leader_asked = false;

        *vector_add(a, &at) = *p;
        at.v[at.n - 1].offset = -1;
        if (p->leader == NO_LEADER && !is_quiet)
            tool_warn(t, "%.*s-%d has no leader at the moment: its offset is unknown", STR(p->topic),
                      p->partition);
        for (int c = 0; c < calls.n && !is_leader_asked; c++)
            is_leader_asked = calls.v[c]->route.node == p->leader;
        if (p->leader >= 0 && !is_leader_asked)
            *vector_add(a, &calls) = queue_list_offsets(t, s, p->leader, time);
    }
    session_wait(t);
    each_value (call, calls) {
        if (is_quiet && call->err)
            continue;
        const struct ListOffsetsResponse *out = tool_response_or_fail(t, call);
        if (!out)
            continue;
        each (topic, out->topics)
            each (partition, topic->partitions)
                store_listed_offset(t, &at, topic->name, partition, is_quiet);
    }
    return at;
}

struct positions positions_list_offsets(struct tool *t, const struct positions *s, int64_t time)
{
    return list_offsets(t, s, time, false);
}

struct positions positions_try_offsets(struct tool *t, const struct positions *s, int64_t time)
{
    return list_offsets(t, s, time, true);
}
