#include "cluster_world.h"
#include "tests/sim/quorum/disk_reader.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { SETS = 12, WORDS = 128, APART_MAX = 8 };

/* ---- the nodes ---- */

static void combined_roles(struct world *w)
{
    tally_add(TALLY_cluster_shapes_combined, 1);
    w->n = w->voters;
    w->brokers = (2u << w->n) - 2;
}

static void separate_roles(struct world *w)
{
    int most = sim_below(w->s, 4) ? 4 : APART_MAX;

    tally_add(TALLY_cluster_shapes_apart, 1);
    w->n = w->voters + 1 + (int)sim_below(w->s, (uint64_t)most);
    w->brokers = (2u << w->n) - (2u << w->voters);
}

/* At least one voter is also a broker, and at least one broker isn't a voter. */
static void mixed_roles(struct world *w)
{
    tally_add(TALLY_cluster_shapes_mixed, 1);
    w->n = w->voters + 1 + (int)sim_below(w->s, 3);
    w->brokers = (2u << w->n) - (2u << w->voters) + 2;
    for (int i = 2; i < w->voters; i++)
        w->brokers |= (uint32_t)sim_below(w->s, 2) << i;
}

static enum weir_node_role role_of(const struct world *w, int i)
{
    if (i > w->voters)
        return WEIR_NODE_BROKER;
    return w->brokers >> i & 1 ? WEIR_NODE_BOTH : WEIR_NODE_CONTROLLER;
}

/* ---- their settings ---- */

/* All nodes have the same settings, except for their ids and addresses (weir_node.c). */
static int settings(struct world *w, char text[SETS][WORDS])
{
    struct sim *s = w->s;
    int64_t election_ms = 200 + (int64_t)sim_below(s, 800);
    int n = 0;

    snprintf(text[n++], WORDS, "metadata.log.dir=/" QUORUM_DIR);
    snprintf(text[n], WORDS, "controller.quorum.voters=");
    for (int i = 1; i <= w->voters; i++)
        snprintf(text[n] + strlen(text[n]), WORDS - strlen(text[n]), "%s%d@10.0.0.%d:%d", i > 1 ? "," : "", i,
                 i, WEIR_NODE_CONTROL_PORT);
    n++;
    snprintf(text[n++], WORDS, "quorum.election.ms=%lld", (long long)election_ms);
    if (sim_below(s, 2)) { /* the default session */
        w->session_ms = max(3 * election_ms, 1000);
    } else { /* from 8 s on, without fast heartbeats */
        w->session_ms = 3000 + (int64_t)sim_below(s, 7000);
        snprintf(text[n++], WORDS, "broker.session.timeout.ms=%lld", (long long)w->session_ms);
        snprintf(text[n++], WORDS, "broker.heartbeat.interval.ms=%lld", (long long)w->session_ms / 4);
    }
    snprintf(text[n++], WORDS, "metadata.log.max.record.bytes.between.snapshots=%lld",
             1000 + (long long)sim_below(s, 40000));
    snprintf(text[n++], WORDS, "metadata.log.max.snapshot.interval.ms=%lld",
             sim_below(s, 2) ? 500 + (long long)sim_below(s, 10000) : 0);
    snprintf(text[n++], WORDS, "metadata.log.segment.ms=%lld", 1000 + (long long)sim_below(s, 20000));
    snprintf(text[n++], WORDS, "metadata.max.retention.bytes=%lld",
             sim_below(s, 2) ? (long long)sim_below(s, 20000) : -1);
    return n;
}

void cworld_shape(struct world *w)
{
    static void (*const shapes[])(struct world * w) = {combined_roles, separate_roles, separate_roles,
                                                       mixed_roles};
    char text[SETS][WORDS];
    const char *sets[SETS];
    int n;

    w->voters = sim_below(w->s, 4) ? 3 : 5;
    shapes[sim_below(w->s, sizeof(shapes) / sizeof(shapes[0]))](w);
    n = settings(w, text);
    for (int i = 0; i < n; i++)
        sets[i] = text[i];
    for (int i = 1; i <= w->n; i++) {
        w->nodes[i] = weir_node_new_as(w->s, i, role_of(w, i), 1, sets, n);
        weir_node_dir(w->nodes[i], "/" QUORUM_DIR, 0x80);
    }
}
