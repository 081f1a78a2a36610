#include "tools/metadata/words.h"
#include "base/check.h"
#include "config/config.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/kinds/tiers.h"
#include "metadata/states.h"
#include "proto/records/DelegationTokenRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/wire.h"
#include "tools/cli/lists.h"
#include "tools/metadata/point.h"
#include <inttypes.h>
#include <stdio.h>

/* The state of one comparison. image_diff() calls the report_…_change() functions below for each entry that
 * may differ. `before` is NULL for a new entry, and `after` is NULL for a removed one. */
struct words {
    const struct image *before, *after;
    struct arena arena;
    meta_change_fn visit;
    void *arg;
};

/* ---- formatting helpers ---- */

const char *meta_ids_text(struct ids ids, struct arena *a)
{
    return ids.n > 0 ? ids_text(a, ids.v, ids.n) : "none";
}

const char *meta_endpoints_text(const struct endpoint *v, int32_t n, struct arena *a)
{
    const char *text = "no endpoint";

    for (int i = 0; i < n; i++) {
        const char *one = arena_printf(a, "%.*s://%.*s:%u", STR(v[i].name), STR(v[i].host), v[i].port);

        text = i == 0 ? one : arena_printf(a, "%s,%s", text, one);
    }
    return text;
}

static bool ids_eq(struct ids a, struct ids b)
{
    return a.n == b.n && (a.n <= 0 || memcmp(a.v, b.v, (size_t)a.n * sizeof(a.v[0])) == 0);
}

static const char *id_text(struct uuid id, struct arena *a)
{
    char text[UUID_TEXT_LEN + 1];

    uuid_text(id, text);
    return arena_str(a, SLICE(text));
}

static const char *text_or(struct slice s, const char *none, struct arena *a)
{
    return s.p ? arena_str(a, s) : none;
}

/* Passes one change to the caller. The description is the kind and the subject, followed by `words`. */
static void report_change(struct words *w, const char *kind, const char *subject, const char *what,
                          const char *before, const char *after, const char *words)
{
    const char *head = strcmp(kind, "config") == 0 ? "config of" : kind;
    struct meta_change c = {.kind = kind, .subject = subject, .what = what, .before = before, .after = after};

    c.words = arena_printf(&w->arena, "%s%s%s: %s", head, *subject ? " " : "", subject, words);
    w->visit(w->arg, &c);
}

/* Reports a change in the form "leader 1 -> 2". */
static void report_old_and_new(struct words *w, const char *kind, const char *subject, const char *what,
                               const char *before, const char *after)
{
    report_change(w, kind, subject, what, before, after,
                  arena_printf(&w->arena, "%s %s -> %s", what, before, after));
}

/* ---- features ---- */

static void report_feature_change(void *arg, const struct image_feature *before,
                                  const struct image_feature *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const char *name = arena_str(a, before ? before->name : after->name);
    const char *was = before ? arena_printf(a, "%d", before->level) : NULL;
    const char *is = after ? arena_printf(a, "%d", after->level) : NULL;
    const char *words;

    if (before && after && before->level == after->level)
        return;
    if (was && is)
        words = arena_printf(a, "level %s -> %s", was, is);
    else if (is)
        words = arena_printf(a, "finalized at level %s", is);
    else
        words = arena_printf(a, "not finalized any more (was level %s)", was);
    report_change(w, "feature", name, "level", was, is, words);
    arena_reset(a);
}

/* ---- users ---- */

static void report_scram_change(void *arg, const struct image_scram *before, const struct image_scram *after)
{
    struct words *w = arg;
    const struct UserScramCredentialRecord *r = before ? &before->scram : &after->scram;
    const char *what = r->mechanism == SCRAM_SHA_512 ? "SCRAM-SHA-512" : "SCRAM-SHA-256";

    if (before && after && slice_eq(r->salt, after->scram.salt) &&
        slice_eq(r->stored_key, after->scram.stored_key))
        return;
    const char *was = before ? "a password" : NULL;
    const char *is = after ? "a password" : NULL;
    const char *event = "got another password";

    if (!before)
        event = "got a password";
    else if (!after)
        event = "has no password any more";
    report_change(w, "user", arena_str(&w->arena, r->name), what, was, is,
                  arena_printf(&w->arena, "%s: %s", what, event));
    arena_reset(&w->arena);
}

static const char *token_text(const struct DelegationTokenRecord *t, struct arena *a)
{
    char expiry[MOMENT_TEXT_LEN + 1];

    return arena_printf(a, "of %s, requested by %s, valid until %s", arena_str(a, t->owner),
                        arena_str(a, t->requester), moment_format(t->expiration_timestamp, expiry));
}

static void report_token_change(void *arg, const struct image_token *before, const struct image_token *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const char *was = before ? token_text(&before->token, a) : NULL;
    const char *is = after ? token_text(&after->token, a) : NULL;
    const struct image_token *token = before ? before : after;
    const char *words = NULL;

    ASSERT(was || is);
    if (!was)
        words = arena_printf(a, "created: %s", is);
    else if (!is)
        words = arena_printf(a, "removed: %s", was);
    else if (strcmp(was, is) != 0)
        words = arena_printf(a, "changed: %s", is);
    if (words)
        report_change(w, "token", arena_str(a, token->token.token_id), "token", was, is, words);
    arena_reset(a);
}

/* The deletion itself is reported with the topic, so only the end of the entry is news. */
static void report_deleted_topic_change(void *arg, const struct image_deleted_topic *before,
                                        const struct image_deleted_topic *after)
{
    struct words *w = arg;

    if (after)
        return;
    const bool is_undeleted = image_topic_by_id(w->after, before->undeleted_id) != NULL;

    report_change(w, "topic", arena_str(&w->arena, before->name), "deleted topic", "kept", NULL,
                  is_undeleted ? "is undeleted, and open to clients" : "can't be undeleted any more");
    arena_reset(&w->arena);
}

/* ---- brokers ---- */

static const char *broker_endpoints_text(const struct record_register_broker *r, struct arena *a)
{
    return meta_endpoints_text(r->endpoints, r->n_endpoints, a);
}

static const char *bool_text(bool value)
{
    return value ? "true" : "false";
}

static void report_broker_state_change(struct words *w, const char *id,
                                       const struct record_register_broker *was,
                                       const struct record_register_broker *is)
{
    if (was->fenced != is->fenced)
        report_change(w, "broker", id, "fenced", bool_text(was->fenced), bool_text(is->fenced),
                      is->fenced ? "fenced" : "unfenced");
    if (was->in_controlled_shutdown != is->in_controlled_shutdown)
        report_change(w, "broker", id, "controlled-shutdown", bool_text(was->in_controlled_shutdown),
                      bool_text(is->in_controlled_shutdown),
                      is->in_controlled_shutdown ? "about to shut down" : "no longer about to shut down");
}

static bool uuids_eq(struct uuids a, struct uuids b)
{
    return a.n == b.n && (a.n <= 0 || memcmp(a.v, b.v, (size_t)a.n * sizeof(a.v[0])) == 0);
}

static const char *uuids_text(struct uuids ids, struct arena *a)
{
    const char *text = "none";

    for (int i = 0; i < ids.n; i++) {
        struct uuid id;

        memcpy(&id, ids.v + i, sizeof(id)); /* may be unaligned */
        text = i == 0 ? id_text(id, a) : arena_printf(a, "%s,%s", text, id_text(id, a));
    }
    return text;
}

static void report_registration_changes(struct words *w, const char *id,
                                        const struct record_register_broker *was,
                                        const struct record_register_broker *is)
{
    struct arena *a = &w->arena;

    if (was->epoch != is->epoch)
        report_change(w, "broker", id, "epoch", arena_printf(a, "%" PRId64, was->epoch),
                      arena_printf(a, "%" PRId64, is->epoch),
                      arena_printf(a, "registered again, epoch %" PRId64 " -> %" PRId64 "%s", was->epoch,
                                   is->epoch,
                                   uuid_eq(was->incarnation, is->incarnation) ? "" : " (a new process)"));
    report_broker_state_change(w, id, was, is);
    const char *from = broker_endpoints_text(was, a);
    const char *to = broker_endpoints_text(is, a);
    if (strcmp(from, to) != 0)
        report_old_and_new(w, "broker", id, "endpoints", from, to);
    if (!slice_eq(was->rack, is->rack))
        report_old_and_new(w, "broker", id, "rack", text_or(was->rack, "none", a),
                           text_or(is->rack, "none", a));
    if (!uuids_eq(was->dirs, is->dirs))
        report_old_and_new(w, "broker", id, "directories", uuids_text(was->dirs, a), uuids_text(is->dirs, a));
    if (!uuids_eq(was->cordoned, is->cordoned))
        report_old_and_new(w, "broker", id, "cordoned", uuids_text(was->cordoned, a),
                           uuids_text(is->cordoned, a));
}

static void report_broker_change(void *arg, const struct image_broker *before,
                                 const struct image_broker *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const char *id = arena_printf(a, "%d", before ? before->reg.id : after->reg.id);

    if (before && after)
        report_registration_changes(w, id, &before->reg, &after->reg);
    else if (after)
        report_change(w, "broker", id, "created", NULL, broker_endpoints_text(&after->reg, a),
                      arena_printf(a, "registered at %s, rack %s, epoch %" PRId64 "%s",
                                   broker_endpoints_text(&after->reg, a), text_or(after->reg.rack, "none", a),
                                   after->reg.epoch, after->reg.fenced ? ", fenced" : ""));
    else
        report_change(w, "broker", id, "deleted", broker_endpoints_text(&before->reg, a), NULL,
                      arena_printf(a, "unregistered (epoch %" PRId64 ")", before->reg.epoch));
    arena_reset(a);
}

static void report_controller_change(void *arg, const struct image_controller *before,
                                     const struct image_controller *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const char *id = arena_printf(a, "%d", before ? before->reg.id : after->reg.id);
    const char *was = before ? meta_endpoints_text(before->reg.endpoints, before->reg.n_endpoints, a) : NULL;
    const char *is = after ? meta_endpoints_text(after->reg.endpoints, after->reg.n_endpoints, a) : NULL;

    if (!was)
        report_change(w, "controller", id, "created", NULL, is, arena_printf(a, "registered at %s", is));
    else if (!is)
        report_change(w, "controller", id, "deleted", was, NULL, "unregistered");
    else if (strcmp(was, is) != 0)
        report_old_and_new(w, "controller", id, "endpoints", was, is);
    else if (!uuid_eq(before->reg.incarnation, after->reg.incarnation))
        report_change(w, "controller", id, "incarnation", id_text(before->reg.incarnation, a),
                      id_text(after->reg.incarnation, a), "registered again (a new process)");
    arena_reset(a);
}

/* ---- topics ---- */

static void report_topic_change(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const struct image_topic *t = before ? before : after;
    const char *name = arena_str(a, t->name);
    const char *id = id_text(t->id, a);

    if (!before && after->partitions.count == 0)
        report_change(w, "topic", name, "created", NULL, id, arena_printf(a, "created, id %s", id));
    else if (!before)
        report_change(w, "topic", name, "created", NULL, id,
                      arena_printf(a, "created with %u partition%s, id %s", t->partitions.count,
                                   t->partitions.count == 1 ? "" : "s", id));
    else if (!after)
        report_change(w, "topic", name, "deleted", id, NULL,
                      arena_printf(a, "deleted, with %u partition%s, id %s", t->partitions.count,
                                   t->partitions.count == 1 ? "" : "s", id));
    else if (before->partitions.count != after->partitions.count)
        report_old_and_new(w, "topic", name, "partitions", arena_printf(a, "%u", before->partitions.count),
                           arena_printf(a, "%u", after->partitions.count));
    arena_reset(a);
}

static const char *tier_text(const struct image_tier *t, struct arena *a)
{
    if (!t)
        return "none";
    return arena_printf(a, "%" PRId64 " up to %" PRId64 " (%" PRId64 " bytes)", t->start, t->end, t->bytes);
}

static void report_tier_change(void *arg, const struct image_tier *before, const struct image_tier *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const struct image_tier *t = before ? before : after;
    const struct image_topic *topic = image_topic_by_id(w->after, t->topic);
    const char *was = tier_text(before, a), *is = tier_text(after, a);

    if (topic && strcmp(was, is) != 0)
        report_old_and_new(w, "partition", arena_printf(a, "%.*s-%d", STR(topic->name), t->index),
                           "tiered offsets", was, is);
    arena_reset(a);
}

static const char *leader_text(int32_t id, struct arena *a)
{
    return id < 0 ? "none" : arena_printf(a, "%d", id);
}

static void report_leader_change(struct words *w, const char *name, const struct record_partition *was,
                                 const struct record_partition *is)
{
    struct arena *a = &w->arena;
    const char *from = leader_text(was->leader, a), *to = leader_text(is->leader, a);

    if (was->leader == is->leader && was->leader_epoch == is->leader_epoch)
        return;
    report_change(w, "partition", name, "leader", from, to,
                  arena_printf(a, "leader %s -> %s (leader epoch %d -> %d)%s", from, to, was->leader_epoch,
                               is->leader_epoch,
                               is->recovering && !was->recovering ? ", elected uncleanly" : ""));
}

static void report_replica_list_changes(struct words *w, const char *name, const struct record_partition *was,
                                        const struct record_partition *is)
{
    const struct {
        const char *what;
        struct ids was, is;
    } lists[] = {{"ISR", was->isr, is->isr},
                 {"replicas", was->replicas, is->replicas},
                 {"adding", was->adding, is->adding},
                 {"removing", was->removing, is->removing},
                 {"eligible leaders", was->elr, is->elr},
                 {"last known eligible leaders", was->last_elr, is->last_elr}};

    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (!ids_eq(lists[i].was, lists[i].is))
            report_old_and_new(w, "partition", name, lists[i].what, meta_ids_text(lists[i].was, &w->arena),
                               meta_ids_text(lists[i].is, &w->arena));
}

static void report_partition_fields(struct words *w, const struct image_topic *t, const char *name,
                                    const struct image_partition *before, const struct image_partition *after)
{
    struct meta_record was, is;
    enum partition_state from = w->before ? partition_state(w->before, before) : PARTITION_NONEXISTENT;
    enum partition_state to = partition_state(w->after, after);

    partition_record(t, before, &was);
    partition_record(t, after, &is);
    report_leader_change(w, name, &was.partition, &is.partition);
    report_replica_list_changes(w, name, &was.partition, &is.partition);
    if (was.partition.recovering && !is.partition.recovering)
        report_change(w, "partition", name, "recovery", "recovering", "recovered",
                      "recovered from an unclean election");
    if (!uuids_eq(was.partition.dirs, is.partition.dirs))
        report_old_and_new(w, "partition", name, "directories", uuids_text(was.partition.dirs, &w->arena),
                           uuids_text(is.partition.dirs, &w->arena));
    if (from != to)
        report_old_and_new(w, "partition", name, "state", partition_state_name(from),
                           partition_state_name(to));
}

/* The partitions of a deleted topic aren't reported one by one. */
static void report_partition_change(void *arg, const struct image_topic *t,
                                    const struct image_partition *before, const struct image_partition *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const char *name = arena_printf(a, "%.*s-%d", STR(t->name), partition_index(before ? before : after));
    struct meta_record is;

    if (before && after) {
        report_partition_fields(w, t, name, before, after);
    } else if (after) {
        const char *state = partition_state_name(partition_state(w->after, after));

        partition_record(t, after, &is);
        report_change(w, "partition", name, "created", NULL, state,
                      arena_printf(a, "created %s: leader %s, replicas %s, ISR %s", state,
                                   leader_text(is.partition.leader, a),
                                   meta_ids_text(is.partition.replicas, a),
                                   meta_ids_text(is.partition.isr, a)));
    }
    arena_reset(a);
}

/* ---- configs and others ---- */

static void report_config_change(void *arg, const struct image_config *before,
                                 const struct image_config *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;
    const struct image_config *c = before ? before : after;
    const char *of = meta_resource_text(c->type, c->resource, a);
    const char *name = arena_str(a, c->name);
    const char *was = before ? arena_str(a, meta_config_value(before)) : NULL;
    const char *is = after ? arena_str(a, meta_config_value(after)) : NULL;
    const char *words;

    /* The real values are compared, because all secrets have the same text. */
    if (was && is && slice_eq(before->value, after->value))
        return;
    if (!is)
        words = arena_printf(a, "%s back to its default (was %s)", name, was);
    else if (!was)
        words = arena_printf(a, "%s = %s (was not set)", name, is);
    else
        words = arena_printf(a, "%s = %s (was %s)", name, is, was);
    report_change(w, "config", of, name, was, is, words);
    arena_reset(a);
}

static void report_acl_change(void *arg, const struct image_acl *before, const struct image_acl *after)
{
    struct words *w = arg;
    struct arena *a = &w->arena;

    ASSERT(before || after);
    const char *text = meta_acl_text(before ? &before->acl : &after->acl, a);

    if (!after)
        report_change(w, "acl", id_text(before->acl.id, a), "deleted", text, NULL,
                      arena_printf(a, "deleted %s", text));
    else if (!before)
        report_change(w, "acl", id_text(after->acl.id, a), "created", NULL, text,
                      arena_printf(a, "created %s", text));
    arena_reset(a);
}

static void report_quota_change(void *arg, const struct image_quota *before, const struct image_quota *after)
{
    ASSERT(before || after);
    if (before && after && before->quota.value == after->quota.value)
        return;

    struct words *w = arg;
    struct arena *a = &w->arena;
    const struct record_quota *q = before ? &before->quota : &after->quota;
    const char *was = before ? arena_printf(a, "%g", before->quota.value) : NULL;
    const char *is = after ? arena_printf(a, "%g", after->quota.value) : NULL;
    const char *name = arena_str(a, q->name);
    const char *words;

    if (!is)
        words = arena_printf(a, "%s has no limit any more (was %s)", name, was);
    else if (!was)
        words = arena_printf(a, "%s = %s (had no limit)", name, is);
    else
        words = arena_printf(a, "%s = %s (was %s)", name, is, was);
    report_change(w, "quota", meta_quota_entity_text(q, a), name, was, is, words);
    arena_reset(a);
}

static void report_producer_id_change(struct words *w)
{
    struct arena *a = &w->arena;
    const int64_t from = w->before ? w->before->next_producer_id : 0;
    const int64_t to = w->after->next_producer_id;

    if (from != to)
        report_old_and_new(w, "producer-ids", "", "next", arena_printf(a, "%" PRId64, from),
                           arena_printf(a, "%" PRId64, to));
    arena_reset(a);
}

void meta_report_changes(const struct image *before, const struct image *after, struct heap *h,
                         meta_change_fn visit, void *arg)
{
    struct words w = {.before = before, .after = after, .visit = visit, .arg = arg};
    const struct image_diff ops = {.feature = report_feature_change,
                                   .broker = report_broker_change,
                                   .controller = report_controller_change,
                                   .topic = report_topic_change,
                                   .partition = report_partition_change,
                                   .config = report_config_change,
                                   .scram = report_scram_change,
                                   .token = report_token_change,
                                   .tier = report_tier_change,
                                   .deleted_topic = report_deleted_topic_change,
                                   .acl = report_acl_change,
                                   .quota = report_quota_change,
                                   .arg = &w};

    arena_init(&w.arena, h, SIZE_MAX);
    report_producer_id_change(&w);
    image_diff(before, after, &ops);
    arena_drop(&w.arena);
}

struct slice meta_config_value(const struct image_config *c)
{
    return config_value_for_log((enum config_resource)c->type, c->name, c->value);
}
