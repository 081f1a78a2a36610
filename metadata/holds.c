#include "metadata/holds.h"
#include "base/text/text.h"
#include "metadata/balancing.h"
#include "proto/records/ConfigRecord.h"

#define VERSION_WORD "v1"

/* What a broker has of the partitions that a request names. */
struct broker_share {
    int32_t broker;
    bool has_replica[2], leads[2]; /* before the request, and after it */
};

/* ---- the list ---- */

struct slice holds_text(const struct image *image)
{
    return image_config(image, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_HOLDS);
}

static bool decode_entry(struct slice word, struct hold *out)
{
    struct slice what;
    int64_t broker;

    *out = (struct hold){.kind = HOLD_TOPIC};
    if (!slice_cut(&word, ':', &what) || !slice_int(word, 0, INT64_MAX, &out->begin_ms))
        return false;
    if (what.len == UUID_TEXT_LEN)
        return uuid_parse(what, &out->topic);
    out->kind = slice_is(what, "*") ? HOLD_ALL_TOPICS : HOLD_BROKER;
    if (out->kind == HOLD_ALL_TOPICS)
        return true;
    if (!slice_int(what, 0, INT32_MAX, &broker))
        return false;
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
    for (const struct hold *h = holds.v; h < holds.v + holds.n; h++) {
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
    return age_ms > 0 ? hold_ms - age_ms : hold_ms;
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

static void begin_hold(struct hold_changes *c, struct hold h)
{
    h.begin_ms = max(c->out->now_ms, 0);
    for (int i = c->holds.n - 1; i >= 0; i--)
        if (c->holds.v[i].kind == h.kind && c->holds.v[i].broker == h.broker &&
            uuid_eq(c->holds.v[i].topic, h.topic))
            vector_remove(&c->holds, i, 1);
    *vector_add(c->out->work, &c->holds) = h;
    if (c->holds.n <= HOLDS_MAX)
        return;
    /* Invariant 2. The oldest holds of brokers go too, if that isn't enough. */
    for (int i = c->holds.n - 1; i >= 0; i--)
        if (c->holds.v[i].kind != HOLD_BROKER || c->holds.n - i >= HOLDS_MAX)
            vector_remove(&c->holds, i, 1);
    *vector_add(c->out->work, &c->holds) = (struct hold){.kind = HOLD_ALL_TOPICS, .begin_ms = h.begin_ms};
}

static void note_replicas(struct hold_changes *c, struct ids replicas, bool is_after)
{
    for (int i = 0; i < replicas.n; i++) {
        int at = 0;

        while (at < c->shares.n && c->shares.v[at].broker != replicas.v[i])
            at++;
        if (at == c->shares.n)
            *vector_add(c->out->work, &c->shares) = (struct broker_share){.broker = replicas.v[i]};
        c->shares.v[at].has_replica[is_after] = true;
        c->shares.v[at].leads[is_after] |= i == 0;
    }
}

/* True while `weir cluster resize` gives the topics of a single node their three replicas. */
static bool is_cluster_growing(const struct image *image)
{
    return slice_is(image_config(image, CONFIG_BROKER, SLICE(""), SETTING_CLUSTER_GROWING), "true");
}

void holds_note_reassignment(struct hold_changes *c, struct uuid topic, struct ids had, struct ids target)
{
    if (c->out->rules->hold_ms == 0 || (had.n == 1 && is_cluster_growing(c->tip)))
        return;
    for (int i = 0; i < had.n; i++)
        if (!ids_has(target, had.v[i]) && broker_is_leaving(c->tip, had.v[i]))
            return;
    begin_hold(c, (struct hold){.kind = HOLD_TOPIC, .topic = topic});
    note_replicas(c, had, false);
    note_replicas(c, target, true);
}

void holds_emit(struct hold_changes *c)
{
    for (const struct broker_share *s = c->shares.v; s < c->shares.v + c->shares.n; s++)
        if (s->has_replica[0] > s->has_replica[1] || s->leads[0] > s->leads[1])
            begin_hold(c, (struct hold){.kind = HOLD_BROKER, .broker = s->broker});
    const struct slice text = holds_encode(c->out->work, c->holds);

    if (!slice_eq(text, holds_text(c->tip)))
        ctl_emit(c->out, RECORD_CONFIG, false)->config =
            (struct ConfigRecord){.resource_type = CONFIG_BROKER,
                                  .resource_name = SLICE(""),
                                  .name = SLICE(SETTING_BALANCER_HOLDS),
                                  .value = text};
}
