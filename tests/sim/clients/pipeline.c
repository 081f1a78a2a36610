#include "pipeline.h"
#include "base/check.h"
#include "broker/api/handlers.h"
#include "proto/field.h"
#include "proto/schema/Produce.h"
#include "tests/sim/scenario.h"
#include "tests/wire/random.h"

enum { LONG_BYTES = 64 * 1024, WAIT_MS_MAX = 1000 };

/* ---- sending ---- */

static void request_done(struct wire_request *a)
{
    struct pipeline *p = a->arg;

    p->answered += a->err == E_OK;
    p->long_responses += a->err == E_OK && !a->silent && a->out_bytes > LONG_BYTES;
    arena_reset(&a->arena);
    if (--p->in_flight == 0 && p->empty)
        p->empty(p);
}

/* Fails if the oldest request got no response in time. Without a pending request, it was the connection attempt that timed out. */
static void overdue(struct timer *t)
{
    struct wire *w = container_of(t, struct wire, timer);
    const struct wire_request *a = list_first(&w->asks, struct wire_request, link);

    SIM_CHECK(!a, "%s version %d has no response after %d s, and its connection is still open", a->api->name,
              a->version, PIPELINE_BOUND_S);
    wire_cut(w);
}

void pipeline_init(struct pipeline *p, struct io *io, struct loop *loop)
{
    *p = (struct pipeline){0};
    wire_init(&p->wire, io, loop);
    p->wire.timeout = PIPELINE_BOUND_S * INT64_C(1000000000);
    p->wire.timer.fire = overdue;
    for (int i = 0; i < PIPELINE_MAX; i++) {
        wire_request_init(&p->asks[i], io);
        p->asks[i].done = request_done;
        p->asks[i].arg = p;
    }
}

void pipeline_end(struct pipeline *p)
{
    for (int i = 0; i < PIPELINE_MAX; i++)
        wire_request_drop(&p->asks[i]);
    bytes_drop(&p->wire.in);
}

struct wire_request *pipeline_next(struct pipeline *p)
{
    for (int i = 0; i < PIPELINE_MAX; i++)
        if (!p->asks[i].wire)
            return &p->asks[i];
    return NULL;
}

static void waits_shorten(const struct proto_type *t, void *msg)
{
    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];
        int32_t ms;

        if (strcmp(f->name, "timeoutMs") != 0 && strcmp(f->name, "maxWaitMs") != 0)
            continue;
        ASSERT(f->kind == PROTO_INT32);
        memcpy(&ms, (char *)msg + f->offset, sizeof(ms));
        ms %= WAIT_MS_MAX;
        memcpy((char *)msg + f->offset, &ms, sizeof(ms));
    }
}

bool pipeline_send(struct pipeline *p, struct wire_request *a, int version, void *in)
{
    waits_shorten(a->api->request, in);
    a->silent = a->api->key == API_Produce && ((struct ProduceRequest *)in)->acks == 0;
    if (!wire_send(&p->wire, a, version, in))
        return false;
    p->in_flight++;
    p->sent++;
    return true;
}

/* ---- random requests ---- */

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names && strcmp(name, *names) != 0)
        names++;
    return *names != NULL;
}

static void names_set(const struct proto_type *t, void *msg, struct test_random *r, struct slice topic)
{
    static const char *const topics[] = {"name", "topic", "topicName", "resourceName", NULL};
    static const char *const partitions[] = {"partition", "partitionIndex", "index", NULL};

    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];
        void *at = (char *)msg + f->offset;
        const struct proto_array one = {.v = f->flags & PROTO_POINTER ? *(proto_pointer *)at : at, .n = 1};
        const struct proto_array all = f->flags & PROTO_ARRAY ? *(struct proto_array *)at : one;

        if (f->kind == PROTO_STRUCT) {
            for (int32_t k = 0; all.v && k < all.n; k++)
                names_set(f->sub, (char *)all.v + (size_t)k * f->sub->size, r, topic);
        } else if (!(f->flags & PROTO_ARRAY) && test_random_below(r, 2)) {
            if (f->kind == PROTO_STRING && is_one_of(f->name, topics))
                *(struct slice *)at = topic;
            if (f->kind == PROTO_INT32 && is_one_of(f->name, partitions))
                *(int32_t *)at = 0;
        }
    }
}

const struct proto_api *request_choose(uint64_t api, uint64_t version, int *chosen)
{
    const struct handler *h = NULL;
    const struct proto_api *found;
    int n = 0;

    while ((h = handler_next(h)))
        n += (h->on & ON_BROKER) != 0;
    for (int at = (int)(api % (uint64_t)n); at >= 0; at -= (h->on & ON_BROKER) != 0)
        h = handler_next(h);
    found = proto_api(h->key);
    *chosen = found->version_min + (int)(version % (uint64_t)(found->stable_max - found->version_min + 1));
    return found;
}

void request_random(const struct proto_type *t, int version, struct test_random *r, struct slice topic,
                    struct arena *a, void *msg)
{
    wire_random(t, version, r, a, msg);
    names_set(t, msg, r, topic);
}
