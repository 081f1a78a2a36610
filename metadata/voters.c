#include "metadata/voters.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/text/text.h"
#include "metadata/image.h"
#include "proto/schema/KRaftVersionRecord.h"
#include "proto/schema/LeaderChangeMessage.h"
#include "proto/schema/VotersRecord.h"

enum { KRAFT_VERSION_MAX = 1 };
enum { ADDED_BIT = 1 << 30 }; /* is set in the server id of each voter that was added later */

static bool is_valid_name(struct slice name)
{
    return name.len > 0 && name.len <= VOTER_NAME_MAX && !memchr(name.p, 0, name.len);
}

struct voter_endpoint voter_endpoint_of(struct slice listener, struct slice host, uint16_t port)
{
    struct voter_endpoint e = {0};

    if (port > 0 && is_valid_name(listener) && is_valid_name(host)) {
        memcpy(e.listener, listener.p, listener.len);
        memcpy(e.host, host.p, host.len);
        e.port = port;
    }
    return e;
}

struct voter_endpoint registered_voter_endpoint(const struct image *image, int32_t node, const char *listener)
{
    const struct image_controller *found = image_controller(image, node);

    if (!found)
        return (struct voter_endpoint){0};
    for (int i = 0; i < found->reg.n_endpoints; i++) {
        const struct endpoint *e = &found->reg.endpoints[i];

        if (slice_is_caseless(e->name, listener))
            return voter_endpoint_of(SLICE(listener), e->host, e->port);
    }
    return (struct voter_endpoint){0};
}

/* ---- lookups ---- */

int32_t voter_initial_server_id(int32_t node)
{
    return node < INT32_MAX ? node + 1 : 0;
}

int32_t voter_added_server_id(const struct uuid *directory_id)
{
    uint32_t hash = crc32c(0, directory_id->b, sizeof(directory_id->b));

    return (int32_t)(hash % ADDED_BIT) | ADDED_BIT;
}

int voters_index_by_server(const struct voters *voters, int32_t server_id)
{
    for (int i = 0; i < voters->n; i++)
        if (voters->v[i].server_id == server_id)
            return i;
    return -1;
}

int voters_index_by_node(const struct voters *voters, int32_t node)
{
    for (int i = 0; i < voters->n; i++)
        if (voters->v[i].node == node)
            return i;
    return -1;
}

int voters_index_by_directory(const struct voters *voters, int32_t node, const struct uuid *directory_id)
{
    const int i = voters_index_by_node(voters, node);

    if (i < 0)
        return -1;
    const struct uuid recorded = voters->v[i].directory_id;

    return uuid_is_zero(recorded) || uuid_eq(recorded, *directory_id) ? i : -1;
}

int voters_count_voting(const struct voters *voters)
{
    int n = 0;

    each (voter, *voters)
        n += voter->role == VOTER_VOTES;
    return n;
}

bool voters_is_only_voter(const struct voters *voters, int32_t server_id)
{
    int at = voters_index_by_server(voters, server_id);

    return at >= 0 && voters->v[at].role == VOTER_VOTES && voters_count_voting(voters) == 1;
}

/* ---- writing ---- */

int voters_record_count(const struct voters *voters)
{
    return voters->kraft_version > 0 ? 2 : 1;
}

/* Returns the KRaftVersion record, whose tagged fields hold weir's whole configuration. A list of voters that
 * came from Kafka is left out of those fields, so that a reader doesn't take it for weir's own. */
static struct control_record version_record(const struct voters *voters, struct arena *a)
{
    struct KRaftVersionRecord r;

    proto_defaults(&KRaftVersionRecord_type, &r);
    r.kraft_version = voters->kraft_version;
    r.awaited_node_id = voters->awaited - 1;
    PROTO_ARRAY_NEW(a, KRaftVersionRecord_Server, r.servers, voters->written_by_kafka ? 0 : voters->n);
    for (int i = 0; i < r.servers.n; i++) {
        const struct voter *from = &voters->v[i];
        struct KRaftVersionRecord_Server *to = &r.servers.v[i];

        to->node_id = from->node;
        to->server_id = from->server_id;
        to->directory_id = from->directory_id;
        to->role = (int8_t)from->role;
        to->listener = SLICE(from->endpoint.listener);
        to->host = SLICE(from->endpoint.host);
        to->port = from->endpoint.port;
    }
    return control_record_of(CONTROL_KRAFT_VERSION, &KRaftVersionRecord_type, &r, a);
}

/* Returns the KRaftVoters record, which repeats the configuration for Kafka's nodes. It lists only the voters
 * whose votes count. */
static struct control_record voters_record(const struct voters *voters, struct arena *a)
{
    struct VotersRecord r;

    proto_defaults(&VotersRecord_type, &r);
    PROTO_ARRAY_NEW(a, VotersRecord_Voter, r.voters, voters_count_voting(voters));
    struct VotersRecord_Voter *to = r.voters.v;

    each (from, *voters) {
        if (from->role != VOTER_VOTES)
            continue;
        to->voter_id = from->node;
        to->voter_directory_id = from->directory_id;
        to->kraft_version_feature.max_supported_version = KRAFT_VERSION_MAX;
        if (from->endpoint.port > 0) {
            PROTO_ARRAY_NEW(a, VotersRecord_Endpoint, to->endpoints, 1);
            to->endpoints.v[0].name = SLICE(from->endpoint.listener);
            to->endpoints.v[0].host = SLICE(from->endpoint.host);
            to->endpoints.v[0].port = from->endpoint.port;
        }
        to++;
    }
    return control_record_of(CONTROL_KRAFT_VOTERS, &VotersRecord_type, &r, a);
}

void voters_write_batch(const struct batch_place *at, const struct voters *voters, struct arena *a,
                        struct bytes *out)
{
    struct control_record v[2];

    ASSERT(voters->n > 0 && voters->n <= VOTERS_MAX);
    v[0] = version_record(voters, a);
    if (voters->kraft_version > 0)
        v[1] = voters_record(voters, a);
    batches_write_control(at, v, voters_record_count(voters), a, out);
}

void barrier_write_batch(const struct batch_place *at, int32_t leader, const struct voters *voters,
                         struct arena *a, struct bytes *out)
{
    struct LeaderChangeMessage m;
    int n = 0;

    proto_defaults(&LeaderChangeMessage_type, &m);
    m.leader_id = -1;
    PROTO_ARRAY_NEW(a, LeaderChangeMessage_Voter, m.voters, voters_count_voting(voters));
    each (from, *voters) {
        if (from->server_id == leader)
            m.leader_id = from->node;
        if (from->role == VOTER_VOTES)
            m.voters.v[n++].voter_id = from->node;
    }
    m.granting_voters.v = m.voters.v; /* the raft library doesn't report who voted */
    m.granting_voters.n = m.voters.n;
    const struct control_record record =
        control_record_of(CONTROL_LEADER_CHANGE, &LeaderChangeMessage_type, &m, a);

    batches_write_control(at, &record, 1, a, out);
}

/* ---- reading ---- */

static bool begins_with(const struct batch_content *c, enum control_type type)
{
    return c->is_control && c->n > 0 && c->control[0].type == type;
}

bool is_voters_batch(const struct batch_content *c)
{
    return begins_with(c, CONTROL_KRAFT_VERSION) || begins_with(c, CONTROL_KRAFT_VOTERS);
}

bool is_barrier_batch(const struct batch_content *c)
{
    return begins_with(c, CONTROL_LEADER_CHANGE);
}

/* Checks one voter of a record, and appends that voter to `out`, which must have room. */
static enum err voter_read(const struct KRaftVersionRecord_Server *r, struct voters *out)
{
    const bool is_duplicate =
        voters_index_by_server(out, r->server_id) >= 0 || voters_index_by_node(out, r->node_id) >= 0;

    if (r->server_id < 1 || r->node_id < 0 || is_duplicate)
        return E_MALFORMED;
    if (r->role < VOTER_VOTES || r->role > VOTER_SPARE)
        return E_UNSUPPORTED_VERSION;
    out->v[out->n++] = (struct voter){.server_id = r->server_id,
                                      .node = r->node_id,
                                      .directory_id = r->directory_id,
                                      .role = (enum voter_role)r->role,
                                      .endpoint = voter_endpoint_of(r->listener, r->host, r->port)};
    return E_OK;
}

enum err voters_read(const struct batch_content *c, struct arena *a, struct voters *out)
{
    struct KRaftVersionRecord r;

    if (c->n < 1 || c->control[0].type != CONTROL_KRAFT_VERSION)
        return E_MALFORMED;
    enum err err = proto_decode(&KRaftVersionRecord_type, 0, c->control[0].value, a, &r);

    if (err)
        return err;
    if (r.version != 0 || r.kraft_version < 0 || r.kraft_version > KRAFT_VERSION_MAX)
        return E_UNSUPPORTED_VERSION;
    if (r.servers.n < 1 || r.servers.n > VOTERS_MAX) /* a record that Kafka has written has no servers */
        return E_UNSUPPORTED_VERSION;
    if (r.awaited_node_id < -1 || r.awaited_node_id == INT32_MAX)
        return E_MALFORMED;
    *out = (struct voters){.kraft_version = r.kraft_version, .awaited = r.awaited_node_id + 1};

    /* From kraft.version 1 on, a KRaftVoters record must follow. Only Kafka reads what that record says. */
    if (c->n != voters_record_count(out))
        return E_MALFORMED;
    if (c->n > 1 && c->control[1].type != CONTROL_KRAFT_VOTERS)
        return E_MALFORMED;
    each (server, r.servers) {
        err = voter_read(server, out);
        if (err)
            return err;
    }
    return voters_count_voting(out) > 0 ? E_OK : E_MALFORMED;
}

enum err voters_parse_batch(struct slice batch, struct heap *h, struct voters *out)
{
    struct batch_content c;
    struct arena a;
    size_t used;
    enum err err;

    arena_init(&a, h, SIZE_MAX);
    err = batches_read(batch, &a, &c, &used);
    if (!err)
        err = is_voters_batch(&c) ? voters_read(&c, &a, out) : E_MALFORMED;
    arena_drop(&a);
    return err;
}

/* ---- what Kafka writes ---- */

bool is_kafka_voters_batch(const struct batch_content *c, struct arena *a)
{
    struct KRaftVersionRecord r;

    if (!is_voters_batch(c))
        return false;
    if (c->control[0].type == CONTROL_KRAFT_VOTERS) /* weir's batches never begin with this record */
        return true;
    /* Kafka's KRaftVersion record lacks weir's tagged field with the servers. */
    return !proto_decode(&KRaftVersionRecord_type, 0, c->control[0].value, a, &r) && r.servers.n <= 0;
}

/* Converts one of Kafka's voters, with its first endpoint, to the form in which weir's record lists a
 * voter. */
static struct KRaftVersionRecord_Server server_of_kafka_voter(const struct VotersRecord_Voter *voter)
{
    struct KRaftVersionRecord_Server server = {.node_id = voter->voter_id,
                                               .server_id = voter_initial_server_id(voter->voter_id),
                                               .directory_id = voter->voter_directory_id};

    if (voter->endpoints.n > 0) {
        server.listener = voter->endpoints.v[0].name;
        server.host = voter->endpoints.v[0].host;
        server.port = voter->endpoints.v[0].port;
    }
    return server;
}

enum err voters_read_kafka(const struct batch_content *c, struct arena *a, struct voters *out)
{
    /* Kafka writes a KRaftVoters record only with kraft.version 1. */
    struct voters found = {.kraft_version = 1, .written_by_kafka = true};
    struct VotersRecord r;
    int at = c->n - 1;

    if (!is_barrier_batch(c) && !is_kafka_voters_batch(c, a))
        return E_NOENT;
    /* Other control records may precede the list of voters in the batch. The last list counts. */
    while (at >= 0 && c->control[at].type != CONTROL_KRAFT_VOTERS)
        at--;
    if (at < 0)
        return E_NOENT;
    if (proto_decode(&VotersRecord_type, 0, c->control[at].value, a, &r) || r.voters.n < 1)
        return E_MALFORMED;
    if (r.version != 0)
        return E_UNSUPPORTED_VERSION;
    found.is_partial = r.voters.n > VOTERS_MAX;
    for (int i = 0; i < min(r.voters.n, VOTERS_MAX); i++) {
        const struct KRaftVersionRecord_Server server = server_of_kafka_voter(&r.voters.v[i]);

        if (voter_read(&server, &found))
            return E_MALFORMED;
    }
    *out = found;
    return E_OK;
}

bool voters_have_raft_place(const struct voters *voters)
{
    const bool has_raft_indexes = voters->index > 0 && voters->configuration_index > 0;
    const bool has_own_list = voters->n > 0 && !voters->written_by_kafka;

    return has_raft_indexes && has_own_list;
}
