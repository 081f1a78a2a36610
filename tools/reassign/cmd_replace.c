/* `weir cluster replace ID --with HOST` gives up the machine of a node in cluster.nodes, so that a machine
 * with another name can become that node. The command changes one thing: it removes the lost machine's vote.
 * The new machine then joins by itself, as a node with an empty disk does (auto_join.h), and the command
 * watches. So the same command continues after an interruption. */
#include "base/text/text.h"
#include "base/time.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/NodeStatus.h"
#include "proto/schema/RemoveRaftVoter.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/reassign/moves.h"

/* clang-format off */
const struct flag flags_cluster_replace[] = {
    {"with", 0, FLAG_TEXT, "HOST[:PORT]", NULL, NULL, "the new machine, as it is written in its own cluster.nodes"},
    {"timeout", 0, FLAG_NUMBER, "SECONDS", "86400", NULL, "stop waiting after this time; the new machine goes on copying"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { CONTROLLER_PORT = 9093 };

struct replacement {
    struct tool *t;
    int32_t id;
    struct slice host; /* the new machine */
    uint16_t port;
    const char *list;   /* cluster.nodes with the new machine */
    const char *lost;   /* the machine whose vote this run has removed, or NULL */
    int64_t lost_epoch; /* the broker epoch of the last process on that machine, or -1 */
    const char *found;  /* the machine on which the node runs in the end */
    struct waiting waiting;
};

static bool is_new_machine(const struct replacement *r, const struct view_voter *voter)
{
    return voter->port == r->port && slice_is_caseless(voter->host, arena_str(session_arena(r->t), r->host));
}

/* Returns an address as an entry of cluster.nodes. */
static const char *entry_text(struct tool *t, struct slice host, uint16_t port)
{
    const bool is_ipv6 = host.len > 0 && memchr(host.p, ':', host.len);
    const char *name = arena_printf(&t->arena, is_ipv6 ? "[%.*s]" : "%.*s", STR(host));

    return port == CONTROLLER_PORT ? name : arena_printf(&t->arena, "%s:%u", name, port);
}

/* Returns the value of cluster.nodes with the new machine, or NULL after printing an error. */
static const char *new_list(const struct replacement *r, const struct view *v)
{
    const int n = v->n_voters + (view_voter(v, r->id) ? 0 : 1);
    const char *list = "";

    for (int32_t id = 1; id <= n; id++) {
        const struct view_voter *voter = view_voter(v, id);

        if (id != r->id && !voter) {
            tool_fail(
                r->t,
                "nothing was changed, because node %d is no voter. This command replaces one machine of "
                "cluster.nodes at a time. A broker that has joined needs only its node.id on the new machine",
                id);
            return NULL;
        }
        const char *entry =
            id == r->id ? entry_text(r->t, r->host, r->port) : entry_text(r->t, voter->host, voter->port);

        list = arena_printf(&r->t->arena, "%s%s%s", list, id > 1 ? "," : "", entry);
    }
    return list;
}

/* Checks that the voter `id` can go along with the replacement. A voter that doesn't respond isn't judged. */
static bool check_survivor(const struct replacement *r, int32_t id)
{
    struct tool *t = r->t;
    struct NodeStatusRequest *in = session_request(t, API_NodeStatus);

    in->node_id = id;
    in->brief = true;
    const struct client_call *call = session_try(t, client_node(id), API_NodeStatus, in);
    const struct NodeStatusResponse *out = call->err ? NULL : call->out;

    if (!out || out->error_code)
        return true;
    if (out->expected_voters > 0 && r->id > out->expected_voters)
        tool_fail(t,
                  "nothing was changed, because cluster.nodes has only %d machines. A broker that has joined "
                  "needs only its node.id on the new machine",
                  out->expected_voters);
    else if (out->software_version.len == 0 || slice_starts_with(out->software_version, "0.4."))
        tool_fail(t,
                  "nothing was changed, because node %d runs weir 0.4.0 or older, which would never find the "
                  "new machine. Upgrade that node first, or give the new machine the lost machine's name",
                  id);
    return !t->ended;
}

static bool check_survivors(const struct replacement *r, const struct view *v)
{
    for (const struct view_voter *voter = v->voters; voter < v->voters + v->n_voters; voter++) {
        const struct view_broker *broker = view_broker(v, voter->id);
        const bool is_survivor = voter->id != r->id && broker && !broker->fenced;

        if (is_survivor && !check_survivor(r, voter->id))
            return false;
    }
    return true;
}

/* Refuses a --with that can't be right, because the new machine could never join under it. */
static bool check_new_machine(const struct replacement *r, const struct view *v)
{
    bool is_controller_port = r->port == CONTROLLER_PORT;

    for (const struct view_voter *voter = v->voters; voter < v->voters + v->n_voters; voter++) {
        is_controller_port |= voter->port == r->port;
        if (voter->id != r->id && is_new_machine(r, voter)) {
            tool_fail(r->t, "nothing was changed, because %s is node %d. Name the new machine in --with",
                      entry_text(r->t, r->host, r->port), voter->id);
            return false;
        }
    }
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->port == r->port && !is_controller_port) {
            tool_fail(r->t,
                      "nothing was changed, because %u is a port for clients. --with takes the controller's "
                      "port, which is %d if you leave it out",
                      r->port, CONTROLLER_PORT);
            return false;
        }
    return true;
}

/* These are no errors: the name may exist only later or only inside the cluster's network, and one machine
 * may run two nodes. */
static void warn_of_doubtful_name(const struct replacement *r, const struct view *v)
{
    const char *host = arena_str(&r->t->arena, r->host);
    struct addr address;
    int n;

    if (addr_resolve(r->t->io, host, r->port, &address, 1, &n) != E_OK)
        tool_warn(r->t, "the name %s doesn't resolve on this machine; check its spelling", host);
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->id != r->id && !b->fenced && slice_is_caseless(b->host, host)) {
            tool_warn(r->t, "broker %d runs on %s already", b->id, host);
            return;
        }
}

/* ---- 1. give up the lost machine ---- */

/* Counts the partitions that have a replica on the node, and none in sync on another node. */
static int count_dependent_partitions(const struct view *v, int32_t id)
{
    int n = 0;

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        const struct view_replica *own = view_replica(p, id);

        n += own && view_count_in_sync(p) - own->in_sync == 0;
    }
    return n;
}

static bool confirm_removal(const struct replacement *r, const struct view *v, const struct view_voter *old)
{
    struct tool *t = r->t;
    const struct view_broker *broker = view_broker(v, r->id);
    const char *name = entry_text(t, old->host, old->port);
    const int dependent = count_dependent_partitions(v, r->id);
    const char *loss = "";

    if (v->controller == r->id || (broker && !broker->fenced)) {
        tool_fail(t, "nothing was changed, because node %d still runs, at %s. Stop it first", r->id, name);
        return false;
    }
    if (dependent > 0)
        loss = arena_printf(&t->arena, " Partitions without another replica in sync can lose records: %d.",
                            dependent);
    return screen_confirm(t, CONFIRM_REQUIRED,
                          "%s will no longer be node %d, and its disks won't be used again.%s", name, r->id,
                          loss);
}

/* Removes the voter with this directory. The directory ensures that a repeated request never removes the
 * voter's successor. */
static void remove_vote(const struct replacement *r, struct uuid directory_id)
{
    struct tool *t = r->t;
    struct RemoveRaftVoterRequest *in = session_request(t, API_RemoveRaftVoter);

    in->cluster_id = SLICE_NULL;
    in->voter_id = r->id;
    in->voter_directory_id = directory_id;
    const struct RemoveRaftVoterResponse *out =
        session_send(t, session_controller_route(t), API_RemoveRaftVoter, in);
    const bool is_removed = out && (!out->error_code || out->error_code == err_wire(E_VOTER_NOT_FOUND));

    if (out && !is_removed && !session_retry_if_leader_moved(t, out->error_code))
        tool_fail(t, "the vote of node %d was not removed: %s", r->id,
                  tool_error_text(t, out->error_code, out->error_message));
}

/* Reads the directory of the voter that is to be replaced. It is zero if the node is no voter. */
static bool read_directory(const struct replacement *r, struct uuid *out)
{
    const char *why;
    const struct DescribeQuorumResponse *quorum = view_describe_quorum(r->t, &why);

    *out = (struct uuid){{0}};
    if (!quorum) {
        tool_fail(r->t, "the quorum can't be described: %s", why);
        return false;
    }
    each (voter, quorum->topics.v[0].partitions.v[0].current_voters)
        if (voter->replica_id == r->id)
            *out = voter->replica_directory_id;
    return true;
}

/* ---- 2. wait for the new machine ---- */

/* Says what the replacement waits for. Returns NULL when the node runs, votes and is in sync. */
static const char *awaited_step(const struct replacement *r, const struct view *v)
{
    struct arena *a = session_arena(r->t);
    const struct view_voter *voter = view_voter(v, r->id);
    const struct view_broker *broker = view_broker(v, r->id);
    int behind = 0;

    if (!broker || broker->fenced)
        return arena_printf(a, "node %d has yet to start", r->id);
    if (!voter || voter->caught_up_ms <= 0)
        return arena_printf(a, "node %d runs on %.*s, and has yet to become a voter", r->id,
                            STR(broker->host));
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        const struct view_replica *own = view_replica(p, r->id);

        behind += own && !own->in_sync;
    }
    return behind > 0 ? arena_printf(a, "partitions that are still being copied: %d", behind) : NULL;
}

/* A machine that was only cut off returns with the process that has lost its vote. That process doesn't ask for
 * the vote again (auto_join.h), and keeps the new machine out. */
static bool has_lost_process_returned(const struct replacement *r, const struct view *v)
{
    const struct view_broker *broker = view_broker(v, r->id);

    return r->lost_epoch >= 0 && broker && !broker->fenced && broker->epoch == r->lost_epoch;
}

/* A failed request doesn't end the wait, because any node may restart during a copy of many hours. */
static bool await_new_machine(struct replacement *r)
{
    struct view v;
    const char *awaited;

    do {
        awaited = view_poll(r->t, client_any(), &v) ?: awaited_step(r, &v);
        if (has_lost_process_returned(r, &v)) {
            waiting_end(r->t, &r->waiting);
            tool_fail(
                r->t,
                "%s has returned, and is node %d again, but without a vote. To keep that machine, restart "
                "its node. Otherwise stop it, and run this command again",
                r->lost, r->id);
            return false;
        }
    } while (awaited && waiting_continue(r->t, &r->waiting, awaited));
    if (awaited)
        return false;
    waiting_end(r->t, &r->waiting);
    const struct view_voter *voter = view_voter(&v, r->id);

    r->found = entry_text(r->t, voter->host, voter->port);
    if (r->lost && strcmp(r->found, r->lost) == 0) {
        tool_fail(
            r->t,
            "%s has returned, and is node %d again. Either keep it, or stop it and run this command again",
            r->lost, r->id);
        return false;
    }
    if (is_new_machine(r, voter))
        return true;
    const char *expected = entry_text(r->t, r->host, r->port);

    r->host = voter->host;
    r->port = voter->port;
    r->list = new_list(r, &v);
    if (r->list)
        tool_warn(r->t, "%s has become node %d, and not %s. So the right list is cluster.nodes=%s", r->found,
                  r->id, expected, r->list);
    return r->list != NULL;
}

/* ---- the command ---- */

static void replace(struct replacement *r)
{
    struct tool *t = r->t;
    struct uuid directory_id;
    struct view v;

    /* The directory is read first. Afterwards it might be that of a new machine that has just got the vote. */
    if (!read_directory(r, &directory_id))
        return;
    const char *why = view_poll(t, client_any(), &v);

    if (why) {
        tool_fail(t, "%s", why);
        return;
    }
    r->list = check_survivors(r, &v) && check_new_machine(r, &v) ? new_list(r, &v) : NULL;
    const struct view_voter *voter = view_voter(&v, r->id);
    const bool has_old_voter = voter && !is_new_machine(r, voter);

    if (!r->list)
        return;
    warn_of_doubtful_name(r, &v);
    rows_printf(&t->rows, "The new machine needs this setting: cluster.nodes=%s\n", r->list);
    if (has_old_voter && !confirm_removal(r, &v, voter))
        return;
    if (flag_given(&t->flags, "dry-run"))
        return;
    if (has_old_voter) {
        const struct view_broker *broker = view_broker(&v, r->id);

        r->lost = entry_text(t, voter->host, voter->port);
        r->lost_epoch = broker ? broker->epoch : -1;
        do
            remove_vote(r, directory_id);
        while (session_should_repeat(t));
    }
    if (t->ended || !await_new_machine(r))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "node", r->id);
    row_str(&t->rows, "machine", r->found);
    row_str(&t->rows, "clusterNodes", r->list);
    row_print(&t->rows, "Node {node} runs on {machine}. It votes, and its replicas are in sync. No other "
                        "node needs a restart.\n");
    row_end(&t->rows);
}

void cmd_cluster_replace(struct tool *t)
{
    const int64_t timeout = flag_number(&t->flags, "timeout");
    const struct slice with = SLICE(flag_text(&t->flags, "with") ?: "");
    struct replacement r = {.t = t, .lost_epoch = -1};
    int64_t id;

    if (!client_parse_address(with, &r.host, &r.port)) {
        const bool has_brackets = with.len > 2 && with.p[0] == '[' && with.p[with.len - 1] == ']';

        r.host = has_brackets ? slice_of(with.p + 1, with.len - 2) : with;
        r.port = CONTROLLER_PORT;
    }
    if (!slice_int(SLICE(tool_first_argument(t)), 1, INT32_MAX, &id) || r.host.len == 0) {
        tool_usage(t, "replace needs the lost node's id and the new machine, as in `weir cluster replace 3 "
                      "--with d.example`");
    } else if (timeout < 0 || timeout > INT32_MAX) {
        tool_usage(t, "--timeout must be between 0 and %d", INT32_MAX);
    } else if (session_begin(t)) {
        r.id = (int32_t)id;
        r.waiting.deadline = session_now(t) + timeout * NS_PER_S;
        replace(&r);
    }
}
