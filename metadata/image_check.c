#include "metadata/image_check.h"
#include "base/check.h"
#include "base/reason.h"
#include "metadata/decide/change.h"
#include "metadata/election/witnesses.h"
#include "metadata/invariant.h"
#include "metadata/kinds/kinds.h"
#include "metadata/topic_name.h"
#include <inttypes.h>

/* ---- does a record fit the image? ---- */

const char *image_check_record(const struct image *i, const struct meta_record *r, struct arena *a)
{
    switch (r->type) {
#define RECORD(NAME, name, message, number)                                                                  \
    case RECORD_##NAME:                                                                                      \
        return refuse_##name(i, r, a);
#include "metadata/record.def"
#undef RECORD
    }
    return arena_printf(a, "there is no record of type %d", r->type);
}

enum err image_replay_checked(struct image *draft, struct free_list *fl, const struct meta_record *r,
                              int64_t offset, struct arena *a, char why[REFUSAL_TEXT_MAX])
{
    const char *reason = image_check_record(draft, r, a);

    if (!reason) {
        image_replay(draft, fl, r);
        return E_OK;
    }
    return error_because(E_MALFORMED, why, REFUSAL_TEXT_MAX,
                         "the %s record at offset %" PRId64 " is invalid: %s", record_name(r->type), offset,
                         reason);
}

enum err image_check_complete(const struct image *i, struct arena *a, char why[REFUSAL_TEXT_MAX])
{
    const char *gap = image_find_partition_gap(i, a);

    if (gap)
        return error_because(E_MALFORMED, why, REFUSAL_TEXT_MAX, "%s", gap);
    return E_OK;
}

/* Calls `removing` with the topic that the record is about to remove. Does nothing for any other record. */
static void announce_removal(const struct image *i, const struct meta_record *r, image_topic_fn removing,
                             void *arg)
{
    if (!removing || r->type != RECORD_REMOVE_TOPIC)
        return;
    const struct image_topic *t = image_topic_by_id(i, r->remove_topic.topic_id);

    if (t)
        removing(arg, t);
}

enum err image_replay_batch_with(struct image *draft, struct free_list *fl, struct slice batch,
                                 struct arena *a, image_topic_fn removing, void *arg,
                                 char why[REFUSAL_TEXT_MAX])
{
    struct batch_content c;
    size_t used;
    enum err err = batches_read(batch, a, &c, &used);

    if (err)
        return error_because(err, why, REFUSAL_TEXT_MAX, "the batch after offset %" PRId64 " can't be read%s",
                             draft->offset,
                             err == E_UNSUPPORTED_VERSION ? "; a newer version may have written it" : "");
    if (c.epoch != draft->epoch)
        draft->opening = (struct epoch_opening){c.epoch, c.base_offset, c.append_ms};
    draft->epoch = c.epoch;
    draft->append_ms = c.append_ms;
    const int n_records = c.is_control ? 0 : c.n; /* a control batch only advances the offset */

    for (int i = 0; i < n_records && !err; i++) {
        /* A batch may have more records than offsets. The surplus records all get its last offset. */
        const int64_t offset = i < c.last_offset - c.base_offset ? c.base_offset + i : c.last_offset;

        announce_removal(draft, &c.records[i], removing, arg);
        err = image_replay_checked(draft, fl, &c.records[i], offset, a, why);
        draft->offset = offset;
    }
    draft->offset = c.last_offset;
    if (err)
        return err;
    /* An open transaction may still fill a gap in its partitions, so only what readers see must be
     * complete. */
    return image_check_complete(image_settled(draft), a, why);
}

enum err image_replay_batch(struct image *draft, struct free_list *fl, struct slice batch, struct arena *a,
                            char why[REFUSAL_TEXT_MAX])
{
    return image_replay_batch_with(draft, fl, batch, a, NULL, NULL, why);
}

/* ---- epochs and levels that decrease ---- */

static const char *partition_epoch_regression(const struct image *i, const struct record_partition *r,
                                              struct arena *a)
{
    const struct image_topic *t = image_topic_by_id(i, r->topic);
    const struct image_partition *p = t ? image_partition(t, r->index) : NULL;

    if (p && r->leader_epoch < p->leader_epoch)
        return arena_printf(a, "the leader epoch of %.*s-%d goes back from %d to %d",
                            STR_HEAD(t->name, SHOWN_BYTES_MAX), r->index, p->leader_epoch, r->leader_epoch);
    if (p && r->partition_epoch < p->partition_epoch)
        return arena_printf(a, "the partition epoch of %.*s-%d goes back from %d to %d",
                            STR_HEAD(t->name, SHOWN_BYTES_MAX), r->index, p->partition_epoch,
                            r->partition_epoch);
    return NULL;
}

const char *image_check_regression(const struct image *i, const struct meta_record *r, struct arena *a)
{
    if (r->type == RECORD_REGISTER_BROKER) {
        const struct image_broker *b = image_broker(i, r->register_broker.id);

        if (b && r->register_broker.epoch < b->reg.epoch)
            return arena_printf(a, "the epoch of broker %d goes back from %" PRId64 " to %" PRId64, b->reg.id,
                                b->reg.epoch, r->register_broker.epoch);
    }
    if (r->type == RECORD_PARTITION)
        return partition_epoch_regression(i, &r->partition, a);
    if (r->type == RECORD_FEATURE && r->feature.feature_level < 0)
        return arena_printf(a, "feature %.*s gets level %d", STR_HEAD(r->feature.name, SHOWN_BYTES_MAX),
                            r->feature.feature_level);
    return NULL;
}

/* ---- faults of an image ---- */

/* The state of image_report_faults(). */
struct faults {
    const struct image *image;
    struct arena arena; /* for the sentences */
    image_fault_fn visit;
    void *arg;
    const struct image_topic *topic; /* `topic` and `index` are the partition that is being checked */
    int32_t index;
    int64_t stranded; /* partitions without a leader, in which exactly one broker could lead */
    int64_t leaving;  /* partitions whose leader is about to shut down, while another broker could lead */
};

/* Report a fault, or a harmless note, about the partition that is being checked. */
#define FAULT(f, fmt, ...) report_partition_fault(f, false, arena_printf(&(f)->arena, fmt, __VA_ARGS__))
#define NOTE(f, fmt, ...)  report_partition_fault(f, true, arena_printf(&(f)->arena, fmt, __VA_ARGS__))

static void report_partition_fault(struct faults *f, bool note, const char *what)
{
    const char *sentence =
        arena_printf(&f->arena, "%.*s-%d: %s", STR_HEAD(f->topic->name, SHOWN_BYTES_MAX), f->index, what);

    f->visit(f->arg, sentence, note);
}

/* Checks that the ELR or the last known ELR, `ids`, names only replicas, and none twice (rules 1 and 2).
 * `name` is what the sentences call that list. */
static void check_eligible(struct faults *f, const char *name, struct ids ids, struct ids replicas)
{
    for (int n = 0; n < ids.n; n++) {
        const struct ids before = {.v = ids.v, .n = n};

        if (ids_has(before, ids.v[n]))
            FAULT(f, "%s names broker %d twice", name, ids.v[n]);
        if (!ids_has(replicas, ids.v[n]))
            NOTE(f, "%s names broker %d, which isn't a replica", name, ids.v[n]);
    }
}

/* Returns true if the broker is active, and the directory of its replica is online. */
static bool could_lead(const struct image *i, const struct record_partition *p, int32_t id)
{
    const struct image_broker *b = image_broker(i, id);

    if (!broker_is_active(i, id))
        return false;
    for (int n = 0; n < p->replicas.n && n < p->dirs.n; n++)
        if (p->replicas.v[n] == id)
            return directory_is_online(b, p->dirs.v[n]);
    return true;
}

/* Returns how many brokers could lead a partition that has no leader, and sets *first to the first of those
 * brokers. The candidates are the ISR, or the ELR if the ISR is empty. */
static int count_candidates(const struct faults *f, const struct record_partition *p, int32_t *first)
{
    const bool uses_elr = p->isr.n == 0 && image_feature(f->image, FEATURE_ELR) > 0;
    const struct ids candidates = uses_elr ? p->elr : p->isr;
    int count = 0;

    /* Such an election compares the replicas' logs, so the image doesn't show who could lead. */
    if (p->isr.n == 0 && witnesses_are_kept(f->image, p->replicas))
        return 0;
    each_value (id, candidates) {
        if (!ids_has(p->replicas, id) || !could_lead(f->image, p, id))
            continue;
        if (count == 0)
            *first = id;
        count++;
    }
    return count;
}

/* Checks that a partition has no leader only because no broker could lead (rule 4). While a broker is being
 * fenced or unfenced, that broker may be the only one that could lead, and the ISR then names no other
 * broker. That case is only counted for a note. */
static void check_leaderless(struct faults *f, const struct record_partition *p)
{
    int32_t candidate = -1;
    const int n = count_candidates(f, p, &candidate);

    if (n == 1 && p->isr.n <= 1)
        f->stranded++;
    else if (n > 0)
        FAULT(f, "it has no leader, but broker %d %s could lead", candidate,
              p->isr.n ? "of the ISR" : "of the eligible leaders");
}

/* Checks that the leader is registered, and is fenced only if no broker of the ISR could lead instead (rule
 * 3). A leader that is shutting down is only counted for a note. */
static void check_leader(struct faults *f, const struct record_partition *p)
{
    const struct image_broker *b = image_broker(f->image, p->leader);
    int32_t better = -1;

    for (int n = 0; n < p->isr.n && better < 0; n++)
        if (could_lead(f->image, p, p->isr.v[n]))
            better = p->isr.v[n];
    if (!b)
        FAULT(f, "its leader %d isn't registered", p->leader);
    else if (b->reg.fenced && better >= 0)
        FAULT(f, "its leader %d is fenced, but broker %d could lead", p->leader, better);
    else if (!b->reg.fenced && b->reg.in_controlled_shutdown && better >= 0)
        f->leaving++;
}

/* Reports the faults of one partition of f->topic: in its lists of brokers, and in its choice of a leader. */
static void check_partition(struct faults *f, const struct image_partition *p)
{
    struct meta_record all;
    const struct record_partition *r = &all.partition;

    partition_record(f->topic, p, &all);
    if (partition_list_fault(r))
        FAULT(f, "it breaks rule %s", partition_list_fault(r));
    check_eligible(f, "the list of eligible leaders", r->elr, r->replicas);
    check_eligible(f, "the last known list of eligible leaders", r->last_elr, r->replicas);
    each_value (id, r->elr)
        if (ids_has(r->isr, id))
            FAULT(f, "broker %d is in both the ISR and the list of eligible leaders", id);
    if (r->leader < 0)
        check_leaderless(f, r);
    else
        check_leader(f, r);
}

static void check_topic(struct faults *f)
{
    struct image_partitions w = image_partitions_from(f->topic, 0);
    const struct image_partition *p;

    for (f->index = 0; (p = image_partitions_next(&w)); f->index++) {
        check_partition(f, p);
        arena_reset(&f->arena);
    }
    if (f->index == 0) {
        const char *sentence =
            arena_printf(&f->arena, "topic %.*s has no partition", STR_HEAD(f->topic->name, SHOWN_BYTES_MAX));

        f->visit(f->arg, sentence, false);
    }
}

/* Reports the states that are normal while the controller is still changing the partitions of one broker.
 * Each state gets one note for all partitions together. */
static void report_notes(struct faults *f)
{
    if (f->stranded) {
        const char *sentence =
            arena_printf(&f->arena,
                         "%" PRId64 " partitions have no leader, but one broker could lead: "
                         "this is normal while it is being fenced, stopped or unfenced",
                         f->stranded);

        f->visit(f->arg, sentence, true);
    }
    if (f->leaving) {
        const char *sentence =
            arena_printf(&f->arena,
                         "%" PRId64 " partitions are led by a broker that is about to "
                         "shut down, but others could lead: this is normal while it shuts down",
                         f->leaving);

        f->visit(f->arg, sentence, true);
    }
}

/* Reports the settings of topics that don't exist (rule 6). */
static void check_topic_settings(struct faults *f)
{
    struct image_configs configs = image_configs_all(f->image);

    for (const struct image_config *c; (c = image_configs_next(&configs));) {
        if (c->type == CONFIG_TOPIC && !image_topic_by_name(f->image, c->resource)) {
            const char *sentence =
                arena_printf(&f->arena, "%.*s is set on topic %.*s, which doesn't exist",
                             STR_HEAD(c->name, SHOWN_BYTES_MAX), STR_HEAD(c->resource, SHOWN_BYTES_MAX));

            f->visit(f->arg, sentence, false);
        }
        arena_reset(&f->arena);
    }
}

void image_report_faults(const struct image *i, struct heap *h, image_fault_fn visit, void *arg)
{
    struct faults f = {.image = i, .visit = visit, .arg = arg};
    struct image_topics topics = image_topics_from(i, SLICE_NULL);

    arena_init(&f.arena, h, SIZE_MAX);
    const char *gap = image_find_partition_gap(i, &f.arena);

    if (gap)
        visit(arg, gap, false);
    while ((f.topic = image_topics_next(&topics)))
        check_topic(&f);
    check_topic_settings(&f);
    report_notes(&f);
    arena_drop(&f.arena);
}
