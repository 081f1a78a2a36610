#include "broker/services/transaction/transaction_internal.h"
#include "proto/order.h"
#include "proto/records/TransactionLog.h"
#include <stdlib.h>

/* The partitions of a transaction: topics by name, and the partition numbers of each, both sorted. */

typedef struct TransactionLogValue_PartitionsSchema topic_partitions;

static int topic_cmp(const void *a, const void *b)
{
    return slice_cmp(((const topic_partitions *)a)->topic, ((const topic_partitions *)b)->topic);
}

static topic_partitions *find_topic(const struct TransactionLogValue *v, struct slice topic)
{
    const topic_partitions key = {.topic = topic};
    int32_t n = v->transaction_partitions.n;

    return n > 0 ? bsearch(&key, v->transaction_partitions.v, (size_t)n, sizeof(key), topic_cmp) : NULL;
}

static bool topic_has_partition(const topic_partitions *t, int32_t partition)
{
    return t && t->partition_ids.n > 0 &&
           bsearch(&partition, t->partition_ids.v, (size_t)t->partition_ids.n, sizeof(partition),
                   compare_int32s) != NULL;
}

bool transaction_has_partition(const struct TransactionLogValue *v, struct slice topic, int32_t partition)
{
    return topic_has_partition(find_topic(v, topic), partition);
}

static bool has_all_partitions(const struct TransactionLogValue *v, const added_topic *topics, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        const topic_partitions *t = find_topic(v, topics[i].name);

        each_value (partition, topics[i].partitions)
            if (!topic_has_partition(t, partition))
                return false;
    }
    return true;
}

/* Merges n entries for the same topic into one, without duplicate partitions. */
static topic_partitions merge_topic_entries(struct arena *a, const topic_partitions *same, int32_t n)
{
    topic_partitions to = {.topic = same[0].topic};
    size_t count = 0;

    for (int32_t i = 0; i < n; i++)
        count += (size_t)same[i].partition_ids.n;
    int32_t *ids = arena_array(a, int32_t, count);

    to.partition_ids.v = ids;
    count = 0;
    for (int32_t i = 0; i < n; i++)
        each_value (partition_id, same[i].partition_ids)
            ids[count++] = partition_id;
    qsort(ids, count, sizeof(ids[0]), compare_int32s);
    for (size_t i = 0; i < count; i++)
        if (to.partition_ids.n == 0 || ids[i] != ids[to.partition_ids.n - 1])
            ids[to.partition_ids.n++] = ids[i];
    return to;
}

/* Adds partitions to the transaction. Returns false if it had all of them already. */
bool transaction_add(struct arena *a, struct TransactionLogValue *v, const added_topic *topics, int32_t n)
{
    int32_t count = max(v->transaction_partitions.n, 0);

    v->transaction_partitions.n = count;
    if (has_all_partitions(v, topics, n))
        return false;
    topic_partitions *all = arena_array(a, topic_partitions, count + n);

    if (count > 0)
        memcpy(all, v->transaction_partitions.v, (size_t)count * sizeof(all[0]));
    for (int32_t i = 0; i < n; i++)
        if (topics[i].partitions.n > 0)
            all[count++] = (topic_partitions){
                .topic = topics[i].name, .partition_ids = {topics[i].partitions.v, topics[i].partitions.n}};
    qsort(all, (size_t)count, sizeof(all[0]), topic_cmp);
    v->transaction_partitions.v = all;
    v->transaction_partitions.n = 0;
    for (int32_t from = 0, to = 0; from < count; from = to) {
        while (to < count && slice_eq(all[to].topic, all[from].topic))
            to++;
        all[v->transaction_partitions.n++] = merge_topic_entries(a, &all[from], to - from);
    }
    return true;
}

size_t transaction_partitions_size(const struct TransactionLogValue *v)
{
    size_t size = 0;

    each (t, v->transaction_partitions)
        size += sizeof(*t) + (size_t)t->partition_ids.n * (sizeof(int32_t) + TRANSACTION_MARKER_BYTES) +
                t->topic.len;
    return size;
}

void *transaction_copy_partitions(struct heap *heap, struct TransactionLogValue *v)
{
    const topic_partitions *from = v->transaction_partitions.v;
    int32_t n = v->transaction_partitions.n;

    if (n <= 0) {
        v->transaction_partitions.v = NULL;
        return NULL;
    }
    /* One allocation has the topics' entries, then all partition numbers, and then the topics' names. */
    topic_partitions *to = heap_alloc(heap, transaction_partitions_size(v));
    int32_t *ids = (int32_t *)(to + n);

    v->transaction_partitions.v = to;
    for (int32_t i = 0; i < n; i++) {
        int32_t count = from[i].partition_ids.n;
        to[i].partition_ids.v = ids;
        to[i].partition_ids.n = count;
        if (count == 0)
            continue;
        memcpy(ids, from[i].partition_ids.v, (size_t)count * sizeof(ids[0]));
        qsort(ids, (size_t)count, sizeof(ids[0]), compare_int32s); /* Kafka doesn't sort them */
        ids += count;
    }
    uint8_t *text = (uint8_t *)ids;

    for (int32_t i = 0; i < n; i++) {
        to[i].topic = slice_of(memcpy(text, from[i].topic.p, from[i].topic.len), from[i].topic.len);
        text += from[i].topic.len;
    }
    qsort(to, (size_t)n, sizeof(to[0]), topic_cmp);
    return to;
}
