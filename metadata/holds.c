#include "metadata/holds.h"
#include "base/check.h"
#include "base/text/text.h"
#include "metadata/balancing.h"
#include "proto/records/ConfigRecord.h"

#define VERSION_WORD "v1"

/* Whether a broker has any replica, and is any preferred leader, among the partitions that a request
 * names. */
struct broker_roles {
    bool has_replica, leads;
};

/* A broker's roles before the request, and after its reassignments. */
struct broker_share {
    int32_t broker;
    struct broker_roles before, after;
};

/* ---- the list ---- */

struct slice holds_text(const struct image *image)
{
    return image_config(image, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_HOLDS);
}

/* Parses TOPIC_ID:BEGIN_MS, *:BEGIN_MS or BROKER_ID:BEGIN_MS. Returns false if the entry is malformed. */
static bool decode_entry(struct slice word, struct hold *out)
{
    struct slice what;
    int64_t broker;

    *out = (struct hold){.kind = HOLD_TOPIC};
    if (!slice_cut(&word, ':', &what) || !slice_int(word, 0, INT64_MAX, &out->begin_ms))
        return false;
    if (what.len == UUID_TEXT_LEN)
        return uuid_parse(what, &out->topic);
    if (slice_is(what, "*")) {
        out->kind = HOLD_ALL_TOPICS;
        return true;
    }
    if (!slice_int(what, 0, INT32_MAX, &broker))
        return false;
    out->kind = HOLD_BROKER;
    out->broker = (int32_t)broker;
    return true;
}

struct holds holds_decode(struct arena *a, struct slice text)
{
    struct holds holds = {0};
    struct hold h;
    struct slice word;

    if (!slice_cut(&text, ' ', &word) || !slice_is(word, VERSION_WORD))
        return holds;
    while (holds.n < HOLDS_MAX && slice_cut(&text, ' ', &word))
        if (decode_entry(word, &h))
            *vector_add(a, &holds) = h;
    return holds;
}

struct slice holds_encode(struct arena *a, struct holds holds)
{
    struct bytes all;
    char id[UUID_TEXT_LEN + 1];

    if (holds.n == 0)
        return SLICE_NULL;
    bytes_init(&all, a->heap);
    bytes_printf(&all, VERSION_WORD);
    each (h, holds) {
        uuid_text(h->topic, id);
        if (h->kind == HOLD_BROKER)
            bytes_printf(&all, " %d:%lld", h->broker, (long long)h->begin_ms);
        else
            bytes_printf(&all, " %s:%lld", h->kind == HOLD_TOPIC ? id : "*", (long long)h->begin_ms);
    }
    const struct slice text = arena_copy(a, bytes_slice(&all));

    bytes_drop(&all);
    return text;
}

struct ids holds_list_brokers(struct arena *a, struct holds holds)
{
    VECTOR(int32_t) ids = {0};

    each (hold, holds)
        if (hold->kind == HOLD_BROKER)
            *vector_add(a, &ids) = hold->broker;
    return (struct ids){ids.v, ids.n};
}

int64_t hold_ms_left(const struct hold *h, int64_t now_ms, int64_t hold_ms)
{
    const int64_t age_ms = max(now_ms, 0) - h->begin_ms;

    if (age_ms >= hold_ms || -age_ms >= hold_ms)
        return 0;
    return hold_ms - max(age_ms, 0);
}

/* ---- decisions ---- */

struct hold_changes holds_begin(const struct image *tip, struct ctl_out *o)
{
    struct hold_changes c = {.out = o, .tip = tip, .holds = holds_decode(o->work, holds_text(tip))};

    for (int i = c.holds.n - 1; i >= 0; i--)
        if (hold_ms_left(&c.holds.v[i], o->now_ms, o->rules->hold_ms) == 0)
            vector_remove(&c.holds, i, 1);
    return c;
}

static bool have_same_subject(const struct hold *a, const struct hold *b)
{
    return a->kind == b->kind && a->broker == b->broker && uuid_eq(a->topic, b->topic);
}

/* Adds the hold `h`, which begins now, in place of any older hold of the same topic or broker. */
static void begin_hold(struct hold_changes *c, struct hold h)
{
    h.begin_ms = max(c->out->now_ms, 0);
    for (int i = c->holds.n - 1; i >= 0; i--)
        if (have_same_subject(&c->holds.v[i], &h))
            vector_remove(&c->holds, i, 1);
    *vector_add(c->out->work, &c->holds) = h;
    if (c->holds.n <= HOLDS_MAX)
        return;
    /* The list is too long, so one hold of all topics replaces the holds of single topics (invariant 2). If
     * that isn't enough, the oldest holds of brokers go too. */
    for (int i = c->holds.n - 1; i >= 0; i--)
        if (c->holds.v[i].kind != HOLD_BROKER || c->holds.n - i >= HOLDS_MAX)
            vector_remove(&c->holds, i, 1);
    *vector_add(c->out->work, &c->holds) = (struct hold){.kind = HOLD_ALL_TOPICS, .begin_ms = h.begin_ms};
    ASSERT(c->holds.n <= HOLDS_MAX);
}

static struct broker_share *find_or_add_share(struct hold_changes *c, int32_t broker)
{
    each (share, c->shares)
        if (share->broker == broker)
            return share;
    struct broker_share *added = vector_add(c->out->work, &c->shares);

    added->broker = broker;
    return added;
}

/* Notes the roles of the brokers in one partition's list of replicas, before or after the reassignment. The
 * first replica is the preferred leader. */
static void note_replicas(struct hold_changes *c, struct ids replicas, bool is_after)
{
    for (int i = 0; i < replicas.n; i++) {
        struct broker_share *share = find_or_add_share(c, replicas.v[i]);
        struct broker_roles *roles = is_after ? &share->after : &share->before;

        roles->has_replica = true;
        roles->leads |= i == 0;
    }
}

/* True while `weir cluster resize` gives the topics of a single node their three replicas. */
static bool is_cluster_growing(const struct image *image)
{
    return slice_is(image_config(image, CONFIG_BROKER, SLICE(""), SETTING_CLUSTER_GROWING), "true");
}

void holds_note_reassignment(struct hold_changes *c, struct uuid topic, struct ids had, struct ids target)
{
    if (c->out->rules->hold_ms == 0) /* the cluster doesn't use the balancer */
        return;
    if (had.n == 1 && is_cluster_growing(c->tip))
        return;
    each_value (id, had)
        if (!ids_has(target, id) && broker_is_leaving(c->tip, id))
            return;
    begin_hold(c, (struct hold){.kind = HOLD_TOPIC, .topic = topic});
    note_replicas(c, had, false);
    note_replicas(c, target, true);
}

void holds_emit(struct hold_changes *c)
{
    each (share, c->shares) {
        const bool loses_all_replicas = share->before.has_replica && !share->after.has_replica;
        const bool loses_all_leaderships = share->before.leads && !share->after.leads;

        if (loses_all_replicas || loses_all_leaderships)
            begin_hold(c, (struct hold){.kind = HOLD_BROKER, .broker = share->broker});
    }
    const struct slice text = holds_encode(c->out->work, c->holds);

    if (!slice_eq(text, holds_text(c->tip)))
        ctl_emit(c->out, RECORD_CONFIG, false)->config =
            (struct ConfigRecord){.resource_type = CONFIG_BROKER,
                                  .resource_name = SLICE(""),
                                  .name = SLICE(SETTING_BALANCER_HOLDS),
                                  .value = text};
}
