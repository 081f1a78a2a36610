#include "broker/control/controller/auto_join.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "proto/schema/AddRaftVoter.h"
#include "proto/schema/RemoveRaftVoter.h"
#include <strings.h>

enum { CALL_MS = 5000 };

struct auto_join {
    struct node *node;
    struct loop *control;
    struct controller_channel *channel;
    struct uuid directory_id;
    struct timer timer;
    struct controller_call call;
    struct arena arena;
    bool in_flight, stopped;
    bool is_expected; /* The settings name this node as a voter, or it was a voter with another directory. */
    bool has_voted;   /* This node has been a voter since this process started. */
};

static void check_later(struct auto_join *j)
{
    timer_set(j->control, &j->timer, loop_now(j->control) + JOIN_RETRY_MS * NS_PER_MS);
}

/* ---- responses of the controller ---- */

/* The controller channel tries another node only after E_NOT_CONTROLLER, but these two APIs say
 * NOT_LEADER_OR_FOLLOWER. */
static enum err read_add_response(struct controller_call *c)
{
    const struct AddRaftVoterResponse *out = c->out;
    enum err err = err_of_wire(out->error_code);

    return err == E_NOT_LEADER_OR_FOLLOWER ? E_NOT_CONTROLLER : err;
}

static enum err read_remove_response(struct controller_call *c)
{
    const struct RemoveRaftVoterResponse *out = c->out;
    enum err err = err_of_wire(out->error_code);

    return err == E_NOT_LEADER_OR_FOLLOWER ? E_NOT_CONTROLLER : err;
}

static const struct AddRaftVoterRequest *add_voter_request(struct auto_join *j)
{
    struct AddRaftVoterRequest *in = proto_new(&AddRaftVoterRequest_type, &j->arena, 1);
    int n;
    const struct config_listener *all = config_listeners(j->node->config, &n);

    in->cluster_id = SLICE(j->node->cluster_id);
    in->timeout_ms = CALL_MS;
    in->voter_id = j->node->id;
    in->voter_directory_id = j->directory_id;
    in->ack_when_committed = false;
    PROTO_ARRAY_NEW(&j->arena, AddRaftVoterRequest_Listener, in->listeners, n);
    in->listeners.n = 0;
    for (int i = 0; i < n; i++) {
        const struct config_listener *l = &all[i];

        if (!l->controller)
            continue;
        in->listeners.v[in->listeners.n++] =
            (struct AddRaftVoterRequest_Listener){.name = SLICE(l->name),
                                                  .host = SLICE(config_advertised_host(j->node->config, l)),
                                                  .port = l->advertised_port ? l->advertised_port : l->port};
    }
    return in;
}

static const struct RemoveRaftVoterRequest *remove_voter_request(struct auto_join *j,
                                                                 const struct uuid *directory_id)
{
    struct RemoveRaftVoterRequest *in = proto_new(&RemoveRaftVoterRequest_type, &j->arena, 1);

    in->cluster_id = SLICE(j->node->cluster_id);
    in->voter_id = j->node->id;
    in->voter_directory_id = *directory_id;
    return in;
}

static void on_response(struct controller_call *c)
{
    struct auto_join *j = c->arg;

    j->in_flight = false;
    if (j->stopped)
        return;
    if (c->err)
        TRACE(j->node->io, quorum_join_failed, err_text(c->err));
    check_later(j);
}

/* ---- when to send a request ---- */

bool is_voter_in_settings(const struct node *node)
{
    int n;
    const struct config_voter *voters = config_voters(node->config, &n);

    for (int i = 0; i < n; i++)
        if (voters[i].id == node->id)
            return true;
    return false;
}

/* Returns true if this node has cluster.nodes, and the controller with its id has registered with another
 * address, which is written to `at`. */
static bool is_registered_elsewhere(const struct node *node, char at[DIAL_TEXT_MAX])
{
    char own[DIAL_TEXT_MAX];

    if (!dial_voters_may_move(node->config) ||
        !dial_registered_controller(node->config, control_image(node->control), node->id, at))
        return false;
    dial_own_controller(node->config, own);
    return strcasecmp(at, own) != 0;
}

bool is_place_taken(const struct node *node, const struct uuid *directory_id, char at[DIAL_TEXT_MAX])
{
    if (!is_registered_elsewhere(node, at))
        return false;
    const struct quorum_view v = control_quorum_view(node->control);
    const int voter = quorum_view_voter(&v, node->id);

    /* With fixed voters, no operator can remove the other machine, and the leader replaces its directory. */
    if (voter < 0 || v.kraft_version == 0 || !v.observes)
        return false;
    return !uuid_eq(v.progress[voter].directory_id, *directory_id);
}

bool auto_join_wants_vote(const struct auto_join *j, const struct quorum_view *v)
{
    return !v->removed || (j->is_expected && !j->has_voted);
}

/* Returns true if this node should ask for a change of the voters now. `voter` is the index of the voter with
 * this node's id, or -1. */
static bool should_join(struct auto_join *j, const struct quorum_view *v, int voter)
{
    if (v->kraft_version == 0 || v->n_voters == 0 || v->leader < 0 || v->failed)
        return false;
    if (voter >= 0 && uuid_eq(v->progress[voter].directory_id, j->directory_id)) {
        j->has_voted |= v->progress[voter].votes;
        return false;
    }
    /* This node registers first, unless its place is taken. So a voter's registration names the machine that
     * has the vote. */
    if (is_registered_elsewhere(j->node, (char[DIAL_TEXT_MAX]){0}))
        return false;
    j->is_expected |= voter >= 0;
    return v->observes && auto_join_wants_vote(j, v);
}

static void join_if_needed(struct timer *timer)
{
    struct auto_join *j = container_of(timer, struct auto_join, timer);
    const struct quorum_view v = control_quorum_view(j->node->control);
    const int old = quorum_view_voter(&v, j->node->id);

    if (j->in_flight)
        return;
    if (!should_join(j, &v, old)) {
        check_later(j);
        return;
    }
    arena_reset(&j->arena);
    j->in_flight = true;
    j->call =
        (struct controller_call){.arena = &j->arena, .timeout_ms = CALL_MS, .done = on_response, .arg = j};
    if (old < 0) {
        j->call.api_key = API_AddRaftVoter;
        j->call.in = add_voter_request(j);
        j->call.read = read_add_response;
        TRACE(j->node->io, quorum_joins, "asks to join the voters");
    } else {
        j->call.api_key = API_RemoveRaftVoter;
        j->call.in = remove_voter_request(j, &v.progress[old].directory_id);
        j->call.read = read_remove_response;
        TRACE(j->node->io, quorum_joins, "asks to remove its old directory from the voters");
    }
    controller_channel_send(j->channel, &j->call);
}

/* ---- start and stop ---- */

struct auto_join *auto_join_new(struct node *node, struct loop *control, struct controller_channel *channel,
                                const struct uuid *directory_id)
{
    struct auto_join *j = heap_alloc(node->heap, sizeof(*j));

    j->node = node;
    j->control = control;
    j->channel = channel;
    j->directory_id = *directory_id;
    j->is_expected = is_voter_in_settings(node);
    j->timer.fire = join_if_needed;
    arena_init(&j->arena, node->heap, SIZE_MAX);
    check_later(j);
    return j;
}

void auto_join_stop(struct auto_join *j)
{
    j->stopped = true;
    timer_stop(&j->timer);
}

void auto_join_drop(struct auto_join *j)
{
    if (!j)
        return;
    ASSERT(!j->in_flight);
    arena_drop(&j->arena);
    heap_free(j->node->heap, j);
}
