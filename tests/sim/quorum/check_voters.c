#include "check_voters.h"
#include "proto/schema/KRaftVersionRecord.h"
#include "proto/schema/LeaderChangeMessage.h"
#include "proto/schema/VotersRecord.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

enum { NODES = 8, NAMED_MAX = 7 };

struct server_entry {
    int32_t server, node;
    struct uuid directory;
    bool votes;
    int64_t since; /* offset of the first configuration that named it */
};

struct configuration {
    int n, version;
    struct server_entry v[NAMED_MAX];
};

struct change_request {
    enum qchange what;
    int node;
    struct uuid directory;
    int32_t epoch;
};

struct vote {
    int32_t server, candidate;
    int64_t epoch;
};

struct disk_of {
    struct uuid directory;
    bool may_send, was_removed; /* was_removed: its removal from the voters has committed */
    size_t asks_then;           /* the number of requested changes at the time of its removal */
};

struct qvoters {
    struct sim *sim;
    struct heap *heap;
    struct configuration now;
    int awaited; /* the node whose disk is being replaced, while kraft.version is 0; 0: none */
    struct disk_of disks[NODES];
    struct change_request *asks;
    size_t n_asks, asks_capacity;
    struct vote *votes;
    size_t n_votes, votes_capacity;
};

struct qvoters *qvoters_new(struct sim *s, struct heap *h)
{
    struct qvoters *v = heap_alloc(h, sizeof(*v));

    *v = (struct qvoters){.sim = s, .heap = h};
    return v;
}

/* ---- requests and results ---- */

void qvoters_disk(struct qvoters *v, int node, const struct uuid *directory, bool begins_log)
{
    v->disks[node] = (struct disk_of){.directory = *directory, .may_send = begins_log};
}

void qvoters_asked(struct qvoters *v, enum qchange what, int node, const struct uuid *directory,
                   int32_t epoch)
{
    if (v->n_asks == v->asks_capacity) {
        v->asks_capacity = v->asks_capacity ? 2 * v->asks_capacity : 64;
        v->asks = heap_resize(v->heap, v->asks, v->asks_capacity * sizeof(v->asks[0]));
    }
    v->asks[v->n_asks++] = (struct change_request){what, node, *directory, epoch};
    if (what == QCHANGE_ADD && node < NODES && uuid_eq(v->disks[node].directory, *directory))
        v->disks[node].may_send = true;
}

static bool was_requested(const struct qvoters *v, enum qchange what, const struct server_entry *who,
                          int32_t epoch)
{
    for (size_t i = v->n_asks; i > 0; i--) {
        const struct change_request *a = &v->asks[i - 1];

        /* kraft.version may be raised later, by the same node when it leads again */
        if (a->what == what && (a->epoch == epoch || what == QCHANGE_UPGRADE) &&
            (!who || (a->node == who->node &&
                      (uuid_is_zero(who->directory) || uuid_eq(a->directory, who->directory)))))
            return true;
    }
    return false;
}

static const struct server_entry *named_node(const struct configuration *c, int node)
{
    for (int i = 0; i < c->n; i++)
        if (c->v[i].node == node)
            return &c->v[i];
    return NULL;
}

static const struct server_entry *named_server(const struct configuration *c, int32_t server)
{
    for (int i = 0; i < c->n; i++)
        if (c->v[i].server == server)
            return &c->v[i];
    return NULL;
}

void qvoters_acknowledged(struct qvoters *v, enum qchange what, int node, const struct uuid *directory)
{
    const struct server_entry *who = named_node(&v->now, node);

    if (what == QCHANGE_ADD)
        SIM_CHECK(who && who->votes && uuid_eq(who->directory, *directory),
                  "node %d was acknowledged as a voter, and isn't one", node);
    else if (what == QCHANGE_REMOVE)
        SIM_CHECK(!who || !uuid_eq(who->directory, *directory),
                  "the removal of node %d was acknowledged, and it is a voter", node);
    else
        SIM_CHECK(v->now.version == 1, "the upgrade was acknowledged, and kraft.version is %d",
                  v->now.version);
}

void qvoters_check_sender(struct qvoters *v, int node)
{
    SIM_CHECK(v->disks[node].may_send,
              "node %d acts as a voter, but its directory was never added or was removed", node);
}

void qvoters_voted(struct qvoters *v, int32_t server, int32_t candidate, int64_t epoch)
{
    if (v->n_votes == v->votes_capacity) {
        v->votes_capacity = v->votes_capacity ? 2 * v->votes_capacity : 256;
        v->votes = heap_resize(v->heap, v->votes, v->votes_capacity * sizeof(v->votes[0]));
    }
    v->votes[v->n_votes++] = (struct vote){server, candidate, epoch};
}

void qvoters_removed(struct qvoters *v, int node)
{
    SIM_CHECK(v->disks[node].was_removed, "node %d is notified of a removal that never happened", node);
}

/* True if the configuration names the node's current disk. */
static bool is_named(const struct qvoters *v, int node)
{
    const struct server_entry *who = named_node(&v->now, node);

    return who && uuid_eq(who->directory, v->disks[node].directory);
}

void qvoters_observes(struct qvoters *v, int node)
{
    struct disk_of *d = &v->disks[node];
    /* The configuration still names it, or names it again. */
    bool again = v->now.version == 0 && is_named(v, node);

    for (size_t i = d->asks_then; i < v->n_asks; i++)
        again |= v->asks[i].what == QCHANGE_ADD && v->asks[i].node == node &&
                 uuid_eq(v->asks[i].directory, d->directory);
    d->may_send = again;
}

/* ---- configurations ---- */

static void read_record(const struct proto_type *type, struct slice value, struct arena *a, void *out)
{
    SIM_CHECK(proto_decode(type, 0, value, a, out) == E_OK, "a committed control record can't be decoded");
}

/* Checks that Kafka's VotersRecord lists exactly the servers that vote, and is absent if the voters are fixed. */
static void check_kafka_voters(const struct batch_content *c, struct arena *a,
                               const struct configuration *ours)
{
    struct VotersRecord record;
    int n = 0;

    SIM_CHECK(c->n == ours->version + 1, "kraft.version %d in a batch of %d records", ours->version, c->n);
    if (ours->version == 0)
        return;
    read_record(&VotersRecord_type, c->control[1].value, a, &record);
    for (const struct server_entry *who = ours->v; who < ours->v + ours->n; who++) {
        if (!who->votes)
            continue;
        SIM_CHECK(n < record.voters.n && record.voters.v[n].voter_id == who->node &&
                      uuid_eq(record.voters.v[n].voter_directory_id, who->directory),
                  "KRaftVoters lacks node %d", who->node);
        n++;
    }
    SIM_CHECK(n == record.voters.n, "KRaftVoters has %d voters, and %d vote", record.voters.n, n);
}

static void configuration_read(const struct batch_content *c, struct arena *a, struct configuration *out)
{
    struct KRaftVersionRecord record;

    read_record(&KRaftVersionRecord_type, c->control[0].value, a, &record);
    SIM_CHECK(record.servers.n > 0 && record.servers.n <= NAMED_MAX, "%d voters", record.servers.n);
    *out = (struct configuration){.n = record.servers.n, .version = record.kraft_version};
    for (int i = 0; i < out->n; i++) {
        const struct KRaftVersionRecord_Server *r = &record.servers.v[i];

        out->v[i] = (struct server_entry){.server = r->server_id,
                                          .node = r->node_id,
                                          .directory = r->directory_id,
                                          .votes = r->role == 0,
                                          .since = c->base_offset};
    }
    check_kafka_voters(c, a, out);
}

struct log_end {
    int64_t end;
};

static void log_ends(void *arg, const struct batch_view *b)
{
    ((struct log_end *)arg)->end = b->last_offset + 1;
}

/* What a new voter has acknowledged must be on its disk. */
static void check_caught_up(const struct qvoters *v, const struct server_entry *who)
{
    struct log_end log = {0};
    int64_t checkpoint;

    if (who->node >= NODES || !uuid_eq(v->disks[who->node].directory, who->directory))
        return;
    (void)qdisk_batches(v->sim, who->node, log_ends, &log);
    checkpoint = qdisk_checkpoint(v->sim, who->node);
    SIM_CHECK(log.end > who->since || checkpoint > who->since,
              "node %d votes, was named at %lld, and its disk has a log up to %lld, a checkpoint of %lld",
              who->node, (long long)who->since, (long long)log.end, (long long)checkpoint);
}

/* ---- fixed voters: a leader replaces a lost disk by itself ---- */

static void replaced(struct qvoters *v, const struct server_entry *is)
{
    SIM_CHECK(is->node == v->awaited,
              "node %d votes while kraft.version is 0, but its disk isn't being replaced", is->node);
    v->awaited = 0;
    tally_add(TALLY_quorum_fixed_disks_replaced, 1);
}

static void check_added_fixed(struct qvoters *v, const struct server_entry *is)
{
    SIM_CHECK(is->node == v->awaited && is->node < NODES &&
                  uuid_eq(is->directory, v->disks[is->node].directory),
              "node %d is added while kraft.version is 0, but the replaced disk is node %d's", is->node,
              v->awaited);
    v->disks[is->node].may_send = true;
}

static void check_removed_fixed(struct qvoters *v, const struct server_entry *was)
{
    if (was->votes)
        SIM_CHECK(
            v->awaited == 0 && was->node < NODES && !uuid_is_zero(was->directory) &&
                !uuid_eq(was->directory, v->disks[was->node].directory),
            "node %d is removed at kraft.version 0, but its disk isn't lost or node %d is being replaced",
            was->node, v->awaited);
    v->awaited = was->node;
}

/* Checks a server that was in the previous configuration too. Returns 1 if it became a voter, else 0. */
static int check_same(struct qvoters *v, const struct server_entry *was, struct server_entry *is)
{
    is->since = was->since;
    SIM_CHECK(was->node == is->node &&
                  (uuid_is_zero(was->directory) || uuid_eq(was->directory, is->directory)),
              "the voter of node %d has another disk without having been removed", was->node);
    SIM_CHECK(uuid_is_zero(is->directory) || !uuid_is_zero(was->directory) || is->node >= NODES ||
                  uuid_eq(is->directory, v->disks[is->node].directory),
              "node %d is recorded with a directory that it doesn't have", is->node);
    SIM_CHECK(!was->votes || is->votes, "node %d voted, and doesn't any more", is->node);
    if (was->votes == is->votes)
        return 0;
    if (v->now.version == 0) /* otherwise check_new() has checked that the addition was requested */
        replaced(v, is);
    check_caught_up(v, is);
    return 1;
}

static int check_new(struct qvoters *v, const struct server_entry *is, int32_t epoch)
{
    SIM_CHECK(!is->votes, "node %d votes when it is named for the first time", is->node);
    if (v->now.version == 0)
        check_added_fixed(v, is);
    else
        SIM_CHECK(was_requested(v, QCHANGE_ADD, is, epoch), "node %d is added in epoch %d without a request",
                  is->node, epoch);
    return 0;
}

static int check_gone(struct qvoters *v, const struct server_entry *was, int32_t epoch)
{
    if (was->node < NODES &&
        (uuid_is_zero(was->directory) || uuid_eq(v->disks[was->node].directory, was->directory))) {
        v->disks[was->node].was_removed = true;
        v->disks[was->node].asks_then = v->n_asks;
    }
    if (v->now.version == 0)
        check_removed_fixed(v, was);
    if (!was->votes)
        return 0;
    SIM_CHECK(v->now.version == 0 || was_requested(v, QCHANGE_REMOVE, was, epoch),
              "node %d is removed in epoch %d without a request", was->node, epoch);
    return 1;
}

static void check_configuration(struct qvoters *v, struct configuration *c, int32_t epoch)
{
    int differ = 0;

    for (int i = 0; i < c->n && v->now.n > 0; i++) {
        const struct server_entry *was = named_server(&v->now, c->v[i].server);

        differ += was ? check_same(v, was, &c->v[i]) : check_new(v, &c->v[i], epoch);
    }
    for (int i = 0; i < v->now.n; i++) {
        if (named_server(c, v->now.v[i].server))
            continue;
        differ += check_gone(v, &v->now.v[i], epoch);
    }
    SIM_CHECK(differ <= 1, "%d voters change at once, in epoch %d", differ, epoch);
    SIM_CHECK(c->version >= v->now.version, "kraft.version decreases");
    SIM_CHECK(v->now.n == 0 || c->version == v->now.version || was_requested(v, QCHANGE_UPGRADE, NULL, epoch),
              "kraft.version rises in epoch %d without a request", epoch);
    v->awaited = c->version > 0 ? 0 : v->awaited;
    v->now = *c;
}

/* ---- leaders ---- */

static bool voted(const struct qvoters *v, int32_t server, int32_t candidate, int64_t epoch)
{
    for (size_t i = v->n_votes; i > 0; i--)
        if (v->votes[i - 1].epoch == epoch && v->votes[i - 1].server == server &&
            v->votes[i - 1].candidate == candidate)
            return true;
    return server == candidate;
}

static void check_leader(const struct qvoters *v, int32_t leader, int32_t epoch)
{
    const struct server_entry *who = named_node(&v->now, leader);
    int votes = 0;

    SIM_CHECK(who && who->votes,
              "epoch %d is led by node %d, which doesn't vote in the configuration before it", epoch, leader);
    for (int i = 0; i < v->now.n; i++)
        votes += v->now.v[i].votes && voted(v, v->now.v[i].server, who->server, epoch);
    SIM_CHECK(votes > qvoters_voting(v) / 2, "epoch %d is led by node %d, which %d of %d voters chose", epoch,
              who->node, votes, qvoters_voting(v));
}

void qvoters_batch(struct qvoters *v, const struct batch_content *c, struct arena *a, bool first)
{
    struct LeaderChangeMessage leader;
    struct configuration configuration;

    if (c->control[0].type == CONTROL_LEADER_CHANGE && first) {
        read_record(&LeaderChangeMessage_type, c->control[0].value, a, &leader);
        check_leader(v, leader.leader_id, c->epoch);
    } else if (c->control[0].type == CONTROL_KRAFT_VERSION) {
        SIM_CHECK(!first || v->now.n == 0, "epoch %d begins with a configuration", c->epoch);
        configuration_read(c, a, &configuration);
        check_configuration(v, &configuration, c->epoch);
    }
}

bool qvoters_leaves_only(const struct batch_content *c, struct arena *a, int node)
{
    struct configuration configuration;

    if (!c->is_control || c->control[0].type != CONTROL_KRAFT_VERSION)
        return false;
    configuration_read(c, a, &configuration);
    return configuration.n == 1 && configuration.v[0].node == node;
}

bool qvoters_was_removed(const struct qvoters *v, int node)
{
    return v->disks[node].was_removed;
}

/* ---- for scenarios ---- */

bool qvoters_votes(const struct qvoters *v, int node)
{
    const struct server_entry *who = named_node(&v->now, node);

    return who && who->votes &&
           (uuid_is_zero(who->directory) || uuid_eq(who->directory, v->disks[node].directory));
}

bool qvoters_knows(const struct qvoters *v, int node)
{
    return is_named(v, node) && named_node(&v->now, node)->votes;
}

int qvoters_voting(const struct qvoters *v)
{
    int n = 0;

    for (int i = 0; i < v->now.n; i++)
        n += v->now.v[i].votes;
    return n;
}

bool qvoters_all_vote(const struct qvoters *v)
{
    for (int i = 0; i < v->now.n && v->now.version == 0; i++)
        if (!qvoters_votes(v, v->now.v[i].node))
            return false;
    return v->now.n > 0 && v->awaited == 0 && qvoters_voting(v) == v->now.n;
}

int qvoters_version(const struct qvoters *v)
{
    return v->now.version;
}
