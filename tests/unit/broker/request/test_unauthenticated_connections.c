/* The limits on connections that haven't logged in yet. */
#include "proto/bigend.h"
#include "proto/schema/SaslAuthenticate.h"
#include "proto/schema/SaslHandshake.h"
#include "tests/unit/broker/support/net_world.h"

enum { HONEST = 2, HOSTILE = 3, FLOOD_MAX = 64, FRAME_MAX = 512 * 1024 };

struct flood {
    struct net_world *w;
    struct raw *user;
    struct raw *v[FLOOD_MAX];
    int n;
};

static void handshake_send(struct raw *r, const char *mechanism)
{
    struct SaslHandshakeRequest in = {.mechanism = SLICE(mechanism)};
    struct bytes b;

    bytes_init(&b, r->heap);
    frame_add(&b, API_SaslHandshake, 1, 1, &in);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
}

/* Returns the error code of the response. */
static int16_t token_send(struct raw *r, struct slice token)
{
    struct SaslAuthenticateRequest in = {.auth_bytes = token};
    struct bytes b;

    bytes_init(&b, r->heap);
    frame_add(&b, API_SaslAuthenticate, 1, 2, &in);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    net_world_run(r->w, 200);
    return (int16_t)get_be16(raw_response(r, 1).p + 4);
}

/* A listener with SASL, and a user in the middle of the login. */
static void flood_begin(struct flood *f)
{
    *f = (struct flood){.w = net_world_make(1)};
    f->w->properties =
        "listeners=SASL_PLAINTEXT://10.0.0.1:9092,CONTROLLER://:9093\n"
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n"
        "listener.name.sasl_plaintext.plain.sasl.jaas.config="
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\";\n";
    net_world_start(f->w);
    f->user = raw_dial(f->w, HONEST);
    handshake_send(f->user, "PLAIN");
    net_world_run(f->w, 10);
}

/* Opens a connection that announces the largest frame and sends `bytes` of it. begins: it sends a SaslHandshake first. */
static void flood_add(struct flood *f, int node, bool begins, size_t bytes)
{
    struct raw *r = f->v[f->n++] = raw_dial(f->w, node);
    uint8_t *frame = calloc(1, 4 + bytes);

    if (begins)
        handshake_send(r, "PLAIN");
    put_be32(frame, FRAME_MAX);
    raw_send(r, frame, 4 + bytes);
    free(frame);
    net_world_run(f->w, 20);
}

static int flood_open(const struct flood *f)
{
    int n = 0;

    for (int i = 0; i < f->n; i++)
        n += !f->v[i]->closed;
    return n;
}

/* Checks that the user can finish the login. */
static void flood_end(struct flood *f)
{
    CHECK(!f->user->closed);
    CHECK_EQ(token_send(f->user, slice_of("\0alice\0secret", 13)), 0);
    raw_free(f->user);
    for (int i = 0; i < f->n; i++)
        raw_free(f->v[i]);
    net_world_drop(f->w);
}

/* If a client that hasn't logged in sends only a request's length prefix, the broker allocates no memory for the request and closes no
 * connection. */
TEST(unauthenticated, a_length_prefix_allocates_no_memory)
{
    struct flood f;
    size_t before;

    flood_begin(&f);
    before = heap_used(io_heap(f.w->io));
    while (f.n < FLOOD_MAX)
        flood_add(&f, HONEST, false, 0);
    CHECK(heap_used(io_heap(f.w->io)) < before + FLOOD_MAX * 4096);
    CHECK_EQ(flood_open(&f), FLOOD_MAX);
    flood_end(&f);
}

/* An address that sends too many bytes before the login loses its own connections, and no others. */
TEST(unauthenticated, too_many_bytes_close_only_the_senders_connections)
{
    struct flood f;

    flood_begin(&f);
    while (f.n < 24)
        flood_add(&f, HOSTILE, true, FRAME_MAX - 1);
    net_world_run(f.w, 3000);
    CHECK(flood_open(&f) > 0 && flood_open(&f) <= 16);
    flood_end(&f);
}

static const struct {
    int node;
    bool begins;
} floods[] = {{HOSTILE, true}, {HOSTILE, false}, {HONEST, false}};

/* A flood of connections doesn't evict a client that is logging in from another address, or whose login has progressed further. */
TEST_EACH(unauthenticated, a_flood_closes_only_its_own_connections, floods)
{
    struct flood f;

    flood_begin(&f);
    f.w->loops[0].net->unauthenticated.slots_max = 10;
    while (f.n < 30)
        flood_add(&f, row->node, row->begins, 0);
    CHECK_EQ(flood_open(&f), 9);
    flood_end(&f);
}

/* The state of an unfinished SCRAM login counts against the memory limit for unauthenticated connections, and an oversized SCRAM message is
 * refused. */
TEST(unauthenticated, scram_state_is_counted_and_limited)
{
    static const size_t lengths[] = {4000, 100000};
    struct flood f;

    flood_begin(&f);
    for (int i = 0; i < 2; i++) {
        struct raw *r = f.v[f.n++] = raw_dial(f.w, HOSTILE);
        char *first = malloc(lengths[i]);

        memset(first, 'a', lengths[i]);
        memcpy(first, "n,,n=x,r=", 9);
        handshake_send(r, "SCRAM-SHA-256");
        CHECK_EQ(token_send(r, slice_of(first, lengths[i])), i ? err_wire(E_SASL_AUTHENTICATION_FAILED) : 0);
        CHECK(f.w->loops[0].net->unauthenticated.bytes > 4 * lengths[0]);
        free(first);
    }
    flood_end(&f);
}
