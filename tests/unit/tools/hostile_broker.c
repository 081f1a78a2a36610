#include "tests/unit/tools/hostile_broker.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/field.h"
#include "proto/schema/ApiVersions.h"
#include <math.h>
#include <strings.h>

enum { NODE = 1, PORT = 9092, LONG_TEXT = 3000 };

#define COUNT(v) (sizeof(v) / sizeof((v)[0]))

/* ---- responses ---- */

struct fill {
    struct hostile_broker *broker;
    struct arena *arena;
    int version;
};

static void fill_struct(struct fill *c, const struct proto_type *t, void *msg, int place);

static size_t below(struct fill *c, size_t n)
{
    return test_random_below(&c->broker->random, n);
}

static bool is_hostile(struct fill *c)
{
    return c->broker->one_in && below(c, c->broker->one_in) == 0;
}

static int64_t hostile_number(struct fill *c, const struct proto_field *f)
{
    static const enum err errors[] = {
        E_UNKNOWN_SERVER_ERROR, E_UNKNOWN_TOPIC_OR_PARTITION, E_NOT_LEADER_OR_FOLLOWER, E_NOT_COORDINATOR,
        E_GROUP_ID_NOT_FOUND,   E_UNSUPPORTED_VERSION,        E_TOPIC_ALREADY_EXISTS,   E_NOT_CONTROLLER};
    const int64_t max = INT64_MAX >> (64 - 8 * proto_kind_size(f->kind));
    const int64_t numbers[] = {-max - 1, -2, -1, 0, 1, 2, 3, 100, max - 1, max};

    if (f->flags & PROTO_ERROR_CODE && below(c, 4))
        return err_wire(errors[below(c, COUNT(errors))]);
    return numbers[below(c, COUNT(numbers))];
}

static int64_t usual_number(struct fill *c, const struct proto_field *f, int place)
{
    if (f->flags & PROTO_ERROR_CODE || f->kind == PROTO_BOOL)
        return 0;
    if (strcmp(f->name, "port") == 0)
        return PORT;
    return f->kind == PROTO_INT64 ? (int64_t)below(c, 3) : f->kind == PROTO_INT8 ? place + 1 : place;
}

static struct slice hostile_text(struct fill *c)
{
    static const char *const texts[] = {"",   "t",  "u",    "-1",   "99999999999999999999", "*",
                                        ":,", "\n", "\xff", "%s%n", "__consumer_offsets"};
    struct slice text = slice_of(arena_alloc(c->arena, LONG_TEXT), LONG_TEXT);
    const char *chosen = texts[below(c, COUNT(texts))];

    memset(text.p, below(c, 2) ? '9' : 0, text.len);
    return below(c, 4) ? SLICE(chosen) : text;
}

static struct slice usual_text(struct fill *c, const struct proto_type *t, const struct proto_field *f,
                               int place)
{
    static const char *const settings[] = {"min.insync.replicas", "leader.replication.throttled.replicas",
                                           "retention.ms"};

    if (strcmp(f->name, "host") == 0)
        return SLICE("10.0.0.1");
    if (strcmp(f->name, "protocolType") == 0)
        return SLICE("consumer");
    if (strcmp(f->name, "groupState") == 0)
        return below(c, 4) ? SLICE("Empty") : SLICE("Stable");
    if (strcmp(f->name, "value") == 0)
        return SLICE("1");
    if (strcmp(f->name, "name") == 0 && strstr(t->name, "DescribeConfigsResourceResult"))
        return SLICE(settings[(size_t)place % COUNT(settings)]);
    if (strcmp(f->name, "name") == 0 && strstr(t->name, "FeatureKey"))
        return SLICE(place ? "kraft.version" : "metadata.version");
    return SLICE(f->kind != PROTO_STRING ? "" : place ? arena_printf(c->arena, "t%d", place) : "t");
}

/* Builds a batch with one record. Its header may be invalid, but its checksum is correct. */
static struct slice batch_make(struct fill *c)
{
    struct batch_record record = {.value = is_hostile(c) ? SLICE_NULL : hostile_text(c)};
    struct batch_spec spec;
    struct slice batch;
    struct bytes b;

    batch_spec_init(&spec);
    spec.base_offset = is_hostile(c) ? INT64_MAX - 2 : (int64_t)below(c, 3);
    spec.v = &record;
    spec.n = 1;
    bytes_init(&b, c->arena->heap);
    batch_build(NULL, &spec, &b);
    if (is_hostile(c))
        b.p[BATCH_CRC_FROM + 1] =
            (uint8_t)below(c, 256); /* the attributes: compression codec and batch type */
    if (is_hostile(c))
        b.p[BATCH_CRC_FROM + below(c, b.len - BATCH_CRC_FROM)] = 0x7f;
    put_be32(b.p + BATCH_CRC_FROM - 4, crc32c(0, b.p + BATCH_CRC_FROM, b.len - BATCH_CRC_FROM));
    batch = arena_copy(c->arena, bytes_slice(&b));
    bytes_drop(&b);
    return batch;
}

/* `place` is the value's index in the nearest array around it. */
static void fill_value(struct fill *c, const struct proto_type *t, const struct proto_field *f, void *at,
                       int place)
{
    static const double fractions[] = {NAN, INFINITY, -INFINITY, -1, 1e300, 5e-324};
    int64_t number;

    switch ((enum proto_kind)f->kind) {
    case PROTO_STRUCT:
        fill_struct(c, f->sub, at, place);
        break;
    case PROTO_STRING:
    case PROTO_BYTES:
        *(struct slice *)at = is_hostile(c) ? hostile_text(c) : usual_text(c, t, f, place);
        break;
    case PROTO_RECORDS:
        *(struct slice *)at = is_hostile(c) ? hostile_text(c) : batch_make(c);
        break;
    case PROTO_UUID:
        memset(at, is_hostile(c) ? 0 : place + 1, sizeof(struct uuid));
        break;
    case PROTO_FLOAT64:
        *(double *)at = is_hostile(c) ? fractions[below(c, COUNT(fractions))] : 1;
        break;
    case PROTO_BOOL:
        *(bool *)at = is_hostile(c);
        break;
    default:
        number = is_hostile(c) ? hostile_number(c, f) : usual_number(c, f, place);
        memcpy(at, &number, proto_kind_size(f->kind));
    }
}

static int32_t usual_length(struct fill *c, const struct proto_field *f)
{
    bool of_nodes = strcasestr(f->name, "brokers") || strcasestr(f->name, "nodes") ||
                    strcasestr(f->name, "replicas") || strcasestr(f->name, "voters");

    return of_nodes ? 3 - (below(c, 4) == 0) : strcmp(f->name, "configs") == 0 ? 3 : 1 + (below(c, 8) == 0);
}

static void fill_array(struct fill *c, const struct proto_type *t, const struct proto_field *f,
                       struct proto_array *a)
{
    static const int32_t lengths[] = {0, 0, 0, 2, 5, 20};
    bool hostile = is_hostile(c), repeats = hostile && below(c, 2);
    size_t size = proto_item_size(f);

    a->n = hostile ? lengths[below(c, COUNT(lengths))] : usual_length(c, f);
    a->v = arena_alloc(c->arena, (size_t)a->n * size + 1);
    for (int32_t i = 0; i < a->n; i++)
        fill_value(c, t, f, (char *)a->v + (size_t)i * size, repeats ? 0 : i);
}

static void fill_struct(struct fill *c, const struct proto_type *t, void *msg, int place)
{
    proto_defaults(t, msg);
    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];
        void *at = (char *)msg + f->offset;
        bool null = proto_in(f->nullable, c->version) && is_hostile(c);

        if (!proto_in(f->versions, c->version))
            continue;
        if (f->flags & PROTO_POINTER && strcmp(f->name, "assignment") == 0)
            null = !null;             /* without one, a member would never fetch */
        if (f->flags & PROTO_POINTER) /* a paging cursor; null means the last page */
            *(proto_pointer *)at = null ? arena_alloc(c->arena, f->sub->size) : NULL;
        if (f->flags & PROTO_POINTER && null)
            fill_struct(c, f->sub, *(proto_pointer *)at, place);
        else if (f->flags & PROTO_ARRAY && null)
            *(struct proto_array *)at = (struct proto_array){.n = -1};
        else if (f->flags & PROTO_ARRAY)
            fill_array(c, t, f, at);
        else if (null)
            *(struct slice *)at = SLICE_NULL;
        else if (!(f->flags & PROTO_POINTER))
            fill_value(c, t, f, at, place);
    }
}

/* Fills in the real API versions. Without them, a client would send no further requests. */
static void versions_announce(struct ApiVersionsResponse *out, struct arena *a)
{
    out->error_code = 0;
    PROTO_ARRAY_NEW(a, ApiVersionsResponse_ApiVersion, out->api_keys, proto_apis_n);
    for (int i = 0; i < proto_apis_n; i++)
        out->api_keys.v[i] = (struct ApiVersionsResponse_ApiVersion){
            proto_apis[i].key, proto_apis[i].version_min, proto_apis[i].version_max};
}

static enum err response_add(struct hostile_broker *b, struct slice frame, struct bytes *to)
{
    struct proto_request r;
    struct arena a;
    enum err err = E_OK;
    void *out;

    if (b->claimed_len) {
        put_be32(bytes_more(to, 4), b->claimed_len);
        return E_OK;
    }
    CHECK_OK(proto_request_header(frame, &r));
    arena_init(&a, b->heap, SIZE_MAX);
    out = arena_alloc(&a, r.api->response->size);
    if (b->respond && r.key != API_ApiVersions) {
        void *in = arena_alloc(&a, r.api->request->size);

        CHECK_OK(proto_request_body(&r, &a, in));
        proto_defaults(r.api->response, out);
        err = b->respond(b, r.key, in, out, &a);
    } else {
        fill_struct(&(struct fill){b, &a, r.version}, r.api->response, out, 0);
    }
    if (r.key == API_ApiVersions)
        versions_announce(out, &a);
    if (b->edit)
        b->edit(r.key, out, &a);
    CHECK_OK(proto_response_frame(r.api, r.version, r.correlation_id, out, to, NULL));
    arena_drop(&a);
    b->responses++;
    return err;
}

/* ---- connections ---- */

struct connection {
    struct sock sock;
    struct hostile_broker *broker;
    struct bytes in;
    uint8_t buffer[4096];
};

struct response {
    struct out out;
    struct part part;
    struct bytes bytes;
};

static void response_sent(struct out *out, enum err err)
{
    struct response *r = container_of(out, struct response, out);
    struct heap *heap = r->bytes.heap;

    bytes_drop(&r->bytes);
    heap_free(heap, r);
}

static void on_open(struct sock *s)
{
}

static struct slice on_room(struct sock *s)
{
    struct connection *c = container_of(s, struct connection, sock);

    return slice_of(c->buffer, sizeof(c->buffer));
}

static void on_came(struct sock *s, size_t len)
{
    struct connection *c = container_of(s, struct connection, sock);

    bytes_add(&c->in, c->buffer, len);
    while (c->in.len >= 4 && c->in.len >= (len = 4 + get_be32(c->in.p))) {
        struct response *r = heap_alloc(c->broker->heap, sizeof(*r));

        bytes_init(&r->bytes, c->broker->heap);
        enum err err = response_add(c->broker, slice_of(c->in.p + 4, len - 4), &r->bytes);
        r->part = (struct part){.mem = bytes_slice(&r->bytes), .len = r->bytes.len};
        r->out = (struct out){.v = &r->part, .n = 1, .done = response_sent};
        if (err)
            response_sent(&r->out, err);
        else
            sock_send(s, &r->out);
        if (err == E_EOF)
            sock_close(s);
        c->in.len -= len;
        memmove(c->in.p, c->in.p + len, c->in.len);
    }
}

static void on_closed(struct sock *s, enum err why)
{
    struct connection *c = container_of(s, struct connection, sock);

    bytes_drop(&c->in);
    heap_free(c->broker->heap, c);
}

static void on_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    static const struct sock_ops ops = {
        .open = on_open, .get_buffer = on_room, .received = on_came, .closed = on_closed};
    struct hostile_broker *b = container_of(l, struct hostile_broker, listener);
    struct connection *c = heap_alloc(b->heap, sizeof(*c));

    c->broker = b;
    bytes_init(&c->in, b->heap);
    sock_adopt(b->loop, &c->sock, &ops, ticket);
}

static void listen_run(struct loop *loop, void *arg)
{
    struct hostile_broker *b = arg;
    struct addr at = sim_addr(NODE, b->port ? b->port : PORT);

    b->loop = loop;
    b->listener = (struct listener){.arrived = on_arrived};
    CHECK_OK(sock_listen(loop, &b->listener, &at));
}

static void server_start(struct hostile_broker *b, struct sim *sim, struct io *io)
{
    b->io = io;
    b->heap = io_heap(io);
    CHECK(sim_call(sim, io, LOOP_NET, listen_run, b));
}

void hostile_broker_start(struct hostile_broker *b, struct sim *sim)
{
    server_start(b, sim, sim_node(sim, NODE));
}

void hostile_broker_add(struct hostile_broker *b, struct sim *sim, const struct hostile_broker *first)
{
    server_start(b, sim, first->io);
}
