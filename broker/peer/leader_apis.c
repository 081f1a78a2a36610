#include "broker/peer/leader_apis.h"
#include "broker/node/node.h"
#include "broker/request/net.h"
#include "broker/request/request.h"
#include "proto/wire.h"

struct entry {
    int32_t controller;
    struct api_ranges has;
};

/* Only the control loop uses this struct. */
struct leader_apis {
    struct node *node;
    struct loop *control;
    int32_t leader;
    int n, oldest;
    struct entry known[LEADER_APIS_MAX];
    struct api_ranges current; /* what the loops of node.net have been sent last */
    bool ended;
};

static const struct api_range *find_api_range(const struct api_ranges *c, int16_t key)
{
    each (range, *c)
        if (range->key == key)
            return range;
    return NULL;
}

/* Narrows *lowest and *highest to the versions that the active controller supports. Returns false if no
 * version is left. */
bool leader_apis_intersect(const struct api_ranges *c, int16_t key, int16_t *lowest, int16_t *highest)
{
    if (!c->known)
        return true;
    const struct api_range *has = find_api_range(c, key);

    if (!has)
        return false;
    *lowest = (int16_t)max(*lowest, has->min);
    *highest = (int16_t)min(*highest, has->max);
    return *lowest <= *highest;
}

/* ---- updates for the loops of node.net ---- */

struct update {
    struct msg msg;
    struct net_loop *to;
    struct api_ranges has;
};

static void apply_api_ranges(struct msg *msg)
{
    struct update *update = container_of(msg, struct update, msg);

    update->to->controller = update->has;
    heap_free(update->to->node->heap, update);
}

static bool api_ranges_equal(const struct api_ranges *a, const struct api_ranges *b)
{
    return a->known == b->known && a->n == b->n &&
           memcmp(a->v, b->v, (size_t)a->n * sizeof(struct api_range)) == 0;
}

/* Sends the leader's versions to all loops with connections, if the versions have changed. */
static void post_api_ranges(struct leader_apis *r, const struct api_ranges *has)
{
    struct node *n = r->node;

    if (r->ended || api_ranges_equal(&r->current, has))
        return;
    r->current = *has;
    for (int i = 0; i < n->n_net; i++) {
        struct update *update = heap_alloc(n->heap, sizeof(*update));

        *update = (struct update){.to = n->net[i], .has = *has};
        loop_post(n->net[i]->loop, &update->msg, apply_api_ranges);
    }
}

static struct entry *find_known_controller(struct leader_apis *r, int32_t controller)
{
    for (int i = 0; i < r->n; i++)
        if (r->known[i].controller == controller)
            return &r->known[i];
    return NULL;
}

struct api_ranges leader_apis_current(const struct leader_apis *r)
{
    return r->current;
}

void leader_apis_set_leader(struct leader_apis *r, int32_t leader)
{
    static const struct api_ranges ours; /* not `known`, so that this node's own versions count */
    const struct entry *e = find_known_controller(r, leader);

    r->leader = leader;
    if (leader == r->node->id)
        post_api_ranges(r, &ours);
    else if (e)
        post_api_ranges(r, &e->has);
}

/* ---- reports from net[0] ---- */

struct learned {
    struct msg msg;
    struct leader_apis *leader_apis;
    struct entry entry;
};

/* Remembers a controller's versions. If the table is full, they replace the oldest entry. */
static void store_learned_apis(struct msg *msg)
{
    struct learned *learned = container_of(msg, struct learned, msg);
    struct leader_apis *r = learned->leader_apis;
    struct entry *e = find_known_controller(r, learned->entry.controller);

    if (!e && r->n < LEADER_APIS_MAX)
        e = &r->known[r->n++];
    if (!e) {
        e = &r->known[r->oldest];
        r->oldest = (r->oldest + 1) % LEADER_APIS_MAX;
    }
    *e = learned->entry;
    if (e->controller == r->leader)
        post_api_ranges(r, &e->has);
    heap_free(r->node->heap, learned);
}

void leader_apis_learn(void *arg, int32_t controller, const struct ApiVersionsResponse *has)
{
    struct leader_apis *r = arg;
    struct learned *learned = heap_alloc(r->node->heap, sizeof(*learned));
    struct api_ranges *c = &learned->entry.has;

    learned->leader_apis = r;
    learned->entry.controller = controller;
    c->known = true;
    for (int i = 0; i < has->api_keys.n && c->n < FORWARDED_APIS_MAX; i++) {
        const struct ApiVersionsResponse_ApiVersion *v = &has->api_keys.v[i];
        const struct handler *h = net_handler(r->node->net_shared, v->api_key);

        if (h && (h->traits & FORWARDED) && !find_api_range(c, v->api_key))
            c->v[c->n++] = (struct api_range){v->api_key, v->min_version, v->max_version};
    }
    loop_post(r->control, &learned->msg, store_learned_apis);
}

/* ---- start and stop ---- */

struct leader_apis *leader_apis_new(struct node *node, struct loop *control)
{
    struct leader_apis *r = heap_alloc(node->heap, sizeof(*r));

    r->node = node;
    r->control = control;
    r->leader = -1;
    return r;
}

void leader_apis_end(struct leader_apis *r)
{
    r->ended = true;
}

void leader_apis_drop(struct leader_apis *r)
{
    heap_free(r->node->heap, r);
}
