#include "broker/transaction/transaction_internal.h"
#include <stdlib.h>

/* The partitions of a transaction: topics by name, and the partition numbers of each, both sorted. */

typedef struct TransactionLogValue_PartitionsSchema topic_partitions;

static int topic_cmp(const void *a, const void *b)
{
    return slice_cmp(((const topic_partitions *)a)->topic, ((const topic_partitions *)b)->topic);
}

static int partition_cmp(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;

    return x < y ? -1 : x > y;
}

static topic_partitions *find(const struct TransactionLogValue *v, struct slice topic)
{
    const topic_partitions key = {.topic = topic};
    int32_t n = v->transaction_partitions.n;

    return n > 0 ? bsearch(&key, v->transaction_partitions.v, (size_t)n, sizeof(key), topic_cmp) : NULL;
}

static bool has(const topic_partitions *t, int32_t partition)
{
    return t && t->partition_ids.n > 0 &&
           bsearch(&partition, t->partition_ids.v, (size_t)t->partition_ids.n, sizeof(partition),
                   partition_cmp) != NULL;
}

bool transaction_has(const struct TransactionLogValue *v, struct slice topic, int32_t partition)
{
    return has(find(v, topic), partition);
}

/* Gives `t` room for `more` partitions. */
static void widen(struct arena *a, topic_partitions *t, int32_t more)
{
    int32_t *ids = arena_alloc(a, (size_t)(t->partition_ids.n + more) * sizeof(ids[0]));

    if (t->partition_ids.n > 0)
        memcpy(ids, t->partition_ids.v, (size_t)t->partition_ids.n * sizeof(ids[0]));
    t->partition_ids.v = ids;
}

static bool add_to_topic(struct arena *a, topic_partitions *t, const added_topic *from)
{
    topic_partitions had = *t;

    for (int32_t i = 0; i < from->partitions.n; i++) {
        if (has(&had, from->partitions.v[i]))
            continue;
        if (t->partition_ids.v == had.partition_ids.v)
            widen(a, t, from->partitions.n);
        t->partition_ids.v[t->partition_ids.n++] = from->partitions.v[i];
    }
    if (t->partition_ids.n == had.partition_ids.n)
        return false;
    qsort(t->partition_ids.v, (size_t)t->partition_ids.n, sizeof(t->partition_ids.v[0]), partition_cmp);
    had.partition_ids.n = t->partition_ids.n;
    t->partition_ids.n = 1;
    for (int32_t i = 1; i < had.partition_ids.n; i++) /* a request may name a partition twice */
        if (t->partition_ids.v[i] != t->partition_ids.v[i - 1])
            t->partition_ids.v[t->partition_ids.n++] = t->partition_ids.v[i];
    return true;
}

bool transaction_add(struct arena *a, struct TransactionLogValue *v, const added_topic *topics, int32_t n)
{
    int32_t had = v->transaction_partitions.n > 0 ? v->transaction_partitions.n : 0;
    topic_partitions *all = arena_alloc(a, (size_t)(had + n) * sizeof(all[0]));
    bool more = false;

    if (had > 0)
        memcpy(all, v->transaction_partitions.v, (size_t)had * sizeof(all[0]));
    v->transaction_partitions.v = all;
    v->transaction_partitions.n = had;
    for (int32_t i = 0; i < n; i++) {
        topic_partitions *t = find(v, topics[i].name);
        if (!t && topics[i].partitions.n > 0) {
            all[v->transaction_partitions.n++] = (topic_partitions){.topic = topics[i].name};
            qsort(all, (size_t)v->transaction_partitions.n, sizeof(all[0]), topic_cmp);
            t = find(v, topics[i].name);
        }
        if (t && add_to_topic(a, t, &topics[i]))
            more = true;
    }
    return more;
}

size_t transaction_partitions_size(const struct TransactionLogValue *v)
{
    size_t size = 0;

    for (int32_t i = 0; i < v->transaction_partitions.n; i++) {
        const topic_partitions *t = &v->transaction_partitions.v[i];
        size += sizeof(*t) + (size_t)t->partition_ids.n * sizeof(t->partition_ids.v[0]) + t->topic.len;
    }
    return size;
}

void *transaction_copy_partitions(struct heap *heap, struct TransactionLogValue *v)
{
    const topic_partitions *from = v->transaction_partitions.v;
    int32_t n = v->transaction_partitions.n;
    topic_partitions *to;
    int32_t *ids;
    uint8_t *text;

    if (n <= 0) {
        v->transaction_partitions.v = NULL;
        return NULL;
    }
    to = heap_alloc(heap, transaction_partitions_size(v));
    ids = (int32_t *)(to + n);
    v->transaction_partitions.v = to;
    for (int32_t i = 0; i < n; i++) {
        int32_t count = from[i].partition_ids.n;
        to[i].partition_ids.v = ids;
        to[i].partition_ids.n = count;
        if (count == 0)
            continue;
        memcpy(ids, from[i].partition_ids.v, (size_t)count * sizeof(ids[0]));
        qsort(ids, (size_t)count, sizeof(ids[0]), partition_cmp); /* Kafka doesn't sort them */
        ids += count;
    }
    text = (uint8_t *)ids;
    for (int32_t i = 0; i < n; i++) {
        to[i].topic = slice_of(memcpy(text, from[i].topic.p, from[i].topic.len), from[i].topic.len);
        text += from[i].topic.len;
    }
    qsort(to, (size_t)n, sizeof(to[0]), topic_cmp);
    return to;
}
