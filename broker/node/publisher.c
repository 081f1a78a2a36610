#include "broker/node/publisher.h"
#include "base/check.h"
#include "base/containers/vector.h"
#include "base/trace.h"
#include "config/rows.h"
#include "metadata/balancing.h"
#include "metadata/holds.h"
#include <stdio.h>

/* An idle loop is woken for new images at most this often. That is safe, because a request is posted to a
 * loop after any image that the request needs. Only work that a loop starts by itself is delayed. */
enum { WAKE_MS = 5 };

/* The broker's settings in force. All images that don't change the settings share one such struct. */
struct shared_config {
    int refs;
    struct config *config; /* NULL if there are no dynamic settings, so that those of the start apply */
};

struct publisher {
    struct node *node;
    struct loop *control;
    struct free_list *free_list;
    const struct config *base;
    struct shared_config *config;
    struct image *last; /* The newest published image. The publisher holds a reference to it. */
    uint32_t possible_restores;
    VECTOR(struct image_slot *) slots;
    int64_t woken; /* when all loops were woken last */
    struct timer wake;
    void (*on_adopted)(void *arg);
    void *arg;
};

/* An image with its settings, as published to one loop. */
struct copy {
    struct published pub;
    struct publisher *publisher;
    struct image *image;
    struct shared_config *config;
    struct image_slot *slot;
    struct msg adopted_msg; /* tells the control loop that the slot's loop has adopted the image */
    struct msg back;        /* returns this struct to the control loop, after `adopted_msg` */
    /* A loop skips no first image, because the broker has found its partitions by that image, and has to see
     * what is deleted afterwards. If a newer copy takes the first one's place in the slot, `first` points to it. */
    bool is_first;
    struct copy *first;
    int holds; /* the calls of slot_hold() that aren't released yet; only the slot's loop counts */
};

struct publisher *publisher_new(struct node *node, struct loop *control, struct free_list *free_list,
                                const struct config *base)
{
    struct publisher *p = heap_alloc(node->heap, sizeof(*p));

    p->node = node;
    p->control = control;
    p->free_list = free_list;
    p->base = base;
    p->config = heap_alloc(node->heap, sizeof(*p->config));
    p->config->refs = 1;
    p->woken = -(int64_t)WAKE_MS * NS_PER_MS;
    return p;
}

static void config_unref(struct publisher *p, struct shared_config *c)
{
    if (--c->refs > 0)
        return;
    if (c->config)
        config_drop(c->config);
    heap_free(p->node->heap, c);
}

const struct config *publisher_config(const struct publisher *p)
{
    return p->config->config ? p->config->config : p->base;
}

static void copy_free(struct copy *c)
{
    struct publisher *p = c->publisher;

    image_unref(c->image, p->free_list);
    config_unref(p, c->config);
    heap_free(p->node->heap, c);
}

static void on_copy_returned(struct msg *msg)
{
    copy_free(container_of(msg, struct copy, back));
}

static void on_copy_adopted(struct msg *msg)
{
    struct copy *c = container_of(msg, struct copy, adopted_msg);

    c->slot->adopted_offset = c->image->offset;
    if (c->publisher->on_adopted)
        c->publisher->on_adopted(c->publisher->arg);
}

/* ---- on the slot's loop ---- */

static void copy_return(struct copy *c)
{
    loop_post_quietly(c->publisher->control, &c->back, on_copy_returned);
}

static void report_adopted(struct copy *c)
{
    if (c->slot->serves_requests)
        loop_post(c->publisher->control, &c->adopted_msg, on_copy_adopted);
}

struct published *slot_hold(struct image_slot *s)
{
    container_of(s->now, struct copy, pub)->holds++;
    return s->now;
}

void slot_release(struct image_slot *s, struct published *p)
{
    struct copy *c = container_of(p, struct copy, pub);

    ASSERT(c->holds > 0);
    if (--c->holds == 0 && p != s->now)
        copy_return(c);
}

/* Switches the loop to another image. The old image goes back to the control loop once no request holds it. */
static void switch_image(struct image_slot *s, struct published *now)
{
    struct published *old = s->now;

    s->now = now;
    s->adopted(s, old, now);
    report_adopted(container_of(now, struct copy, pub));
    if (old && container_of(old, struct copy, pub)->holds == 0)
        copy_return(container_of(old, struct copy, pub));
}

static void slot_adopt(struct msg *msg)
{
    struct image_slot *s = container_of(msg, struct image_slot, adopt);
    struct published *now = atomic_exchange_explicit(&s->newest, NULL, memory_order_acq_rel);

    ASSERT(now);
    struct copy *first = container_of(now, struct copy, pub)->first;

    if (first)
        switch_image(s, &first->pub);
    switch_image(s, now);
}

/* ---- settings ---- */

/* Returns true if the entry is a real setting of a broker. The balancer also stores its lists as broker
 * settings, but those change with each move, and each change of the settings makes a broker reconfigure all
 * its partitions. */
static bool is_broker_setting(const struct image_config *c)
{
    return c->type == CONFIG_BROKER && !slice_is(c->name, SETTING_BALANCER_MOVES) &&
           !slice_is(c->name, SETTING_BALANCER_HOLDS);
}

static void note_broker_config_change(void *arg, const struct image_config *before,
                                      const struct image_config *after)
{
    if (is_broker_setting(before ? before : after))
        *(bool *)arg = true;
}

/* Returns the dynamic settings of one broker. If `resource` is empty, returns the defaults for all
 * brokers. */
static struct config_entry *collect_broker_settings(const struct image *image, struct slice resource,
                                                    struct arena *a, int *n)
{
    struct image_configs walk = image_configs_of(image, CONFIG_BROKER, resource);
    const struct image_config *c;
    VECTOR(struct config_entry) all = {0};

    while ((c = image_configs_next(&walk)))
        if (is_broker_setting(c))
            *vector_add(a, &all) = (struct config_entry){.name = c->name, .value = c->value};
    *n = all.n;
    return all.v;
}

/* Warns of values that refer to a config provider, because config_with_dynamic() silently skips them. */
static void warn_of_references(struct publisher *p, const struct config_entry *v, int n)
{
    for (int i = 0; i < n; i++)
        if (config_has_reference(v[i].value))
            TRACE(p->node->io, setting_ignored, STR(v[i].name),
                  "config providers work only in the settings file, so the value that it was to override "
                  "applies");
}

/* Computes the settings in force anew, from the settings of the start and the image's dynamic settings. */
static void config_renew(struct publisher *p, const struct image *image)
{
    struct arena a;
    char id[16];
    int n_cluster;
    int n_broker;

    snprintf(id, sizeof(id), "%d", p->node->id);
    arena_init(&a, p->node->heap, SIZE_MAX);
    const struct config_entry *cluster = collect_broker_settings(image, SLICE(""), &a, &n_cluster);
    const struct config_entry *broker = collect_broker_settings(image, SLICE(id), &a, &n_broker);

    warn_of_references(p, cluster, n_cluster);
    warn_of_references(p, broker, n_broker);
    config_unref(p, p->config);
    p->config = heap_alloc(p->node->heap, sizeof(*p->config));
    p->config->refs = 1;
    if (n_cluster + n_broker > 0)
        p->config->config = config_with_dynamic(p->base, cluster, n_cluster, broker, n_broker);
    arena_drop(&a);
}

/* Puts the image into the slot. If the slot's loop hasn't taken the previous image yet, the loop skips that
 * image, unless it is the first, and the message that is already posted adopts this one. */
static void publish_to_slot(struct publisher *p, struct image_slot *slot, struct image *image)
{
    struct copy *c = heap_alloc(p->node->heap, sizeof(*c));

    c->publisher = p;
    c->slot = slot;
    c->image = image_ref(image);
    c->config = p->config;
    c->config->refs++;
    c->pub.image = image;
    c->pub.config = publisher_config(p);
    c->pub.possible_restores = p->possible_restores;
    c->is_first = !p->last;
    struct published *waiting = atomic_load(&slot->newest);
    struct copy *stale;

    do {
        stale = waiting ? container_of(waiting, struct copy, pub) : NULL;
        c->first = stale ? stale->first : NULL;
        if (stale && stale->is_first)
            c->first = stale;
    } while (!atomic_compare_exchange_strong(&slot->newest, &waiting, &c->pub));
    if (!stale)
        loop_post_quietly(slot->loop, &slot->adopt, slot_adopt);
    else if (!stale->is_first)
        copy_free(stale);
}

/* Wakes the loops that have an image waiting in their slot. Without `all`, only loops that serve requests are
 * woken. */
static void wake_loops(struct publisher *p, bool all)
{
    each_value (slot, p->slots)
        if ((all || slot->serves_requests) && atomic_load_explicit(&slot->newest, memory_order_relaxed))
            loop_wake(slot->loop);
}

static void wake_all(struct timer *timer)
{
    struct publisher *p = container_of(timer, struct publisher, wake);

    p->woken = loop_now(p->control);
    wake_loops(p, true);
}

static void wake_loops_rate_limited(struct publisher *p)
{
    int64_t due = p->woken + (int64_t)WAKE_MS * NS_PER_MS;

    p->wake.fire = wake_all;
    if (loop_now(p->control) >= due)
        wake_all(&p->wake);
    else
        timer_set(p->control, &p->wake, due);
}

void publisher_wake_now(struct publisher *p)
{
    wake_loops(p, false);
}

void publisher_add_slot(struct publisher *p, struct image_slot *slot, struct loop *loop, bool serves_requests,
                        void (*adopted)(struct image_slot *, const struct published *,
                                        const struct published *))
{
    *vector_add(p->node->heap, &p->slots) = slot;
    slot->loop = loop;
    slot->serves_requests = serves_requests;
    slot->adopted_offset = -1;
    slot->adopted = adopted;
    if (p->last) {
        publish_to_slot(p, slot, p->last);
        loop_wake(loop);
    }
}

int64_t publisher_adopted_offset(const struct publisher *p)
{
    int64_t lowest = INT64_MAX;

    each_value (slot, p->slots)
        if (slot->serves_requests && slot->adopted_offset < lowest)
            lowest = slot->adopted_offset;
    return lowest;
}

void publisher_on_adopted(struct publisher *p, void (*on_adopted)(void *arg), void *arg)
{
    p->on_adopted = on_adopted;
    p->arg = arg;
}

void publisher_load_config(struct publisher *p, const struct image *image)
{
    ASSERT(!p->last);
    config_renew(p, image);
}

static void note_controller_change(void *arg, const struct image_controller *before,
                                   const struct image_controller *after)
{
    *(bool *)arg |= !before || !after || !uuid_eq(before->reg.incarnation, after->reg.incarnation);
}

/* Counts a snapshot that may come from a backup. A restore restarts the controllers, so such a snapshot has
 * another Raft epoch or another incarnation of a controller. */
void publisher_note_snapshot(struct publisher *p, const struct image *snapshot)
{
    if (!p->last)
        return;
    bool restarted = snapshot->epoch != p->last->epoch;

    image_diff(p->last, snapshot,
               &(struct image_diff){.controller = note_controller_change, .arg = &restarted});
    p->possible_restores += restarted;
}

void publisher_publish(struct publisher *p, struct image *image)
{
    bool changed = p->last == NULL;
    struct image_diff ops = {.config = note_broker_config_change, .arg = &changed};

    if (image == p->last)
        return;
    if (!changed)
        image_diff(p->last, image, &ops);
    if (changed)
        config_renew(p, image);
    each_value (slot, p->slots)
        publish_to_slot(p, slot, image);
    wake_loops_rate_limited(p);
    image_ref(image);
    if (p->last)
        image_unref(p->last, p->free_list);
    p->last = image;
}

const struct image *publisher_image(const struct publisher *p)
{
    return p->last;
}

void publisher_stop(struct publisher *p)
{
    timer_stop(&p->wake);
}

void publisher_drop(struct publisher *p)
{
    each_value (slot, p->slots) {
        struct published *left = atomic_exchange_explicit(&slot->newest, NULL, memory_order_acq_rel);

        if (left && container_of(left, struct copy, pub)->first)
            copy_free(container_of(left, struct copy, pub)->first);
        if (left)
            copy_free(container_of(left, struct copy, pub));
        if (slot->now)
            copy_free(container_of(slot->now, struct copy, pub));
    }
    if (p->last)
        image_unref(p->last, p->free_list);
    config_unref(p, p->config);
    vector_drop(p->node->heap, &p->slots);
    heap_free(p->node->heap, p);
}
