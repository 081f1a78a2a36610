/* The brokers that take part in an attempt, and the problems that the attempt has with those brokers and
 * their partitions. attempt_internal.h describes the functions. */
#include "base/reason.h"
#include "broker/services/backup/attempt_internal.h"

/* ---- the leaders ---- */

struct attempt_leader *attempt_find_leader(const struct attempt *a, int32_t id)
{
    each (leader, a->leaders)
        if (leader->call.to.node == id)
            return leader;
    return NULL;
}

static void add_leader(struct attempt *a, int32_t id)
{
    if (id < 0 || attempt_find_leader(a, id))
        return;
    struct attempt_leader *leader = vector_add(a->node->heap, &a->leaders);
    *leader =
        (struct attempt_leader){.attempt = a, .call.to = to_node(id), .shares_bucket = id == a->node->id};
    arena_init(&leader->arena, a->node->heap, SIZE_MAX);
}

void attempt_list_leaders(struct attempt *a)
{
    struct image_brokers brokers = image_brokers_all(a->metadata->image);

    each (entry, a->draft->entries)
        add_leader(a, entry->leader);
    /* A broker that leads nothing takes part too, because it may get a new partition during the cut. */
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (!b->reg.fenced)
            add_leader(a, b->reg.id);
}

void attempt_reset_call(struct attempt_leader *leader, int16_t api_key, int64_t timeout_ms)
{
    arena_drop(&leader->arena);
    arena_init(&leader->arena, leader->attempt->node->heap, SIZE_MAX);
    leader->call = (struct node_call){.to = leader->call.to,
                                      .api_key = api_key,
                                      .only_to_weir = true,
                                      .as_broker = true,
                                      .arena = &leader->arena,
                                      .timeout_ms = timeout_ms};
}

bool attempt_check_response(struct attempt *a, struct attempt_leader *leader)
{
    if (!leader->call.in) /* no request was sent */
        return false;
    if (leader->call.err == E_UNSUPPORTED_VERSION)
        attempt_fail_broker(a, leader, SLICE("it runs Kafka, or a weir without the backup"));
    else if (leader->call.err == E_CANCELED)
        attempt_fail_broker(a, leader, SLICE("it was fenced, or has restarted"));
    else if (leader->call.err)
        attempt_fail_broker(a, leader, SLICE(err_text(leader->call.err)));
    return !leader->call.err;
}

/* ---- problems ---- */

void attempt_fail(struct attempt *a, const char *format, ...)
{
    if (a->problem[0])
        return;
    FORMAT_ARGUMENTS(a->problem, format);
    reason_make_printable(a->problem); /* The reason may quote a transactional id, which a client chose. */
}

struct slice attempt_topic_name(const struct attempt *a, struct uuid id)
{
    const struct image_topic *t = image_topic_by_id(a->metadata->image, id);

    return t ? t->name : SLICE("?");
}

struct slice attempt_error_text(int16_t code, struct slice message)
{
    return message.p ? message : SLICE(err_text(err_of_wire(code)));
}

void attempt_blame_partition(struct attempt *a, const struct draft_entry *entry, struct slice why)
{
    const struct slice topic = attempt_topic_name(a, entry->chain.saved.topic);

    if (entry->leader < 0)
        attempt_fail(a, "%.*s-%d has no leader", STR(topic), entry->chain.saved.index);
    else
        attempt_fail(a, "%.*s-%d on broker %d: %.*s", STR(topic), entry->chain.saved.index, entry->leader,
                     STR(why));
}

void attempt_fail_partition(struct attempt *a, struct draft_entry *entry, struct slice why)
{
    entry->may_copy = false;
    if (point_may_skip(entry)) {
        /* The partition must stay stale even if it recovers during the cut, because the cut doesn't wait for
         * its markers. */
        entry->is_skipped = true;
        entry->has_failed = true;
    } else if (point_needs(entry)) {
        entry->has_failed = true;
        attempt_blame_partition(a, entry, why);
    }
}

void attempt_blame_broker(struct attempt *a, const struct attempt_leader *leader, struct slice why)
{
    attempt_fail(a, "broker %d: %.*s", leader->call.to.node, STR(why));
}

void attempt_fail_broker(struct attempt *a, struct attempt_leader *leader, struct slice why)
{
    leader->has_failed = true;
    attempt_blame_broker(a, leader, why);
}

void attempt_note_new_base(struct attempt *a, const struct chain *chain)
{
    a->n_new_bases++;
    a->new_base = (struct partition_id){chain->saved.topic, chain->saved.index};
}
