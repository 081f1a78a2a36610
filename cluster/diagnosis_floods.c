/* Reports the topics that cause most of a disk's growth (broker/data/storage/disk_growth.h). */
#include "base/text/units.h"
#include "cluster/examination.h"

/* All brokers' reports about one topic. */
struct flooder {
    const struct NodeStatusResponse_Flood *worst;
    int32_t broker;    /* the broker that has reported `worst` */
    struct slice user; /* only the topic's leaders know the user */
};

static bool is_worse(const struct NodeStatusResponse_Flood *a, const struct NodeStatusResponse_Flood *b)
{
    return a->is_refused != b->is_refused ? a->is_refused : a->seconds_left < b->seconds_left;
}

static const char *describe_flooder(struct arena *a, const struct flooder *f)
{
    const struct NodeStatusResponse_Flood *worst = f->worst;
    const char *text = arena_printf(a, "%.*s (", STR(worst->topic));

    if (f->user.len > 0)
        text = arena_printf(a, "%suser %.*s, ", text, STR(f->user));
    if (worst->bytes_per_second > 0) /* a broker that has restarted doesn't know the growth */
        text = arena_printf(a, "%s%s/s ", text, text_of_bytes(a, worst->bytes_per_second));
    text = arena_printf(a, "%son %.*s of broker %d", text, STR(worst->dir), f->broker);
    if (worst->is_refused)
        return arena_printf(a, "%s)", text);
    return arena_printf(a, "%s, full in %s)", text, text_of_duration(a, max(worst->seconds_left, 0)));
}

static void report_flooders(struct examination *x, const struct flooder *all, int n, enum finding_id id)
{
    const int64_t warned_seconds = finding_kinds[FINDING_TOPIC_FILLS_DISK].limit * 3600;
    struct subjects texts = {0}, topics = {0};

    for (const struct flooder *f = all; f < all + n; f++) {
        const bool is_due = f->worst->is_refused || f->worst->seconds_left < warned_seconds;

        if (!is_due || f->worst->is_refused != (id == FINDING_TOPIC_REFUSED))
            continue;
        subject_add(&texts, SLICE(describe_flooder(x->arena, f)));
        subject_add(&topics, f->worst->topic);
    }
    add_cause(x, id, &texts, NULL);
    x->causes[id].topics = subjects_copy(x->arena, &topics);
}

void examine_floods(struct examination *x)
{
    VECTOR(struct flooder) all = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++)
        for (const struct NodeStatusResponse_Flood *flood = b->floods; flood < b->floods + b->n_floods;
             flood++) {
            int at = 0;

            while (at < all.n && !slice_eq(all.v[at].worst->topic, flood->topic))
                at++;
            struct flooder *f = at < all.n ? &all.v[at] : vector_add(x->arena, &all);

            if (!f->worst || is_worse(flood, f->worst)) {
                f->worst = flood;
                f->broker = b->id;
            }
            if (flood->user.len > 0)
                f->user = flood->user;
        }
    report_flooders(x, all.v, all.n, FINDING_TOPIC_REFUSED);
    report_flooders(x, all.v, all.n, FINDING_TOPIC_FILLS_DISK);
}
