/* Reads records of one or more topics into one queue. With a group, the group assigns the partitions. Without
 * one, or if a partition was named, the selected partitions are read directly. */
#include "base/text/regex.h"
#include "metadata/topic_name.h"
#include "tools/console/program/console.h"
#include <stdlib.h>

enum { REFRESH_US = 30000000, REFRESH_WAIT_MS = 1000, OFFSETS_WAIT_MS = 30000 };

/* Adds one partition of the topic to the feed, or all partitions if `partition` is negative. */
static void select_partitions(struct console *c, struct feed *f, const struct rd_kafka_metadata_topic *t,
                              int32_t partition)
{
    rd_kafka_topic_t *topic = rd_kafka_topic_new(c->rk, t->topic, NULL);

    f->topics[f->n_topics++] = topic;
    for (int i = 0; i < t->partition_cnt; i++)
        if (partition < 0 || t->partitions[i].id == partition)
            f->parts[f->n_parts++] = (struct feed_part){.topic = topic, .partition = t->partitions[i].id};
    if (partition >= 0 && f->n_parts == 0)
        console_fail(c, "%s has no partition %d", t->topic, partition);
}

static void feed_allocate(struct console *c, struct feed *f, const struct rd_kafka_metadata *m)
{
    size_t n = 0;

    for (int i = 0; i < m->topic_cnt; i++)
        n += (size_t)m->topics[i].partition_cnt;
    f->topics = arena_array(&c->arena, *f->topics, m->topic_cnt + 1);
    f->parts = arena_array(&c->arena, *f->parts, n + 1);
}

/* True if the topic should be read. Invalid names from a broker are skipped: librdkafka can't create a handle
 * for a long name, and treats a name with '^' as a pattern. */
static bool is_included(struct console *c, const struct feed *f, const char *topic)
{
    struct regex_matcher *m = regex_matcher_new(c->heap);
    bool included =
        topic && topic_name_ok(SLICE(topic)) && (!f->include || regex_matches(m, f->include, SLICE(topic)));

    if (regex_gave_up(m))
        console_fail(c, "the regular expression of --include takes too long to match; simplify it");
    regex_matcher_drop(m);
    return included;
}

/* Subscribes to the matching topics by name, because librdkafka's regular expressions differ from Java's. The
 * subscription is left alone if the topics are the same as before, to avoid a rebalance. */
static void feed_subscribe(struct console *c, struct feed *f, const struct rd_kafka_metadata *m)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_t *before = NULL;
    rd_kafka_resp_err_t err = rd_kafka_subscription(c->rk, &before);
    bool has_new_topic = false;

    for (int i = 0; i < m->topic_cnt && !c->failed && !err; i++) {
        if (!is_included(c, f, m->topics[i].topic))
            continue;
        rd_kafka_topic_partition_list_add(topics, m->topics[i].topic, RD_KAFKA_PARTITION_UA);
        has_new_topic |=
            !rd_kafka_topic_partition_list_find(before, m->topics[i].topic, RD_KAFKA_PARTITION_UA);
    }
    if (!err && !c->failed && (has_new_topic || topics->cnt != before->cnt)) {
        if (topics->cnt)
            err = rd_kafka_subscribe(c->rk, topics);
        else
            err = rd_kafka_unsubscribe(c->rk);
    }
    if (err)
        console_fail(c, "group %s can't subscribe: %s", c->group, console_error_text(c, err));
    if (before)
        rd_kafka_topic_partition_list_destroy(before);
    rd_kafka_topic_partition_list_destroy(topics);
    f->subscribed_us = console_now_us();
}

bool feed_select(struct console *c, struct feed *f, const char *topic, const char *include, int32_t partition)
{
    *f = (struct feed){0};
    if (include && regex_new(c->heap, SLICE(include), REGEX_JAVA, &f->include)) {
        console_usage(c, "\"%s\" is an invalid or unsupported regular expression", include);
        return false;
    }
    const struct rd_kafka_metadata *m = console_fetch_metadata(c, include ? NULL : topic);
    if (!m)
        return false;
    f->member = c->group && partition < 0;
    if (f->member) {
        f->queue = rd_kafka_queue_get_consumer(c->rk);
        feed_subscribe(c, f, m);
    } else {
        f->queue = rd_kafka_queue_new(c->rk);
        feed_allocate(c, f, m);
        for (int i = 0; i < m->topic_cnt && !c->failed; i++)
            if (is_included(c, f, m->topics[i].topic))
                select_partitions(c, f, &m->topics[i], partition);
        if (!c->failed && f->n_parts == 0)
            console_fail(c, "no topic matches \"%s\"", include ? include : topic);
    }
    rd_kafka_metadata_destroy(m);
    return !c->failed;
}

bool feed_start(struct console *c, struct feed *f, struct feed_part *part, int64_t offset)
{
    part->started = rd_kafka_consume_start_queue(part->topic, part->partition, offset, f->queue) == 0;
    if (!part->started)
        console_fail(c, "%s-%d can't be read: %s", rd_kafka_topic_name(part->topic), part->partition,
                     console_error_text(c, rd_kafka_last_error()));
    return part->started;
}

void feed_stop(struct feed_part *part)
{
    if (part->started)
        rd_kafka_consume_stop(part->topic, part->partition);
    part->started = false;
}

bool feed_open(struct console *c, struct feed *f, const char *topic, const char *include, int32_t partition,
               int64_t offset)
{
    bool ok = feed_select(c, f, topic, include, partition);

    for (int i = 0; ok && i < f->n_parts; i++)
        ok = feed_start(c, f, &f->parts[i], offset);
    return ok;
}

int64_t *feed_find_offsets(struct console *c, const struct feed *f, int64_t time_ms)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(f->n_parts);
    int64_t *offsets = arena_array(&c->arena, int64_t, f->n_parts);

    for (const struct feed_part *p = f->parts; p < f->parts + f->n_parts; p++)
        rd_kafka_topic_partition_list_add(list, rd_kafka_topic_name(p->topic), p->partition)->offset =
            time_ms;
    rd_kafka_resp_err_t err = rd_kafka_offsets_for_times(c->rk, list, OFFSETS_WAIT_MS);
    for (int i = 0; i < f->n_parts && !c->failed; i++) {
        const rd_kafka_topic_partition_t *p = &list->elems[i];

        if (p->err)
            console_fail(c, "the offsets of %s-%d can't be read: %s; `weir status` shows what is down",
                         p->topic, p->partition, console_error_text(c, p->err));
        offsets[i] = p->offset < 0 ? -1 : p->offset;
    }
    if (err && !c->failed)
        console_fail(c, "the offsets can't be read: %s; `weir status` shows what is down",
                     console_error_text(c, err));
    rd_kafka_topic_partition_list_destroy(list);
    return c->failed ? NULL : offsets;
}

ssize_t feed_read(struct console *c, struct feed *f, int wait_ms, rd_kafka_message_t **v, size_t capacity)
{
    const struct rd_kafka_metadata *m;

    if (f->member && f->include && console_now_us() - f->subscribed_us > REFRESH_US &&
        !rd_kafka_metadata(c->rk, true, NULL, &m, REFRESH_WAIT_MS)) {
        feed_subscribe(c, f, m);
        rd_kafka_metadata_destroy(m);
    }
    ssize_t n = rd_kafka_consume_batch_queue(f->queue, wait_ms, v, capacity);
    rd_kafka_poll(c->rk, 0); /* reports failed connections, before the errors that follow from them */
    return n;
}

bool feed_is_record(struct console *c, const rd_kafka_message_t *m)
{
    if (!m->err || m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF)
        return !m->err;
    const char *text = console_acl_advice(m->err) ?: rd_kafka_message_errstr(m);
    if (m->err == RD_KAFKA_RESP_ERR_INCONSISTENT_GROUP_PROTOCOL)
        text = "INCONSISTENT_GROUP_PROTOCOL: the group is no consumer group, or its members use other "
               "assignors; `weir groups --list` shows its type";
    if (m->rkt)
        console_fail(c, "%s-%d: %s", rd_kafka_topic_name(m->rkt), m->partition, text);
    else /* an error of the group */
        console_fail(c, "%s", text);
    return false;
}

void feed_close(struct console *c, struct feed *f)
{
    rd_kafka_resp_err_t err = f->member ? rd_kafka_consumer_close(c->rk) : RD_KAFKA_RESP_ERR_NO_ERROR;

    if (err && !c->failed)
        console_fail(c, "group %s couldn't be left cleanly: %s", c->group, console_error_text(c, err));
    for (int i = 0; i < f->n_parts; i++)
        feed_stop(&f->parts[i]);
    for (int i = 0; i < f->n_topics; i++)
        rd_kafka_topic_destroy(f->topics[i]);
    if (f->queue)
        rd_kafka_queue_destroy(f->queue);
    regex_drop(f->include);
}
